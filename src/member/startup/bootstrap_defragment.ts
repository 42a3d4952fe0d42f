import { formatSize } from "../../base/text/size.ts";
import type { Logger } from "../../io/log.ts";
import { sizeFields } from "../common/mod.ts";
import type { MemberDatabase } from "../database/mod.ts";

/**
 * Defragments in the background if that frees at least `thresholdSize` bytes; 0 disables it. etcd instead defragments
 * before it serves any client.
 */
export function defragmentAtStart(database: MemberDatabase, thresholdSize: number, log: Logger): void {
  if (thresholdSize === 0) return;
  if (database.reclaimableSize < thresholdSize) {
    return log.info("Skipping defragmentation", {
      ...sizeFields(database.databaseSizes),
      "bootstrap-defrag-threshold-bytes": thresholdSize,
      "bootstrap-defrag-threshold": formatSize(thresholdSize),
    });
  }
  database.defragment().catch((error: Error) => log.warn("failed to defragment", { error: error.message }));
}
