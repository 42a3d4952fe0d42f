/** Finds the revision at a given time from all members' records, since a stalled member records its revisions late. */
import { create } from "@bufbuild/protobuf";
import { type RevisionAtResponse, RevisionAtResponseSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import type { RevisionsAround } from "./revision_times.ts";

/** The records of a member whose clock differs by more than this are not used: they could select a later state. */
const CLOCK_SKEW_MS_MAX = 2000;

export function recordsOf({ before, after, isExact }: RevisionsAround, nowMs: number): RevisionAtResponse {
  return create(RevisionAtResponseSchema, {
    revision: BigInt(before?.revision ?? 0),
    timeMs: BigInt(before?.ms ?? 0),
    nextRevision: BigInt(after?.revision ?? 0),
    nextTimeMs: BigInt(after?.ms ?? 0),
    isExact,
    nowMs: BigInt(Math.round(nowMs)),
  });
}

/** Returns the record with the highest revision. `others` has undefined for each peer that did not respond. */
export function bestRecords(
  own: RevisionAtResponse,
  others: readonly (RevisionAtResponse | undefined)[],
): RevisionAtResponse {
  const heard = others.filter((one) =>
    one !== undefined && Math.abs(Number(one.nowMs - own.nowMs)) <= CLOCK_SKEW_MS_MAX
  );
  // Among records with the same revision, prefer the one that saw the next change first: it is the most precise.
  const nextMs = ({ nextTimeMs }: RevisionAtResponse): number => Number(nextTimeMs) || Number.MAX_SAFE_INTEGER;
  const [best] = [own, ...heard as RevisionAtResponse[]].sort((a, b) =>
    Number(b.revision - a.revision) || nextMs(a) - nextMs(b)
  );
  return { ...best, nowMs: own.nowMs, unheardMembers: others.length - heard.length };
}
