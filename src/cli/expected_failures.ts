import { BackupError, DamagedObjectError } from "../backup/mod.ts";
import { DiskError } from "../io/disk.ts";
import { ObjectsError } from "../io/objects.ts";
import { OldRequestError } from "../state/apply/mod.ts";
import { BoltError } from "../storage/bolt/mod.ts";
import { DataDirectoryError } from "../storage/error.ts";
import { WalError } from "../storage/wal/mod.ts";

const OF_FILES = [DiskError, DataDirectoryError, BoltError, WalError, OldRequestError];
const OF_BACKUPS = [ObjectsError, BackupError, DamagedObjectError];

/** Whether an error reports a problem with a file or a backup, which its message explains, rather than a bug. */
export function isExpectedFailure(error: unknown): error is Error {
  return [...OF_FILES, ...OF_BACKUPS].some((kind) => error instanceof kind);
}
