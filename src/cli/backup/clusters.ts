/** The clusters and timelines that a command is about. */

import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  Archive,
  type ArchivedTimeline,
  BackupError,
  currentRecordings,
  DamagedObjectError,
  type LoadParts,
  readRecordings,
  type Recording,
  type Replayed,
  stateAt,
  summarizeTimelines,
  type Target,
} from "../../backup/mod.ts";
import { DiskError } from "../../io/disk.ts";
import { ObjectsError } from "../../io/objects.ts";
import { systemCompression } from "../../io/stores/mod.ts";
import { systemCrypto, systemDisk } from "../../io/system/mod.ts";
import { OldRequestError } from "../../state/apply/mod.ts";
import {
  CommandError,
  type Console,
  ExitCode,
  type FlagValues,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { openObjects } from "./objects.ts";
import { PatientObjects } from "./patient_objects.ts";

export { recordRestoredFrom } from "./lineage.ts";

/** `isPatient`: it waits for an object store that fails. Rejects with BackupError if there is no backup. */
export async function openArchive(
  address: string,
  keyFile: string,
  console: Console,
  isPatient = true,
): Promise<Archive> {
  const onRetry = (reason: string): void => console.error(`${address}: ${reason}\nRetrying; Ctrl-C gives up.\n`);
  const plain = openObjects(address, keyFile, console.environment, onRetry);
  const objects = isPatient ? new PatientObjects(plain, console) : plain;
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
  readonly timelines: readonly ArchivedTimeline[];
  /** The highest revision that any cluster has handed out. Clients may have seen it, whichever is restored. */
  readonly revision: number;
  /** When the backup of a cluster ends; 0 if there is none. */
  endMsOf(clusterId: string): number;
}

export async function backupEnds(archive: Archive | undefined): Promise<BackupEnds> {
  const timelines = archive === undefined ? [] : await summarizeTimelines(archive);
  return {
    timelines,
    revision: Math.max(0, ...timelines.map(({ revision }) => revision)),
    endMsOf: (id) =>
      Math.max(0, ...timelines.filter(({ history }) => history.clusterId === id).map(({ endMs }) => endMs)),
  };
}

/** The recordings of one cluster, or of all. Rejects with a CommandError if there are none of that cluster. */
export async function recordingsIn(archive: Archive, cluster?: string): Promise<Recording[]> {
  const recordings = await readRecordings(archive, cluster);
  if (cluster === undefined || recordings.length > 0) return recordings;
  const others = new Set((await archive.timelines()).map(({ name }) => name.cluster).filter((id) => id !== cluster));
  const list = others.size === 0 ? "" : `, only ${[...others].join(", ")}`;
  throw new CommandError(ExitCode.ERROR, `${archive.address} holds no cluster ${cluster}${list}`);
}

/** `all`: the recordings that `--cluster` allows. `selected`: those among them that `--timeline` allows. */
export async function selectedRecordings(
  { flags, console }: Invocation,
): Promise<{ archive: Archive; all: Recording[]; selected: Recording[] }> {
  const [address, wanted] = [flags.string("from"), flags.string("timeline")];
  const archive = await openArchive(address, flags.string("backup-key-file"), console);
  const all = await recordingsIn(archive, flags.string("cluster") || undefined);
  if (!flags.isSet("timeline")) return { archive, all, selected: all };
  const exact = all.filter(({ id }) => id === wanted);
  const selected = exact.length > 0 ? exact : all.filter(({ id }) => id.startsWith(`${wanted}-`));
  if (selected.length > 0) return { archive, all, selected };
  const ids = all.map(({ id }) => id).join(", ") || "none";
  throw new CommandError(ExitCode.ERROR, `${address} holds no timeline ${JSON.stringify(wanted)}\nIt has ${ids}.`);
}

export interface StateRequest {
  readonly archive: Archive;
  readonly selected: readonly Recording[];
  readonly target: Target;
  readonly parts: LoadParts;
  onProgress(index: number): void;
}

/**
 * The state that the flags select. If they select none, it is the newest state of the cluster that `--restore-if-empty` would
 * restore. Rejects with a CommandError if that state is empty although the backup has data, as after a start on a wiped disk.
 */
export async function selectedState(flags: FlagValues, request: StateRequest): Promise<Replayed> {
  const { archive, selected, target, parts, onProgress } = request;
  if (target.kind !== "newest" || flags.isSet("cluster") || flags.isSet("timeline")) {
    return await stateAt(selected, target, parts, onProgress);
  }
  const ends = await backupEnds(archive);
  const found = await stateAt(currentRecordings(selected, ends.timelines), target, parts, onProgress);
  if (found.state.revision > 1 || ends.revision <= 1) return found;
  await found.state.close();
  const choices = selected.flatMap(({ id, timeline, end }) =>
    end === undefined ? [] : `  --cluster ${timeline.name.cluster} --timeline ${id}   (up to revision ${end.revision})`
  );
  throw new CommandError(
    ExitCode.ERROR,
    `the newest timeline has never held a key, but another one has\nAdd one of these:\n${choices.join("\n")}`,
  );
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

/** Turns what a store, an archive or a disk may do into the error with which a command ends. */
export function asCommandError(error: unknown): unknown {
  const isExpected = [BackupError, DamagedObjectError, ObjectsError, DiskError, OldRequestError]
    .some((kind) => error instanceof kind);
  return isExpected ? new CommandError(ExitCode.ERROR, (error as Error).message) : error;
}
