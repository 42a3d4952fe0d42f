/** Text forms, as etcd's raft prints them in logs, status and test scripts. */

import type { VoteResult } from "../../../../src/cluster/raft/quorum/mod.ts";

/** Voters in ascending order as "(1 2 a)". */
export function majorityText(ids: readonly bigint[]): string {
  return `(${ids.map((id) => id.toString(16)).join(" ")})`;
}

/** "(1 2 3)&&(1 2)", or the incoming half alone where there is no outgoing one. */
export function jointText(incoming: readonly bigint[], outgoing: readonly bigint[]): string {
  return outgoing.length > 0 ? `${majorityText(incoming)}&&${majorityText(outgoing)}` : majorityText(incoming);
}

export function indexText(index: number): string {
  return index === Infinity ? "∞" : String(index);
}

/**
 * Prints a line per voter with a bar and its index. The bar is longer the more voters have a lower index. `ids` are
 * ascending. An undefined index means that the voter has not responded.
 */
export function acknowledgementsText(ids: readonly bigint[], indexes: readonly (number | undefined)[]): string {
  const count = ids.length;
  if (count === 0) return "<empty majority quorum>";
  let text = `${" ".repeat(count)}    idx\n`;
  for (let i = 0; i < count; i++) {
    const index = indexes[i];
    const behind = indexes.filter((other) => (other ?? 0) < (index ?? 0)).length;
    const bar = index === undefined ? `?${" ".repeat(count)}` : `${"x".repeat(behind)}>${" ".repeat(count - behind)}`;
    text += `${bar} ${String(index ?? 0).padStart(5)}    (id=${ids[i].toString(16)})\n`;
  }
  return text;
}

const VOTE_RESULT_TEXTS = ["", "VotePending", "VoteLost", "VoteWon"] as const;

export function voteResultText(result: VoteResult): string {
  return VOTE_RESULT_TEXTS[result];
}
