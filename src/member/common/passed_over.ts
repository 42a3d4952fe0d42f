import type { Logger } from "../../io/log.ts";

/** Logs an entry that was skipped because it holds no valid request. Most such entries make etcd exit. */
export function logPassedOver(log: Logger, index: number, operation: number): void {
  log.error(
    "skipped a WAL entry that holds no valid request: another member accepted it from a client " +
      "or a program that should not have made it",
    { "index": index, "operation": operation },
  );
}
