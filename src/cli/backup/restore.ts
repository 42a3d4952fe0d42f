/** `backup restore` writes the state at a point in time to a data directory or a snapshot file. */

import { randomUUID } from "node:crypto";
import {
  BackupError,
  caveatOf,
  incarnationOf,
  parseMoment,
  type Replayed,
  stateAt,
  type Target,
} from "../../backup/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { timeText } from "../../base/text/time_text.ts";
import { CommandError, ExitCode, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { writeStateDirectory, writeStateFile } from "../utl/mod.ts";
import { asCommandError, backupEnds, chooseState, isChosenBy, loadParts, selectedRecordings } from "./clusters.ts";
import { recordRestoredFrom } from "./lineage.ts";

export async function restoreBackup(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const target = readTarget(flags);
  const output = flags.string("output");
  if (output.endsWith("/")) {
    throw new CommandError(ExitCode.BAD_ARGUMENTS, `--output takes the name of a file, such as ${output}state.db`);
  }
  const isDry = flags.boolean("dry-run");
  if (!isDry) refuseSeveralMembers(flags);
  // A random token gives a new cluster ID. With the old ID, surviving members could connect to the new cluster.
  if (!flags.isSet("initial-cluster-token")) flags.set(flags.find("initial-cluster-token")!, randomUUID());
  const beganMs = performance.now();
  const line = new LiveLine(console);
  let found: Replayed | undefined;
  try {
    const { archive, selected } = await selectedRecordings(invocation);
    const ends = await backupEnds(archive), request = { selected, isChosen: isChosenBy(flags, target), ends };
    const parts = await loadParts(flags, console);
    const readState = async (progress: FileProgress) => {
      const onProgress = (index: number): void => {
        progress.check();
        line.show(() => `restoring: entry ${index}`);
      };
      found = await chooseState(
        request,
        (recordings) => stateAt(recordings, target, { ...parts, progress }, onProgress),
      );
      line.clear();
      return found.state.buckets();
    };
    // The new cluster must not reuse a revision that clients have seen in the old cluster.
    const bump = () => {
      const { revision } = found!.state;
      const more = flags.integer("bump-revision");
      return more === 0n ? 0n : BigInt(Math.max(ends.revision, revision) - revision) + more;
    };
    const parent = () => {
      const { recording: { timeline, end }, base } = found!;
      return {
        history: incarnationOf(timeline, base),
        ranges: end!.ranges,
        backupEndMs: ends.endMsOf(timeline.name.cluster),
      };
    };
    let place = output;
    if (isDry) await readState(new FileProgress(console));
    else if (output === "") place = await writeStateDirectory(readState, { flags, console, bump, parent });
    else await writeStateFile(output, readState, { console, bump });

    const { state, ms, recording } = found!;
    if (!isDry && output === "") await recordRestoredFrom(place, recording.timeline.name.cluster);
    const text = `revision ${state.revision} of ${timeText(ms)}`;
    const took = formatDuration(Math.round(performance.now() - beganMs));
    console.out(isDry ? `It would be ${text}\n` : `Restored ${text} to ${place} in ${took}\n`);
    console.out(detailsOf(found!));
    if (target.kind === "newest" && selected.length > 1) {
      const hasLater = selected.some(({ end }) => end !== undefined && end.ms > recording.end!.ms);
      console.out(
        `The backup also has ${hasLater ? "other" : "earlier"} timelines: \`keelson backup list\` shows them.\n`,
      );
    }
    const caveat = caveatOf(found!);
    if (caveat !== undefined) console.error(`Warning: ${caveat}\n`);
    if (!isDry && bump() > 0n) {
      console.out(`The cluster continues at revision ${BigInt(state.revision) + bump()}.\n`);
    }
    return ExitCode.SUCCESS;
  } catch (error) {
    throw asCommandError(error);
  } finally {
    line.clear();
    await found?.state.close();
  }
}

function detailsOf({ recording, base, entryCount }: Replayed): string {
  return `(cluster ${recording.timeline.name.cluster}, timeline ${recording.id}: the base of revision ${base.revision}, ` +
    `${timeText(base.ms)}, and ${entryCount} entries of the WAL)\n`;
}

function readTarget(flags: FlagValues): Target {
  const revision = flags.integer("to-revision");
  if (revision === 0n && flags.isSet("to-revision")) {
    throw new CommandError(
      ExitCode.BAD_ARGUMENTS,
      "--to-revision: 0 is not a revision; omit the flag for the newest state",
    );
  }
  if (revision > 0n && flags.isSet("to-time")) {
    throw new CommandError(ExitCode.BAD_ARGUMENTS, "--to-revision and --to-time are mutually exclusive");
  }
  if (revision > 0n) return { kind: "revision", revision: Number(revision) };
  // Only an absent --to-time selects the newest state. An empty value is probably an unset shell variable.
  if (!flags.isSet("to-time")) return { kind: "newest" };
  try {
    return { kind: "time", ms: parseMoment(flags.string("to-time"), Date.now()) };
  } catch (error) {
    throw error instanceof BackupError
      ? new CommandError(ExitCode.BAD_ARGUMENTS, `--to-time: ${error.message}`)
      : error;
  }
}

/**
 * Refuses to restore one of several members directly. Each could get a different state, and they would stay diverged.
 */
function refuseSeveralMembers(flags: FlagValues): void {
  const members = flags.string("initial-cluster").split(",");
  if (flags.string("output") !== "" || members.length === 1) return;
  throw new CommandError(
    ExitCode.BAD_ARGUMENTS,
    "the members of a cluster must start from the same state\n" +
      "Restore it to a file once (--output state.db), and restore each member from that file:\n" +
      "  keelson snapshot restore state.db --name m1 --initial-cluster-token NEW_TOKEN --initial-cluster ...",
  );
}
