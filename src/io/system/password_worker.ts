/** The thread on which passwords are hashed: takes one PasswordTask at a time and responds with its result. */
import { parentPort } from "node:worker_threads";
import type { PasswordTask } from "./passwords.ts";

parentPort?.on("message", async (task: PasswordTask) => {
  parentPort!.postMessage(await run(task));
});

async function run({ password, hash, cost }: PasswordTask): Promise<string | boolean> {
  if (hash !== undefined && "Bun" in globalThis) return verifyNatively(password, hash);
  const { bcrypt, bcryptVerify } = await import("hash-wasm");
  if (hash !== undefined) return bcryptVerify({ password, hash });
  const salt = crypto.getRandomValues(new Uint8Array(16));
  return bcrypt({ password, salt, costFactor: cost, outputType: "encoded" });
}

/**
 * Loading and compiling the library would add 55 ms of CPU time to a thread's first login. With 0.1 CPU, etcdctl's timeout of
 * 2 s allows 200 ms in all.
 */
function verifyNatively(password: Uint8Array, hash: string): boolean {
  try {
    return Bun.password.verifySync(password, hash, "bcrypt");
  } catch (error) {
    if ((error as { code?: string }).code === "PASSWORD_INVALID_ENCODING") return false;
    throw error;
  }
}
