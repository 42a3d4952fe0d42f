/** The handling of uncaught exceptions. */

import process from "node:process";

/**
 * Makes the process exit with code 1 at the first unhandled exception or rejection. `tell` is called first, to log the
 * cause. Returns a function that removes the handlers.
 *
 * Neither runtime does this reliably. Bun prints the error and keeps running while the entry module is still awaited,
 * as a server's always is. The failed code may have left the member's state half changed, and the member would continue
 * to vote and serve reads. A restart rebuilds a consistent state from the WAL.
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
