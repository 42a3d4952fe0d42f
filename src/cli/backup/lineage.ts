/**
 * A restored data directory names the cluster that it came from. If it is backed up to the same URL, its archiver then
 * lets that cluster's timelines expire. Without this, the backups of another cluster ID are never touched.
 *
 * A data directory also names its own backup, which `recover` then uses.
 */

import { chown, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import process from "node:process";
import * as v from "valibot";
import { equalBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { reading } from "../../base/errors/reading.ts";
import type { Incarnation, TermRange } from "../../cluster/membership/mod.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { FailoverFile, IncarnationFile } from "../../member/mod.ts";
import { BACKUP_DIRECTORY_NAME } from "../../storage/data_directory.ts";
import type { WalMetadata } from "../../storage/wal/mod.ts";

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

function pathOf(dataDirectory: string): string {
  return join(dataDirectory, BACKUP_DIRECTORY_NAME, "restored-from");
}

/** Records the source cluster in a restored data directory, on a best-effort basis. */
export async function recordRestoredFrom(dataDirectory: string, cluster: string): Promise<void> {
  const path = pathOf(dataDirectory);
  try {
    const { uid, gid } = await stat(dataDirectory);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    // Give the folder to the owner of the data directory, because the archiver runs as that user and works in it.
    if (process.getuid?.() === 0) await chown(dirname(path), uid, gid);
    await writeFile(resolve(path), `${cluster}\n`, { flag: "wx" });
  } catch {
    // The data directory works without this file. The source cluster's backups then just do not expire.
  }
}

/** Returns the ID of the source cluster, or "" if the directory was not restored from a backup. */
export async function restoredFrom(dataDirectory: string): Promise<string> {
  const text = await readFile(pathOf(dataDirectory), "latin1").catch(() => "");
  return /^([0-9a-f]{1,16})\n$/.exec(text)?.[1] ?? "";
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
