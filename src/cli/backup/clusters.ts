/** Opens a backup, and selects the clusters and timelines that a command reads from it. */

import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  Archive,
  BackupError,
  currentRecordings,
  type LoadParts,
  NoReadableBaseError,
  readRecordings,
  type Recording,
  type Replayed,
  stateAt,
  summarizeTimelines,
  type Target,
  type TimelineSummary,
  unrelatedTo,
} from "../../backup/mod.ts";
import { systemCompression } from "../../io/stores/mod.ts";
import { systemCrypto, systemDisk } from "../../io/system/mod.ts";
import { FIRST_REVISION } from "../../state/mvcc/mod.ts";
import { type Console, failed, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { openObjects } from "./objects.ts";
import { PatientObjects } from "./patient_objects.ts";

export { recordRestoredFrom, rememberedBackup } from "./lineage.ts";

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
  readonly timelines: readonly TimelineSummary[];
  /** The highest revision of any cluster in the backup. Clients may have seen it, whichever cluster is restored. */
  readonly revision: number;
  /** How many revisions clients may have seen beyond that, in a timeline that is missing. */
  readonly unknownCount: number;
  /** Returns the time at which a cluster's backup ends, or 0 if the cluster has no backup. */
  endMsOf(clusterId: string): number;
}

export async function backupEnds(archive: Archive | undefined): Promise<BackupEnds> {
  const timelines = archive === undefined ? [] : await summarizeTimelines(archive);
  const lost = archive?.lostTimeline(
    timelines.filter(({ endMs }) => endMs > 0).map(({ id, history }) => ({ id, cluster: history.clusterId })),
  );
  return {
    timelines,
    unknownCount: lost === undefined ? 0 : LOST_REVISION_COUNT,
    revision: Math.max(0, ...timelines.map(({ revision }) => revision)),
    endMsOf: (id) =>
      Math.max(0, ...timelines.filter(({ history }) => history.clusterId === id).map(({ endMs }) => endMs)),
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

/** Replays the state that the flags and `target` select among the recordings. Rejects with BackupError. */
export async function selectedState(
  flags: FlagValues,
  request: { selected: readonly Recording[]; ends: BackupEnds; target: Target; parts: LoadParts },
  onProgress: (index: number) => void,
): Promise<Replayed> {
  const { selected, target, parts } = request;
  const read = (recordings: readonly Recording[]): Promise<Replayed> =>
    stateAt(recordings, target, parts, onProgress).catch((error) => {
      // If no base of the current cluster can be read, the cluster before it may be what is readable.
      if (error instanceof NoReadableBaseError && recordings.length < selected.length) return read(selected);
      throw error;
    });
  const found = await chooseState({ ...request, isChosen: isChosenBy(flags, target) }, read);
  const refusal = target.kind === "newest" ? refusalToReplace(found.recording, selected, request.ends) : undefined;
  if (refusal === undefined) return found;
  await found.state.close();
  throw new BackupError(refusal);
}

/** Returns the reason why `chosen` must not stand for the newest state, if it is unrelated to other `selected` data. */
export function refusalToReplace(
  chosen: Recording,
  selected: readonly Recording[],
  { timelines }: BackupEnds,
): string | undefined {
  const own = timelines.find((summary) => isSummaryOf(summary, chosen));
  const unrelated = own === undefined ? [] : unrelatedTo(own, timelines);
  if (!selected.some((recording) => unrelated.some((summary) => isSummaryOf(summary, recording)))) return undefined;
  return "the newest timeline does not continue the data of another one, as after a start on an empty or reverted disk\n" +
    `${choicesText(selected)}\nDelete the folder of a timeline once you have given it up.`;
}

function isSummaryOf({ id, history }: TimelineSummary, { timeline: { name } }: Recording): boolean {
  return name.id === id && name.cluster === history.clusterId;
}

function choicesText(selected: readonly Recording[]): string {
  const choices = selected.flatMap(({ id, timeline, end }) =>
    end === undefined ? [] : `  --cluster ${timeline.name.cluster} --timeline ${id}   (up to revision ${end.revision})`
  );
  return `Give one of these to \`keelson backup restore\`, \`export\` or \`rollback\`:\n${choices.join("\n")}`;
}

/** Whether the operator has selected a state explicitly. Such a state is restored even if it is empty. */
export function isChosenBy(flags: FlagValues, target: Target): boolean {
  return target.kind !== "newest" || flags.isSet("cluster") || flags.isSet("timeline");
}

/**
 * Chooses the state to restore, for commands and for members that restore themselves. `read` gets the candidate
 * recordings (the restorable parts of timelines), and replays one of them. Rejects with BackupError if the newest state
 * is empty although `selected` has data, as after a start on a wiped disk.
 */
export async function chooseState<Found extends { readonly state: Pick<Replayed["state"], "revision" | "close"> }>(
  { selected, isChosen, ends }: { selected: readonly Recording[]; isChosen: boolean; ends: BackupEnds },
  read: (recordings: readonly Recording[]) => Promise<Found>,
): Promise<Found> {
  if (isChosen || selected.length === 1) return await read(selected);
  const timelines = ends.timelines.filter((summary) => selected.some((recording) => isSummaryOf(summary, recording)));
  const found = await read(currentRecordings(selected, timelines));
  const hasData = ({ revision }: { revision: number }): boolean => revision > FIRST_REVISION;
  if (hasData(found.state) || !timelines.some(hasData)) return found;
  await found.state.close();
  throw new BackupError(`the newest timeline has never held a key, but another one has\n${choicesText(selected)}`);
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
