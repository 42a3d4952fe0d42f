/** A snapshot or database file as a state. */

import { silentLogger } from "../../io/log.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { OfflineState } from "../../member/mod.ts";
import { DataDirectoryError } from "../../storage/error.ts";
import { CommandError, type Console, ExitCode } from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { asCommandError, openDatabase, openLocked, requireFile } from "./database.ts";
import { checkDigest } from "./digest.ts";

/** Milliseconds to wait for a process that has the file locked. */
const LOCK_WAIT_MS = 1000;

/** Checks the digest, if the file has one. The file stays locked until the state is closed. Throws a CommandError. */
export async function loadSnapshot(path: string, console: Console): Promise<OfflineState> {
  await requireFile(path);
  try {
    if ((await systemDisk.stat(path))?.isDirectory) {
      throw new CommandError(
        ExitCode.ERROR,
        `${path} is a directory\nName a snapshot file, or a backup as file:///path.`,
      );
    }
    const progress = new FileProgress(console);
    const file = progress.watch(await openLocked(path, LOCK_WAIT_MS));
    try {
      await checkDigest(file, progress);
      const database = await openDatabase(file);
      return await progress.reading("loading", database.size, () => OfflineState.adopt(database, silentLogger));
    } catch (error) {
      await file.close();
      throw error;
    }
  } catch (error) {
    throw error instanceof DataDirectoryError ? new CommandError(ExitCode.ERROR, error.message) : asCommandError(error);
  }
}
