/** `backup verify` replays the WAL from each base backup to the next, and compares the two states. */

import { type Finding, verifyRecording } from "../../backup/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { CommandError, ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { asCommandError, loadParts, selectedRecordings } from "./clusters.ts";

const LABELS = { ok: "ok      ", note: "note    ", problem: "PROBLEM " };

export async function verifyBackup(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const beganMs = performance.now();
  const line = new LiveLine(console);
  const onFinding = ({ kind, text }: Finding): void => {
    line.clear();
    console.out(`${LABELS[kind]}${text}\n`);
  };
  const onProgress = (index: number): void => line.show(() => `replaying: entry ${index}`);
  try {
    const { selected } = await selectedRecordings(invocation);
    if (selected.length === 0) throw new CommandError(ExitCode.ERROR, `${flags.string("from")} has no complete base`);
    const parts = await loadParts(flags, console);
    let isSound = true;
    for (const recording of selected) {
      console.out(`cluster ${recording.timeline.name.cluster}, timeline ${recording.id}\n`);
      if (!await verifyRecording(recording, parts, onFinding, onProgress)) isSound = false;
    }
    const took = formatDuration(Math.round(performance.now() - beganMs));
    console.out(`${isSound ? "The backup is sound" : "The backup has problems"}; reading all of it took ${took}.\n`);
    return isSound ? ExitCode.SUCCESS : ExitCode.ERROR;
  } catch (error) {
    throw asCommandError(error);
  } finally {
    line.clear();
  }
}
