import { formatDuration } from "../../base/text/duration.ts";
import { type Common, databaseSizes, sizeFields } from "../common/mod.ts";
import type { Checkpointer } from "./checkpoint/checkpointer.ts";

/** Rewrites the database file to free its unused space, and logs its size before and after. */
export async function defragment(
  { log, directory, keyspace, nowMs }: Common,
  checkpointer: Checkpointer,
): Promise<void> {
  const { path } = directory.database;
  const startMs = nowMs();
  const before = databaseSizes(checkpointer.fileSize, keyspace.quota);
  log.info("defragmenting", { path, ...sizeFields(before) });
  await checkpointer.rewriteNow();
  const after = databaseSizes(checkpointer.fileSize, keyspace.quota);
  log.info("finished defragmenting directory", {
    path,
    "current-db-size-bytes-diff": after.total - before.total,
    "current-db-size-in-use-bytes-diff": after.inUse - before.inUse,
    ...sizeFields(after),
    "took": formatDuration(nowMs() - startMs),
  });
}
