/** `backup verify` replays the WAL from each base backup to the next, and compares the two states. */

import {
  type Archive,
  BackupError,
  chooseRecording,
  type Finding,
  type LoadParts,
  type Recording,
  stateAt,
  verifyRecording,
} from "../../backup/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { FIRST_REVISION } from "../../state/mvcc/mod.ts";
import { ExitCode, failed, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { backupEnds, chooseState, isChosenBy, loadParts, selectedRecordings } from "./clusters.ts";

const LABELS = { ok: "ok      ", note: "note    ", warning: "warning ", early: "MISSING ", problem: "PROBLEM " };
/** The worst finding decides the verdict. */
const VERDICTS = [
  ["problem", "has problems"],
  ["early", "ends early, so only `backup restore`, `export` and `--restore-from` accept it without a flag"],
  ["warning", "can be restored, but see the warnings"],
] as const;

export async function verifyBackup(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const beganMs = performance.now();
  const line = new LiveLine(console);
  const kinds = new Set<Finding["kind"]>();
  const onFinding = ({ kind, text }: Finding): void => {
    kinds.add(kind);
    line.clear();
    console.out(`${LABELS[kind]}${text}\n`);
  };
  const onProgress = (index: number): void => line.show(() => `replaying: entry ${index}`);
  try {
    const { archive, selected } = await selectedRecordings(invocation);
    if (selected.length === 0) throw failed(`${flags.string("from")} has no complete base`);
    const parts = await loadParts(flags, console);
    for (const recording of selected) {
      console.out(`cluster ${recording.timeline.name.cluster}, timeline ${recording.id}\n`);
      // A restore of the newest state does not need the end of a timeline that a later one has replaced.
      const isReplaced = selected.some(({ bases }) => bases[0]?.ms > (recording.end?.ms ?? Infinity));
      const report = ({ kind, text }: Finding) =>
        onFinding({ kind: isReplaced && kind === "early" ? "warning" : kind, text });
      await verifyRecording(recording, parts, report, onProgress);
    }
    const refusal = kinds.has("problem") ? undefined : await refusalOfChoice(flags, archive, selected, parts);
    if (refusal !== undefined) {
      onFinding({ kind: "problem", text: `a restore of the newest state would be refused: ${refusal}` });
    }
    line.clear();
    const verdict = VERDICTS.find(([kind]) => kinds.has(kind))?.[1] ?? "is sound";
    const took = formatDuration(Math.round(performance.now() - beganMs));
    console.out(`The backup ${verdict}; reading all of it took ${took}.\n`);
    return kinds.has("problem") || kinds.has("early") ? ExitCode.ERROR : ExitCode.SUCCESS;
  } finally {
    line.clear();
  }
}

/** Intact timelines may still be ambiguous. Returns the reason if a restore could not choose among them. */
async function refusalOfChoice(
  flags: FlagValues,
  archive: Archive,
  selected: readonly Recording[],
  parts: LoadParts,
): Promise<string | undefined> {
  if (selected.length === 1) return undefined;
  const target = { kind: "newest", tolerates: "early" } as const;
  // The choice depends on whether the state has keys. That needs a replay only if no recorded revision proves it.
  const read = async (recordings: readonly Recording[]) => {
    const { revision } = chooseRecording(recordings, target).recording.end!;
    if (revision > FIRST_REVISION) return { state: { revision, close: () => Promise.resolve() } };
    return await stateAt(recordings, target, parts);
  };
  try {
    const request = { selected, isChosen: isChosenBy(flags, target), ends: await backupEnds(archive) };
    await (await chooseState(request, read)).state.close();
    return undefined;
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    return error.message;
  }
}
