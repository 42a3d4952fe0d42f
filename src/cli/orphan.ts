import { rmSync } from "node:fs";
import process from "node:process";

/** When standard input ends, the parent of this member has been killed. Its directory then goes, and the member with it. */
export function endWithParent(directory: string): void {
  process.stdin.on("error", () => {}).on("end", () => {
    try {
      rmSync(directory, { recursive: true, force: true, maxRetries: 3, retryDelay: 10 });
    } finally {
      // If another member was still writing there, that one removes the rest.
      process.kill(process.pid, "SIGKILL");
    }
  }).resume();
}
