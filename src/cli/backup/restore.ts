/** `backup restore` writes the state at a point in time to a data directory or a snapshot file. */

import {
  caveatsOf,
  chooseRecording,
  endingAt,
  incarnationOf,
  laterRevocations,
  type Replayed,
  stateAt,
} from "../../backup/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { timeText } from "../../base/text/time_text.ts";
import { isRevocation, REVOCATIONS_ROLE } from "../../member/mod.ts";
import { badArguments, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { readTarget } from "../moment.ts";
import { bumpAbove, stateWriters } from "../utl/mod.ts";
import { backupEnds, loadParts, recordingsIn, selectedRecordings } from "./clusters.ts";

export async function restoreBackup(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const target = readTarget(flags);
  const output = flags.string("output");
  if (output.endsWith("/")) throw badArguments(`--output takes the name of a file, such as ${output}state.db`);
  const isDry = flags.boolean("dry-run");
  if (!isDry) refuseSeveralMembers(flags);
  const beganMs = performance.now();
  const line = new LiveLine(console);
  let found: Replayed | undefined;
  try {
    const { archive, all, selected } = await selectedRecordings(invocation);
    const ends = await backupEnds(archive);
    const parts = await loadParts(flags, console);
    let kept = { count: 0, caveats: [] as readonly string[], endMs: 0 };
    const readState = async (progress: FileProgress) => {
      const onProgress = (index: number): void => {
        progress.check();
        line.show(() => `restoring: entry ${index}`);
      };
      const { recording } = chooseRecording(selected, target);
      const whole = flags.string("cluster") === "" ? all : await recordingsIn(archive);
      const { permissions, caveats, endMs } = await laterRevocations(whole, recording, target, { ...parts, progress });
      found = await stateAt(selected, target, { ...parts, progress }, onProgress);
      kept = {
        count: found.state.grantMissing(REVOCATIONS_ROLE, permissions).filter(isRevocation).length,
        caveats,
        endMs,
      };
      line.clear();
      return found.state.buckets();
    };
    // The new cluster must not reuse a revision that clients have seen in the old cluster, or after an earlier restore.
    const nowMs = Date.now();
    const bump = () => {
      const { state: { revision, index }, recording } = found!;
      // Each entry that cannot be read may have created a revision.
      const ending = endingAt(recording, Math.max(index, recording.end!.index));
      const unknownCount = ends.unknownCount + (ending.kind === "whole" ? 0 : ending.missingCount);
      const newest = Math.max(ends.revision, revision);
      const more = bumpAbove(newest, flags, nowMs);
      return more === 0n ? 0n : BigInt(newest - revision + unknownCount) + more;
    };
    const parent = () => {
      const { recording } = found!;
      return { history: incarnationOf(recording), ranges: recording.end!.ranges, backupEnd: ends.owned };
    };
    const { writeStateDirectory, writeStateFile } = await stateWriters();
    let place = output;
    if (isDry) await readState(new FileProgress(console));
    else if (output === "") place = await writeStateDirectory(readState, { flags, console, bump, parent });
    else await writeStateFile(output, readState, { console, bump, parent });

    const { state, ms, recording } = found!;
    const text = `revision ${state.revision} of ${timeText(ms)}`;
    const took = formatDuration(Math.round(performance.now() - beganMs));
    const caveats = [...caveatsOf(found!), ...kept.caveats];
    if (flags.boolean("for-parent")) {
      const result = `Restored ${text} in ${took}`;
      console.out(`${JSON.stringify({ result, caveats, isAuthEnabled: state.isAuthEnabled })}\n`);
      return;
    }
    console.out(isDry ? `It would be ${text}\n` : `Restored ${text} to ${place} in ${took}\n`);
    console.out(detailsOf(found!));
    if (kept.count > 0) console.out(`Later revocations of certificates stay in force: ${kept.count}.\n`);
    if (target.kind !== "newest") {
      console.out(`The backup ends at ${timeText(kept.endMs)}. Repeat any \`keelson cert revoke\` that ran later.\n`);
    }
    if (target.kind === "newest" && selected.length > 1) {
      const hasLater = selected.some(({ end }) => end !== undefined && end.ms > recording.end!.ms);
      console.out(
        `The backup also has ${hasLater ? "other" : "earlier"} timelines: \`keelson backup list\` shows them.\n`,
      );
    }
    for (const caveat of caveats) console.error(`Warning: ${caveat}\n`);
    if (target.kind === "revision" && state.revision >= recording.end!.revision && state.index < recording.end!.index) {
      console.error(
        "Warning: --to-revision stops at the change of a key. Later changes of users, roles and leases are left out; " +
          "--to-last-readable includes them.\n",
      );
    }
    if (!isDry && bump() > 0n) {
      console.out(`The cluster continues at revision ${BigInt(state.revision) + bump()}.\n`);
    }
  } finally {
    line.clear();
    await found?.state.close();
  }
}

function detailsOf({ recording, base, entryCount }: Replayed): string {
  return `(cluster ${recording.timeline.name.cluster}, timeline ${recording.id}: the base of revision ${base.revision}, ` +
    `${timeText(base.ms)}, and ${entryCount} entries of the WAL)\n`;
}

/**
 * Refuses to restore one of several members directly. Each could get a different state, and they would stay diverged.
 */
function refuseSeveralMembers(flags: FlagValues): void {
  const members = flags.string("initial-cluster").split(",");
  if (flags.string("output") !== "" || members.length === 1) return;
  throw badArguments(
    "the members of a cluster must start from the same state\n" +
      "Restore it to a file once (--output state.db), and restore each member from that file:\n" +
      "  keelson snapshot restore state.db --name m1 --initial-cluster ... --continue-at REVISION",
  );
}
