import { formatSize } from "../../base/text/size.ts";
import type { Logger } from "../../io/log.ts";
import { sizeFields } from "../core/mod.ts";
import type { MemberDatabase } from "../database/mod.ts";

/**
 * Rewrites the database file, in the background, if that frees as many bytes as the operator asked for. 0: never. etcd
 * does it before it serves any client.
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
