/** Opens a backup, and selects the clusters and timelines that a command reads from it. */

import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  Archive,
  backupEndOf,
  type LoadParts,
  readRecordings,
  type Recording,
  summarizeTimelines,
  type TimelineSummary,
} from "../../backup/mod.ts";
import type { BackupEnd } from "../../cluster/membership/mod.ts";
import { systemCompression } from "../../io/stores/mod.ts";
import { systemCrypto, systemDisk } from "../../io/system/mod.ts";
import { type Console, failed, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { openObjects, withKeys } from "./objects.ts";
import { PatientObjects } from "./patient_objects.ts";

export { rememberedBackup } from "./records.ts";

/** A missing timeline may have begun with a raised revision, so the usual bump could reuse the same revisions. */
const LOST_REVISION_COUNT = 1_000_000_000;

/**
 * If `isPatient` is set, reads wait out an outage of the object store. Rejects with BackupError if there is no backup.
 */
export async function openArchive(
  address: string,
  keyFile: string,
  console: Console,
  isPatient = true,
): Promise<Archive> {
  const onRetry = (reason: string): void => console.error(`${address}: ${reason}\nRetrying; Ctrl-C gives up.\n`);
  const plain = openObjects(address, console.environment, onRetry);
  const objects = await withKeys(isPatient ? new PatientObjects(plain, console) : plain, keyFile);
  const archive = new Archive({
    objects,
    crypto: systemCrypto,
    compression: systemCompression,
    log: await console.log(),
  });
  await archive.open();
  return archive;
}

export interface BackupEnds {
  readonly timelines: readonly TimelineSummary[];
  /** The highest revision of any cluster in the backup. Clients may have seen it, whichever cluster is restored. */
  readonly revision: number;
  /** How many revisions clients may have seen beyond that, in a timeline that is missing. */
  readonly unknownCount: number;
  /** The end of the timeline that owns the backup. A restored cluster records it, to take the backup over. */
  readonly owned: BackupEnd | undefined;
}

export async function backupEnds(archive: Archive | undefined): Promise<BackupEnds> {
  const timelines = archive === undefined ? [] : await summarizeTimelines(archive);
  const lost = archive?.lostTimeline(
    timelines.filter(({ endMs }) => endMs > 0).map(({ name }) => name),
  );
  return {
    timelines,
    unknownCount: lost === undefined ? 0 : LOST_REVISION_COUNT,
    revision: Math.max(0, ...timelines.map(({ revision }) => revision)),
    owned: backupEndOf(timelines),
  };
}

/**
 * Returns the recordings (what can be restored from each timeline) of one cluster, or of all clusters. Rejects with a
 * CommandError if there are none of that cluster.
 */
export async function recordingsIn(archive: Archive, cluster?: string): Promise<Recording[]> {
  const recordings = await readRecordings(archive, cluster);
  if (cluster === undefined || recordings.length > 0) return recordings;
  const others = new Set((await archive.timelines()).map(({ name }) => name.cluster).filter((id) => id !== cluster));
  const list = others.size === 0 ? "" : `, only ${[...others].join(", ")}`;
  throw failed(`${archive.address} holds no cluster ${cluster}${list}`);
}

/** Returns the recordings that match `--cluster` as `all`, and the ones that also match `--timeline` as `selected`. */
export async function selectedRecordings(
  { flags, console }: Invocation,
): Promise<{ archive: Archive; all: Recording[]; selected: Recording[] }> {
  const address = flags.string("from");
  const wanted = flags.string("timeline");
  const archive = await openArchive(address, flags.string("backup-key-file"), console);
  const all = await recordingsIn(archive, flags.string("cluster") || undefined);
  if (!flags.isSet("timeline")) return { archive, all, selected: all };
  const exact = all.filter(({ id }) => id === wanted);
  const selected = exact.length > 0 ? exact : all.filter(({ id }) => id.startsWith(`${wanted}-`));
  // A later timeline that is missing does not concern the one that the operator has selected.
  if (selected.length > 0) return { archive, all, selected: selected.map((one) => ({ ...one, lost: undefined })) };
  const ids = all.map(({ id }) => id).join(", ") || "none";
  throw failed(`${address} holds no timeline ${JSON.stringify(wanted)}\nIt has ${ids}.`);
}

export async function loadParts(flags: FlagValues, console: Console): Promise<LoadParts> {
  const directory = flags.string("work-dir") || tmpdir();
  return {
    disk: systemDisk,
    log: await console.log(),
    temporaryPath: join(directory, `keelson-backup-${randomUUID()}.db`),
    progress: new FileProgress(console),
  };
}
