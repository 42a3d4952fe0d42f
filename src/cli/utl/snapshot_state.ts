/** Loads a snapshot or database file as an OfflineState. */

import { basename, dirname } from "node:path";
import type { Incarnation } from "../../cluster/membership/mod.ts";
import { silentLogger } from "../../io/log.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { IncarnationFile, OfflineState } from "../../member/mod.ts";
import { type Console, failed } from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { openDatabase, openLocked, requireFile } from "./database.ts";
import { checkDigest, hasDigest } from "./digest.ts";
import { applyWal, pathInMember, type WalChoice } from "./source_wal.ts";

/** Milliseconds to wait for a process that has the file locked. */
const LOCK_WAIT_MS = 1000;

/**
 * Loads a snapshot after checking its digest, or a database file with its WAL applied. The file stays locked until
 * `close`. `history` is set for a database in a data directory that records its incarnation.
 */
export async function loadSnapshot(
  path: string,
  console: Console,
  { acceptsLoss }: Pick<WalChoice, "acceptsLoss">,
): Promise<{ state: OfflineState; history: Incarnation | undefined; close(): Promise<void> }> {
  await requireFile(path);
  if ((await systemDisk.stat(path))?.isDirectory) {
    throw failed(`${path} is a directory\nName a snapshot file, or a backup as file:///path.`);
  }
  const progress = new FileProgress(console);
  const file = progress.watch(await openLocked(path, LOCK_WAIT_MS));
  try {
    await checkDigest(file, progress);
    const database = await openDatabase(file);
    const load = () => progress.reading("loading", database.size, () => OfflineState.load(database, silentLogger));
    // Only a saved snapshot has a digest. Any other file comes from a data directory.
    const isSaved = hasDigest(await file.size());
    const history = isSaved ? undefined : await incarnationBeside(path);
    const replayed = isSaved
      ? undefined
      : await applyWal(database, load, { log: await console.log(), verb: "reading", acceptsLoss });
    const state = replayed ?? await load();
    return { state, history, close: () => state.close().finally(() => file.close()) };
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function incarnationBeside(path: string): Promise<Incarnation | undefined> {
  const database = await pathInMember(path);
  if (database === undefined) return undefined;
  const member = dirname(dirname(database));
  // A renamed copy may lie beside the `member` directory of another cluster.
  if (basename(member) !== "member") return undefined;
  const { history } = (await IncarnationFile.open(systemDisk, dirname(member))).record;
  return history.clusterId === "" ? undefined : history;
}
