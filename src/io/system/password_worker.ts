/**
 * The thread on which passwords are hashed: takes one PasswordTask at a time and responds with its result.
 *
 * Bun's own bcrypt is preferred. Loading and compiling the library would add 55 ms of CPU time to a thread's first
 * login, and with 0.1 CPU, etcdctl's timeout of 2 s allows 200 ms in all.
 *
 * The version `$2a` has two meanings. To etcd and Bun it is the same as `$2b`. The library derives from crypt_blowfish,
 * which computes a different hash for some passwords that contain the byte 0xff. Stored hashes may be of either kind.
 */
import { parentPort } from "node:worker_threads";
import type { PasswordTask } from "./passwords.ts";

const IS_BUN = "Bun" in globalThis;

parentPort?.on("message", async ({ password, hash, cost }: PasswordTask) => {
  parentPort!.postMessage(await (hash === undefined ? hashOf(password, cost) : verify(password, hash)));
});

async function hashOf(password: Uint8Array, cost: number): Promise<string> {
  if (IS_BUN) return Bun.password.hashSync(password, { algorithm: "bcrypt", cost }).replace("2b", "2a");
  const { bcrypt } = await import("hash-wasm");
  const salt = crypto.getRandomValues(new Uint8Array(16));
  return bcrypt({ password, salt, costFactor: cost, outputType: "encoded" });
}

async function verify(password: Uint8Array, hash: string): Promise<boolean> {
  if (IS_BUN ? verifyNatively(password, hash) : await verifyByLibrary(password, hash.replace("2a", "2b"))) return true;
  return password.includes(0xff) && await verifyByLibrary(password, hash);
}

async function verifyByLibrary(password: Uint8Array, hash: string): Promise<boolean> {
  const { bcryptVerify } = await import("hash-wasm");
  return bcryptVerify({ password, hash });
}

function verifyNatively(password: Uint8Array, hash: string): boolean {
  try {
    return Bun.password.verifySync(password, hash, "bcrypt");
  } catch (error) {
    if ((error as { code?: string }).code === "PASSWORD_INVALID_ENCODING") return false;
    throw error;
  }
}
