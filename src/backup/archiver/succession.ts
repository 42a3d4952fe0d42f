/**
 * Decides whether an archiver may write the archive's next head (heads.ts). The first row that matches decides.
 *
 *   the archive, and this member's cluster                             result
 *   has no timeline                                                    takes it
 *   has a head that names this Raft log                                keeps it
 *   an operator has run `backup adopt`                                 takes it
 *   was made from it, and the owner has stored nothing since           takes it, after the owner's longest silence
 *   has no head, but a timeline of this Raft log that is not replaced  takes it, once a source that ran on is silent
 *
 * Both a restore and `recover` make a cluster from the archive, and either may be a rehearsal beside a running owner.
 *
 * Only the head waits for a silence: the archiver stores its timeline meanwhile. In any other case it writes nothing.
 * So once there is a head, a copy never displaces an original that has run beside it, not even while that original is
 * down later.
 */

import {
  areForked,
  descentOf,
  type FailoverLog,
  type Incarnation,
  isSameIncarnation,
} from "../../cluster/membership/mod.ts";
import type { Head, Owner } from "../heads.ts";
import { isMadeFromEnd, lineOf, logIdOf, ownershipOf } from "../ownership.ts";
import { type TimelineSummary } from "../summary.ts";

/** An archiver that wants to write, and what it knows of its member. */
export interface Claimant {
  readonly history: Incarnation;
  readonly log: FailoverLog;
  readonly revision: number;
  /** The folder of the timeline with which the member's WAL was compared, if its cluster ID has one of format 2. */
  readonly compared: string | undefined;
  /** The result of that comparison. It is "unknown" after a gap, and if the timeline is damaged. */
  readonly match: "same" | "different" | "unknown";
  readonly isAdopting: boolean;
}

export type Succession =
  | { readonly kind: "refused" }
  | Pick<Owner, "replaced" | "kept"> & {
    /** "after_silence" holds only once the `awaited` timelines must have grown if their clusters ran, and have not. */
    readonly kind: "granted" | "after_silence";
    readonly awaited?: readonly TimelineSummary[];
    /** The ID of the Raft log that the claimant continues; undefined if it has a new one. */
    readonly logId: string | undefined;
  };

export function decideSuccession(head: Head, all: readonly TimelineSummary[], claimant: Claimant): Succession {
  const { history, isAdopting } = claimant;
  const line = ownLineOf(all, claimant);
  const logId = line.length > 0 ? logIdOf(line.at(-1)!) : undefined;
  if (all.length === 0) return { kind: "granted", logId, replaced: [], kept: [] };

  const isReplaced = line.at(-1)?.role === "replaced";
  // What the claimant and its copies have stored outside the chain says nothing about its claim.
  const others = all.filter((one) =>
    isReplaced || one.rank >= 0 || !(line.includes(one) || descentOf(one, { history, members: [] }) !== undefined)
  );
  const { owner, rivals, ...before } = ownershipOf(others);
  const isUnchanged = owner !== undefined && rivals.length === 0 && isMadeFromEnd(history, owner);

  if (head.owner === undefined && line.length > 0 && !isReplaced && !isUnchanged) {
    const sources = all.filter((one) => descentOf(line[0], one) !== undefined);
    const ended = foldersOf(sources.filter(({ role }) => role === "replaced"));
    // A source that stored something after this line began may have been retired since, or may still be running.
    const awaited = sources.filter(({ role }) => role !== "replaced");
    const kind = awaited.length === 0 || isAdopting ? "granted" : "after_silence";
    return { kind, awaited, logId, replaced: [...ended, ...foldersOf(line)], kept: ended };
  }

  const earlier = foldersOf([...before.replaced, ...before.awaited, ...owner === undefined ? [] : lineOf(owner, all)]);
  const kept = (head.owner?.kept ?? foldersOf(before.replaced)).filter((folder) => earlier.includes(folder));
  const replaced = [...new Set([...earlier, ...foldersOf(line)])];
  if (head.owner !== undefined && isSameIncarnation(head.owner.history, history) && claimant.match !== "different") {
    // The head's timeline is missing if it was lost, or if its archiver exited before it had stored the manifest.
    const named = all.find(({ name }) => name.folder === head.owner!.timeline);
    if (named === undefined || line.includes(named)) return { kind: "granted", logId, replaced, kept };
  }

  const [source] = history.ancestors;
  const hasReadOwner = owner !== undefined && source?.backupEnd?.timeline === owner.name.folder;
  const takeover = { logId, replaced, kept: hasReadOwner ? kept : earlier };
  if (isAdopting) return { kind: "granted", ...takeover };

  const isDue = isUnchanged && !isReplaced;
  return isDue ? { kind: "after_silence", awaited: [owner], ...takeover } : { kind: "refused" };
}

/** Returns the timelines of the claimant's own Raft log. If the WAL proves nothing, the failover logs are compared. */
function ownLineOf(all: readonly TimelineSummary[], claimant: Claimant): TimelineSummary[] {
  const { history, log, revision, compared, match } = claimant;
  const last = all.find(({ name }) => name.folder === compared) ??
    all.findLast(({ name }) => name.cluster === history.clusterId);
  if (last === undefined || match === "different") return [];
  const isOwn = match === "same" ||
    (isSameIncarnation(last.history, history) && !areForked(last.log, log) && last.revision <= revision);
  return isOwn ? lineOf(last, all) : [];
}

function foldersOf(timelines: readonly TimelineSummary[]): string[] {
  return [...new Set(timelines.map(({ name }) => name.folder))];
}
