/** `defrag --data-dir`: rewrites the database of a stopped member without its unused pages and compacted rows. */

import { formatDuration } from "../../base/text/duration.ts";
import { formatSize } from "../../base/text/size.ts";
import { CommandError, ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { databasePath, replaceDatabase } from "./data_directory.ts";
import { requireFile, withDatabase } from "./database.ts";
import { Buckets } from "./rewrite.ts";

export async function defragmentDirectory({ flags, console }: Invocation): Promise<number> {
  const directory = flags.string("data-dir");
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
      const { size } = await replaceDatabase(database, await Buckets.ofDatabase(database, progress), progress);
      (await console.log()).info("finished defragmenting directory", {
        path,
        "current-db-size-bytes-diff": size - database.size,
        "current-db-size-bytes": size,
        "current-db-size": formatSize(size),
        took: formatDuration(performance.now() - beganMs),
      });
    });
    return ExitCode.SUCCESS;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new CommandError(error.code, `Failed to defragment etcd data[${directory}] (${error.message})`);
  }
}
