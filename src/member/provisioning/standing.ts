/**
 * Decides whether the cluster is to follow a member's copy of the users file. Nothing in a file says which version is
 * newer, and an edit may restore an earlier one. So a copy applies only if it is an edit of the current version, or if
 * no member has another.
 */

import type { Version } from "./users_record.ts";

/** What a member has last had. It is stored on the member's disk, because a replicated write would end all JWTs. */
export interface Copy {
  /** This is "" if the member has never had a file. */
  readonly digest: string;
  /** The ID of the version that was current when the member got this copy, or "" if that is not known. */
  readonly base: string;
  /** The member may have stopped before it made this copy the current version, and must then continue. */
  readonly isFollowed: boolean;
  /** This is "" if the member has last run without a file. */
  readonly path: string;
}

/** A copy is "undecided" while that depends on a member that has not said what it has. */
export type Standing = "followed" | "differing" | "undecided";

export interface Verdict {
  readonly standing: Standing;
  /**
   * The copy is followed, but is an earlier version that did not arrive as an edit of the current one. It may be outdated
   * or meant, so it revokes what it lacks, and gives nothing back.
   */
  readonly isEarlier: boolean;
}

/** Resolves to the digest of each other member that may have a file, or to undefined for one that does not say. */
export type AskPeers = () => Promise<(string | undefined)[]>;

export async function verdictOf(
  digest: string,
  last: Copy | undefined,
  versions: readonly Version[],
  askPeers: AskPeers,
): Promise<Verdict> {
  const current = versions.at(-1);
  const isContinued = last?.isFollowed && last.base === current?.id;
  if (current === undefined || current.digest === digest || current.digest === last?.digest || isContinued) {
    return { standing: "followed", isEarlier: false };
  }
  const others = await askPeers();
  if (others.some((other) => other !== undefined && other !== digest)) {
    return { standing: "differing", isEarlier: false };
  }
  const isEarlier = versions.some((version) => version.digest === digest);
  // A member that is down must not keep a new edit from revoking. An earlier version may only have arrived late.
  const isNewEdit = !isEarlier && Boolean(last?.digest) && last?.digest !== digest;
  if (others.includes(undefined) && !isNewEdit) return { standing: "undecided", isEarlier: false };
  return { standing: "followed", isEarlier };
}
