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
  /** This copy has replaced another on this member. */
  readonly isEdit: boolean;
  /** The member may have stopped before it made this copy the current version, and must then continue. */
  readonly isFollowed: boolean;
  /** This is "" if the member has last run without a file. */
  readonly path: string;
}

/**
 * Only a copy that is "followed" applies, and it applies whole. The others change nothing:
 *
 *   differing   Another member has another copy, as while an edit spreads.
 *   disputed    This is a new edit, but of another version than the current one, and another member has another copy.
 *   earlier     All members have this earlier version, but none saw it arrive, and it would give access back.
 *   undecided   A member that has not said what it has decides this.
 */
export type Standing = "followed" | "differing" | "disputed" | "earlier" | "undecided";

export interface Candidate {
  readonly digest: string;
  /** Whether the copy declares any access that the cluster's record lacks. */
  readonly addsAccess: boolean;
  readonly last: Copy | undefined;
  /** No file has applied since a restore, so no member that is silent can have the current one. */
  readonly isRestored: boolean;
}

/** Resolves to the digest of each other member that may have a file, or to undefined for one that does not say. */
export type AskPeers = () => Promise<(string | undefined)[]>;

export async function standingOf(
  { digest, addsAccess, last, isRestored }: Candidate,
  versions: readonly Version[],
  askPeers: AskPeers,
): Promise<Standing> {
  const current = versions.at(-1);
  if (current === undefined || current.digest === digest || current.digest === last?.digest) return "followed";
  const isOfCurrent = last?.base === current.id;
  if (last?.isFollowed && isOfCurrent) return "followed";
  const isListed = versions.some((version) => version.digest === digest);
  const hasJustChanged = isEditOf(last, digest);
  const isEdit = hasJustChanged || (last?.isEdit === true && isOfCurrent);
  const others = await askPeers();
  if (others.some((other) => other !== undefined && other !== digest)) {
    return isEdit && !isListed ? "disputed" : "differing";
  }
  // A member that is down must not keep a new edit from revoking. An earlier version may only have arrived late.
  if (others.includes(undefined) && !isRestored) return hasJustChanged && !isListed ? "followed" : "undecided";
  return isListed && addsAccess && !isEdit ? "earlier" : "followed";
}

/** Whether a copy with this digest replaces another one. */
export function isEditOf(last: Copy | undefined, digest: string): boolean {
  return last !== undefined && last.digest !== "" && last.digest !== digest;
}
