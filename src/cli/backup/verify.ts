/** `backup verify` replays the WAL from each base backup to the next, and compares the two states. */

import { BackupError, type Finding, verifyRecording } from "../../backup/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { CommandError, ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { asCommandError, backupEnds, loadParts, selectedRecordings, selectedState } from "./clusters.ts";

const LABELS = { ok: "ok      ", note: "note    ", warning: "warning ", problem: "PROBLEM " };
const INCOMPLETE = "ends early, which `backup restore` accepts";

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
    if (selected.length === 0) throw new CommandError(ExitCode.ERROR, `${flags.string("from")} has no complete base`);
    const parts = await loadParts(flags, console);
    for (const recording of selected) {
      console.out(`cluster ${recording.timeline.name.cluster}, timeline ${recording.id}\n`);
      await verifyRecording(recording, parts, onFinding, onProgress);
    }
    // Intact timelines may still be ambiguous, so try the choice that a restore makes among them.
    if (selected.length > 1 && !kinds.has("problem")) {
      const target = { kind: "newest", tolerates: "early" } as const, ends = await backupEnds(archive);
      await selectedState(flags, { selected, ends, target, parts }, onProgress).then(
        ({ state }) => state.close(),
        (error) => {
          if (!(error instanceof BackupError)) throw error;
          onFinding({ kind: "problem", text: `a restore of the newest state would be refused: ${error.message}` });
        },
      );
    }
    line.clear();
    const verdict = kinds.has("problem") ? "has problems" : kinds.has("warning") ? INCOMPLETE : "is sound";
    const took = formatDuration(Math.round(performance.now() - beganMs));
    console.out(`The backup ${verdict}; reading all of it took ${took}.\n`);
    return kinds.has("problem") ? ExitCode.ERROR : ExitCode.SUCCESS;
  } catch (error) {
    throw asCommandError(error);
  } finally {
    line.clear();
  }
}
