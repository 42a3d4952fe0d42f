/**
 * A restored data directory names the cluster that it came from. If it is backed up to the same URL, its archiver then lets
 * that cluster's timelines expire. Without this, the backups of another cluster ID are never touched.
 */

import { chown, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import process from "node:process";
import type { Incarnation, TermRange } from "../../cluster/membership/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { FailoverFile, IncarnationFile } from "../../member/mod.ts";
import type { WalMetadata } from "../../storage/wal/mod.ts";

/** Undefined for etcd, and where the archiver may not read the file: the timeline is then known by its cluster ID. */
export async function recordedIncarnation(dataDirectory: string, cluster: string): Promise<Incarnation | undefined> {
  const history = await IncarnationFile.open(systemDisk, dataDirectory, cluster).then(
    ({ record }) => record.history,
    () => {},
  );
  return history && Object.keys(history.marks).length + history.ancestors.length > 0 ? history : undefined;
}

/** Empty in the same cases. */
export function rangesOf(dataDirectory: string, member: WalMetadata): Promise<readonly TermRange[]> {
  return FailoverFile.open(systemDisk, dataDirectory).then((file) => file.storedRanges(member), () => []);
}

function pathOf(dataDirectory: string): string {
  return join(dataDirectory, "backup", "restored-from");
}

/** The data directory is complete without it, so a failure only means that old backups are kept. */
export async function recordRestoredFrom(dataDirectory: string, cluster: string): Promise<void> {
  const path = pathOf(dataDirectory);
  try {
    const { uid, gid } = await stat(dataDirectory);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    // The archiver runs as the owner of the data directory, and works in the same folder.
    if (process.getuid?.() === 0) await chown(dirname(path), uid, gid);
    await writeFile(resolve(path), `${cluster}\n`, { flag: "wx" });
  } catch {
    // See above.
  }
}

/** Empty if the directory was not restored from a backup. */
export async function restoredFrom(dataDirectory: string): Promise<string> {
  const text = await readFile(pathOf(dataDirectory), "latin1").catch(() => "");
  return /^([0-9a-f]{1,16})\n$/.exec(text)?.[1] ?? "";
}
