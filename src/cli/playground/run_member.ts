import { rmSync } from "node:fs";
import process from "node:process";
import { run } from "../../server/mod.ts";
import type { Invocation } from "../../terminal/command_line/mod.ts";

/**
 * Runs a member with the flags behind the first argument. When standard input ends, its parent has been killed: the
 * directory that the first argument names then goes, and the member with it.
 */
export async function runMember({ arguments: [directory, ...flags], console }: Invocation): Promise<number> {
  process.stdin.on("error", () => {}).on("end", () => {
    try {
      rmSync(directory, { recursive: true, force: true, maxRetries: 3, retryDelay: 10 });
    } finally {
      // If another member was still writing there, that one removes the rest.
      process.kill(process.pid, "SIGKILL");
    }
  }).resume();
  return await run(["keelson", ...flags], console.environment);
}
