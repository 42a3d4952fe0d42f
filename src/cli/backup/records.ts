/** What a data directory records for its archiver, and where it is backed up, which `recover` needs to know. */

import { dirname, join, resolve } from "node:path";
import * as v from "valibot";
import { equalBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { reading } from "../../base/errors/reading.ts";
import type { Incarnation, TermRange } from "../../cluster/membership/mod.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { FailoverFile, IncarnationFile } from "../../member/mod.ts";
import { BACKUP_DIRECTORY_NAME } from "../../storage/data_directory.ts";
import type { WalMetadata } from "../../storage/wal/mod.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";

/**
 * Reads the member's incarnation, which identifies the bootstrap or restore that its data comes from. Returns undefined
 * for etcd, or if the file is unreadable. The cluster ID alone then identifies the timeline.
 */
export async function recordedIncarnation(dataDirectory: string, cluster: string): Promise<Incarnation | undefined> {
  const history = await IncarnationFile.open(systemDisk, dataDirectory, cluster).then(
    ({ record }) => record.history,
    () => {},
  );
  return history && Object.keys(history.marks).length + history.ancestors.length > 0 ? history : undefined;
}

/**
 * Reads the member's record of which log indexes each Raft term wrote. Returns none for etcd, or if the file is
 * unreadable.
 */
export function rangesOf(dataDirectory: string, member: WalMetadata): Promise<readonly TermRange[]> {
  return FailoverFile.open(systemDisk, dataDirectory).then((file) => file.storedRanges(member), () => []);
}

export function workDirectoryOf(flags: FlagValues): string {
  return flags.string("work-dir") || join(flags.string("data-dir"), BACKUP_DIRECTORY_NAME);
}

/** The content of `backup/location.json` (frozen). `keyFile` is an absolute path, or empty. */
const LocationSchema = v.object({ address: v.string(), keyFile: v.string() });
export type BackupLocation = v.InferOutput<typeof LocationSchema>;

function locationPathOf(dataDirectory: string): string {
  return join(dataDirectory, BACKUP_DIRECTORY_NAME, "location.json");
}

/** Records where the member is backed up, unless that is recorded already. Rejects with DiskError. */
export async function rememberBackup(dataDirectory: string, { address, keyFile }: BackupLocation): Promise<void> {
  const path = locationPathOf(dataDirectory);
  const text = JSON.stringify({ address, keyFile: keyFile && resolve(keyFile) });
  const bytes = utf8(`${text}\n`);
  const recorded = await readSmallFile(systemDisk, path);
  if (recorded !== undefined && equalBytes(recorded, bytes)) return;
  await systemDisk.makeDirectory(dirname(path));
  await writeAtomically(systemDisk, path, `${path}.tmp`, bytes);
}

/** Returns where the member was last backed up, if it ever was. Rejects if the record cannot be read. */
export async function rememberedBackup(dataDirectory: string): Promise<BackupLocation | undefined> {
  const path = locationPathOf(dataDirectory);
  const bytes = await readSmallFile(systemDisk, path);
  return bytes && reading(path, () => v.parse(LocationSchema, JSON.parse(utf8Text(bytes))));
}
