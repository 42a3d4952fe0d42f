import { rmSync } from "node:fs";
import process from "node:process";

/** Removes `directory` and kills this member when standard input ends, which means that the parent process has died. */
export function endWithParent(directory: string): void {
  process.stdin.on("error", () => {}).on("end", () => {
    try {
      rmSync(directory, { recursive: true, force: true, maxRetries: 3, retryDelay: 10 });
    } finally {
      // If the removal failed because another member was still writing there, that member removes the rest.
      process.kill(process.pid, "SIGKILL");
    }
  }).resume();
}
