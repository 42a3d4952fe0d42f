/** `backup verify` replays the WAL from each base backup to the next, and compares the two states. */

import {
  BackupError,
  chooseRecording,
  type Finding,
  type Recording,
  verifyKeys,
  verifyRecording,
} from "../../backup/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { timeText } from "../../base/text/time_text.ts";
import { badArguments, ExitCode, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { loadParts, selectedRecordings } from "./clusters.ts";

const LABELS = { ok: "ok      ", note: "note    ", warning: "warning ", early: "MISSING ", problem: "PROBLEM " };
/** The worst finding decides the verdict. */
const VERDICTS = [
  ["problem", "has problems"],
  ["early", "ends early, so a restore needs --to-last-readable"],
  ["warning", "can be restored, but see the warnings"],
] as const;

export async function verifyBackup(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const ageMaxMs = flags.duration("max-age");
  if (ageMaxMs < 0) throw badArguments("--max-age must not be negative");
  // The age is taken at the start, when the backup is listed, since the replay may take long.
  const nowMs = Date.now();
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
    const refusal = kinds.has("problem") ? undefined : refusalOfChoice(selected);
    if (refusal !== undefined) {
      onFinding({ kind: "problem", text: `a restore of the newest state would be refused: ${refusal}` });
    }
    const staleness = ageMaxMs === 0 ? undefined : stalenessOf(selected, nowMs, ageMaxMs);
    if (staleness !== undefined) onFinding({ kind: "problem", text: staleness });
    const usages = await verifyKeys(archive);
    line.clear();
    if (usages.length > 0) console.out("keys\n");
    usages.forEach(onFinding);
    const verdict = VERDICTS.find(([kind]) => kinds.has(kind))?.[1] ?? "is sound";
    const took = formatDuration(Math.round(performance.now() - beganMs));
    console.out(`The backup ${verdict}; reading all of it took ${took}.\n`);
    return kinds.has("problem") || kinds.has("early") ? ExitCode.ERROR : ExitCode.SUCCESS;
  } finally {
    line.clear();
  }
}

/** Returns a finding if the backup ends too far from now. Only each cluster's last timeline counts, whatever the dates. */
function stalenessOf(selected: readonly Recording[], nowMs: number, ageMaxMs: number): string | undefined {
  const ends = new Map(selected.flatMap(({ timeline, end }) => end ? [[timeline.name.cluster, end.ms] as const] : []));
  const endMs = Math.max(...ends.values());
  if (ends.size === 0 || Math.abs(nowMs - endMs) <= ageMaxMs) return undefined;
  if (endMs > nowMs) {
    return `the backup ends at ${timeText(endMs)}, more than ${
      formatDuration(ageMaxMs)
    } in the future, so its age is ` +
      "unknown. Check the clocks of its archiver and of this machine. To accept that, use --max-age 0.";
  }
  return `the backup ends at ${timeText(endMs)}, more than ${formatDuration(ageMaxMs)} ago, so a restore would lose ` +
    "all later writes. Check its archiver. To accept an old backup, use --max-age 0.";
}

/** Intact timelines may still be ambiguous. Returns the reason if a restore could not choose among them. */
function refusalOfChoice(selected: readonly Recording[]): string | undefined {
  try {
    chooseRecording(selected, { kind: "newest" });
    return undefined;
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    return error.message;
  }
}
