/** A state from a backup or a snapshot. Its large values stay on the disk until a page needs them. */

import { caveatsOf, stateAt, type Target } from "../../backup/mod.ts";
import { successor } from "../../base/bytes.ts";
import { timeText } from "../../base/text/time_text.ts";
import { abortError, prefixRange } from "../../client/mod.ts";
import { type KeyValue, RangeResponse } from "../../client/messages/mod.ts";
import { descentOf, type IncarnationId } from "../../cluster/membership/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import type { OfflineState } from "../../member/mod.ts";
import type { Source } from "../../client/rollback/mod.ts";
import { badArguments, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import { archives } from "../backup/mod.ts";
import { snapshotLoader } from "../utl/mod.ts";
import { earlierExport } from "./export_file.ts";
import { identityOf } from "./identity.ts";

/** Keys that are copied out of the state at once. */
const PAGE_KEYS = 128;

/** A prefix's keys in a past state. */
export interface Origin {
  readonly source: Source<KeyValue>;
  readonly revision: number;
  /** Describes the state for the user, as in "revision 7 of backup.db". */
  readonly description: string;
  /** The flags that select the same state at any later time. */
  readonly words: readonly string[];
  readonly caveat?: string | undefined;
  /** The identity that a backup or a data directory records. */
  readonly identity?: IncarnationId | undefined;
  /** The identities of the clusters that a backup shows to be restored from the state's cluster. */
  readonly descendants?: readonly IncarnationId[];
  /** The IDs of all timelines in a backup. */
  readonly timelineIds?: readonly string[];
  /** The IDs of a snapshot's members, which are all that a saved snapshot records of its cluster. */
  readonly memberIds?: readonly bigint[];
  /** Releases the files that were opened to read the keys from a backup or a snapshot. */
  readonly close?: () => Promise<void>;
}

export async function backupOrigin(invocation: Invocation, prefix: Uint8Array, target: Target): Promise<Origin> {
  const { flags, console } = invocation;
  const { backupEnds, loadParts, selectedRecordings } = await archives();
  const line = new LiveLine(console);
  try {
    const { archive, selected } = await selectedRecordings(invocation);
    const parts = await loadParts(flags, console);
    const onProgress = (index: number) => line.show(() => `reading the backup: entry ${index}`);
    const ends = await backupEnds(archive);
    const found = await stateAt(selected, target, parts, onProgress);
    const { state, recording, ms } = found;
    const { cluster } = recording.timeline.name;
    const timeline = ends.timelines.find(({ name }) => name.folder === recording.name.folder)!;
    const descendants = ends.timelines.filter((other) => descentOf(other, timeline) !== undefined);
    const given = ["from", "backup-key-file", "work-dir"].filter((name) => flags.isSet(name));
    return {
      source: stateSource(state, prefix, state.revision),
      revision: state.revision,
      description: `revision ${state.revision} of ${timeText(ms)} in ${flags.string("from")} ` +
        `(cluster ${cluster})`,
      words: [
        ...given.flatMap((name) => [`--${name}`, flags.string(name)]),
        ...["--cluster", cluster, "--timeline", recording.id, "--to-revision", `${state.revision}`],
      ],
      caveat: caveatsOf(found).join("; ") || undefined,
      identity: identityOf(timeline.history),
      descendants: descendants.map(({ history }) => identityOf(history)),
      timelineIds: ends.timelines.map(({ name }) => name.id),
      close: () => state.close(),
    };
  } finally {
    line.clear();
  }
}

export async function snapshotOrigin(
  { flags, console }: Invocation,
  prefix: Uint8Array,
  target: Target,
): Promise<Origin> {
  const path = flags.string("from");
  if (target.kind === "time") {
    throw badArguments("a snapshot records no times\nOmit --to-time for its newest state, or use --to-revision.");
  }
  const acceptsLoss = flags.boolean("to-last-readable");
  const { loadSnapshot } = await snapshotLoader();
  const { state, history, close } = await loadSnapshot(path, console, { acceptsLoss }).catch(async (error) => {
    if (!await earlierExport(systemDisk, path).catch(() => false)) throw error;
    throw badArguments(`${path} is an export file, not a snapshot\nUse \`keelson import FILE --prune\`.`);
  });
  const revision = target.kind === "revision" ? target.revision : state.revision;
  if (revision < state.compactRevision || revision > state.revision) {
    const held = `revisions ${Math.max(1, state.compactRevision)} to ${state.revision}`;
    await close();
    throw failed(`${path} does not hold revision ${revision}: it has ${held}`);
  }
  return {
    source: stateSource(state, prefix, revision),
    revision,
    description: `revision ${revision} of ${path}`,
    words: ["--from", path, "--to-revision", `${revision}`],
    identity: history && identityOf(history),
    memberIds: state.members.map(({ id }) => id),
    close,
  };
}

function stateSource(state: OfflineState, prefix: Uint8Array, revision: number): Source<KeyValue> {
  const { key: first, range_end } = prefixRange(prefix);
  return async function* (signal) {
    for (let key = first;;) {
      if (signal?.aborted) throw abortError(signal);
      const { kvs } = RangeResponse.decode(state.range(key, range_end, revision, PAGE_KEYS));
      yield kvs;
      if (kvs.length < PAGE_KEYS) return;
      key = successor(kvs.at(-1)!.key);
    }
  };
}
