/**
 * `defrag --data-dir`: rewrites the database of a stopped member without its unused pages and compacted rows. With
 * `--compact` it first compacts, for a member whose history does not fit in its memory.
 */

import { utf8 } from "../../base/bytes.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { formatSize } from "../../base/text/size.ts";
import { EntryType } from "../../cluster/raft/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { Bucket } from "../../member/mod.ts";
import { oldestRevisionRead } from "../../state/apply/mod.ts";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import { truncationError, Wal } from "../../storage/wal/mod.ts";
import { CommandError, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { isExpectedFailure } from "../expected_failures.ts";
import { FileProgress } from "../file_progress.ts";
import { databasePath, replaceDatabase, walPath } from "./data_directory.ts";
import { requireFile, withDatabase } from "./database.ts";
import { Buckets } from "./rewrite.ts";
import { mainRevision } from "./schema.ts";
import { readRemainder } from "./source_wal.ts";

export async function defragmentDirectory({ flags, console }: Invocation): Promise<void> {
  const directory = flags.string("data-dir");
  if (!flags.isSet("data-dir")) throw failed("--compact needs --data-dir; on running members use `compaction`");
  const path = databasePath(directory);
  const beganMs = performance.now();
  const progress = new FileProgress(console);
  try {
    await requireFile(path);
    await withDatabase(path, flags.duration("timeout"), progress, async (database) => {
      (await console.log()).info("defragmenting", {
        path,
        "current-db-size-bytes": database.size,
        "current-db-size": formatSize(database.size),
      });
      const wal = flags.string("wal-dir") || walPath(directory);
      const revision = flags.boolean("compact") ? await compactableRevision(database, wal) : undefined;
      const buckets = await Buckets.ofDatabase(database, progress, revision);
      const { size } = await replaceDatabase(database, buckets, progress);
      if (revision !== undefined) console.out(`compacted revision ${revision}\n`);
      if (revision !== undefined && buckets.rows(Bucket.MEMBERS).length > 1) {
        console.error(`Warning: compact the other members too, before this one starts: \`compaction ${revision}\`\n`);
      }
      (await console.log()).info("finished defragmenting directory", {
        path,
        "current-db-size-bytes-diff": size - database.size,
        "current-db-size-bytes": size,
        "current-db-size": formatSize(size),
        took: formatDuration(performance.now() - beganMs),
      });
    });
  } catch (error) {
    if (!(error instanceof CommandError || isExpectedFailure(error))) throw error;
    throw failed(`Failed to defragment etcd data[${directory}] (${error.message})`);
  }
}

/**
 * Returns the highest revision at which the database can be compacted. That is its newest revision, unless a
 * transaction that is only in the WAL reads an older one. The next start applies that transaction again, and would drop
 * its writes if the read failed.
 */
async function compactableRevision(database: BoltDatabase, walDirectory: string): Promise<bigint> {
  if (!await Wal.exists(systemDisk, walDirectory)) {
    throw failed(`there is no WAL in ${walDirectory}; pass the member's --wal-dir`);
  }
  const { entries, problem, truncation } = await readRemainder(database, walDirectory);
  if (problem !== undefined) throw failed(problem);
  if (truncation?.isCertain) throw truncationError(truncation);
  const last = await (await database.bucket(utf8(Bucket.KEY)))?.lastKey();
  let revision = (last && mainRevision(last, 0, last.length)) ?? 1n;
  for (const { type, data } of entries) {
    const read = type === EntryType.NORMAL ? oldestRevisionRead(data) : Infinity;
    if (read < revision) revision = BigInt(read);
  }
  return revision;
}
