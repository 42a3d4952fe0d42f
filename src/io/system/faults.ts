/** The handling of uncaught exceptions. */

import process from "node:process";

/**
 * Ends the process, with exit code 1, at the first unhandled exception or rejection. `tell` runs before, and
 * says why on the process's last line.
 *
 * Neither runtime can be left to do this. Bun prints the fault and lets the process run on while the entry module is still
 * awaited, as a server's always is. What threw had perhaps changed half of a member's state: such a member would continue to
 * vote and to serve reads. After a crash its log tells the whole truth again.
 *
 * Returns what undoes this.
 */
export function endOnFault(tell: (fault: unknown) => void): () => void {
  const end = (fault: unknown) => {
    try {
      tell(fault);
    } finally {
      process.exit(1);
    }
  };
  process.on("uncaughtException", end);
  process.on("unhandledRejection", end);
  return () => {
    process.off("uncaughtException", end);
    process.off("unhandledRejection", end);
  };
}
