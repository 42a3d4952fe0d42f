/** A snapshot or database file as a state in memory. */

import { silentLogger } from "../../io/log.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { OfflineState } from "../../member/mod.ts";
import { DataDirectoryError } from "../../storage/error.ts";
import { CommandError, ExitCode } from "../../terminal/command_line/mod.ts";
import { asCommandError, requireFile, withDatabase } from "./database.ts";
import { checkDigest } from "./digest.ts";

/** Milliseconds to wait for a process that has the file locked. */
const LOCK_WAIT_MS = 1000;

/** Checks the digest, if the file has one. Throws a CommandError. */
export async function loadSnapshot(path: string): Promise<OfflineState> {
  await requireFile(path);
  try {
    if ((await systemDisk.stat(path))?.isDirectory) {
      throw new CommandError(
        ExitCode.ERROR,
        `${path} is a directory\nName a snapshot file, or a backup as file:///path.`,
      );
    }
    const file = await systemDisk.open(path);
    await checkDigest(file).finally(() => file.close());
    return await withDatabase(path, LOCK_WAIT_MS, (database) => OfflineState.load(database, silentLogger));
  } catch (error) {
    throw error instanceof DataDirectoryError ? new CommandError(ExitCode.ERROR, error.message) : asCommandError(error);
  }
}
