/**
 * The thread on which passwords are hashed: takes one PasswordTask at a time and responds with its result. It runs at
 * low priority.
 */
import { randomFillSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { parentPort } from "node:worker_threads";
import { bcrypt, bcryptVerify } from "hash-wasm";
import type { PasswordTask } from "./passwords.ts";

// Only Linux has priorities of single threads: elsewhere this would be that of the process.
if (process.platform === "linux") lowerPriority();

parentPort?.on("message", async (task: PasswordTask) => {
  parentPort!.postMessage(await run(task));
});

function lowerPriority(): void {
  try {
    // Hardened systemd units have SystemCallFilter=~@resources, which kills the process for this call. A process cannot
    // read its filter, so any filter in a unit counts.
    const isInUnit = process.env["INVOCATION_ID"] !== undefined;
    if (isInUnit && /^Seccomp:\s*2$/m.test(readFileSync("/proc/self/status", "utf8"))) return;
    setPriority(constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // Forbidden, or the process has a lower priority already. Hashing works at any priority.
  }
}

function run({ password, hash, cost }: PasswordTask): Promise<string | boolean> {
  if (hash !== undefined) return bcryptVerify({ password, hash });
  const salt = randomFillSync(new Uint8Array(16));
  return bcrypt({ password, salt, costFactor: cost, outputType: "encoded" });
}
