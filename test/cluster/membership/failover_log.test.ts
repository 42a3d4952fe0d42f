import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import {
  areForked,
  asSeenInTerm,
  endRangesAt,
  extendRanges,
  type FailoverLog,
  Floor,
  isFailoverLog,
  lacksCommitted,
  sharedIndex,
} from "../../../src/cluster/membership/mod.ts";

/** A removal without a request ID, as `--force-new-cluster` writes it. */
const FORCED = { type: 1, data: Uint8Array.of(0x10, 1, 0x18, 7) };

/** "2 2a 2b | 3": each entry is its term and its data; "!" is a forced change. Those after the bar are not committed. */
function logOf(text: string): FailoverLog {
  const words = `1 ${text}`.split(" ");
  const entries = words.filter((word) => word !== "|").map((word, i) => ({
    term: parseInt(word),
    index: i + 1,
    ...word.endsWith("!") ? FORCED : { type: 0, data: utf8(word.replace(/^\d+/, "")) },
  }));
  // The ranges are derived in two portions, as in a member.
  const ranges = extendRanges(extendRanges([], entries.slice(0, 2)), entries.slice(2));
  return { ranges, commit: words.includes("|") ? words.indexOf("|") : entries.length };
}

test.each<[string, string, string, "forked" | "behind" | "level", number]>([
  ["one log is a prefix of the other", "2 2a", "2 2a 2b 3 3c", "behind", 3],
  ["the logs are equal", "2 2a 3 3b", "2 2a 3 3b", "level", 5],
  ["a new leader has written nothing yet", "2 2a 3", "2 2a 3 3b", "behind", 3],
  ["a reverted quorum has elected a leader", "2 2a 3", "2 2a 2b", "forked", 3],
  ["it has since written more than it lost", "2 2a 3 3x 3y 3z", "2 2a 2b", "forked", 3],
  ["it has repeated a term at the same index", "2 2a 3 3x", "2 2a 3 3b", "forked", 3],
  ["it has repeated a term at another index", "2 2a 3 3x", "2 2a 2b 3 3c", "forked", 3],
  ["a repeated term is not known to be committed", "2 2a | 3 3x", "2 2a 3 3b", "forked", 3],
  ["a deposed leader has uncommitted entries", "2 2a | 2b 2c 2d", "2 2a 3 3x", "behind", 3],
  ["a leader was deposed before it committed", "2 2a | 4 4b", "2 2a 3 3x 5", "behind", 3],
  ["the commit index lags", "2 2a | 2b", "2 2a 2b", "level", 4],
  ["a new cluster was forced within a term", "2 2a 2! 3", "2 2a 2b", "forked", 3],
  ["a member replays a forced log", "2 2a", "2 2a 2! 3 3b", "behind", 3],
])("two logs are compared if %s", (_, own, other, relation, shared) => {
  const [a, b] = [logOf(own), logOf(other)];
  expect(areForked(a, b) ? "forked" : lacksCommitted(a, b) ? "behind" : "level").toBe(relation);
  expect(areForked(b, a)).toBe(areForked(a, b));
  expect([sharedIndex(a.ranges, b.ranges), sharedIndex(b.ranges, a.ranges)]).toEqual([shared, shared]);
});

test("uncommitted entries prove a fork only if their leader should have held what this member has committed", () => {
  const own = logOf("2 2a 2b");
  const other = logOf("2 2a | 3");
  expect([2, 3].map((term) => areForked(own, asSeenInTerm(other, term)))).toEqual([true, true]);
  // Figure 8 of the Raft paper: the leader of term 4 has committed 2b.
  expect(areForked(own, asSeenInTerm(other, 4))).toBe(false);
  expect(areForked(logOf("2 2a | 2b"), asSeenInTerm(other, 3))).toBe(false);
});

test("a term whose beginning was not seen proves neither equality nor a fork", () => {
  const entry = { term: 2, index: 5, type: 0, data: utf8("c") };
  for (const known of [[], logOf("2").ranges]) {
    const upgraded = { ranges: extendRanges(endRangesAt(known, { term: 2, index: 4 }), [entry]), commit: 5 };
    expect(areForked(upgraded, logOf("2 2a 2b 2c"))).toBe(false);
    expect(sharedIndex(upgraded.ranges, logOf("2 2a 2b 2c").ranges)).toBe(0);
    expect(areForked(upgraded, logOf("2 2a 3"))).toBe(true);
  }
});

test("a known term is extended over entries that were not seen, and cut back to a restored position", () => {
  expect(endRangesAt(logOf("2 2a").ranges, { term: 2, index: 5 })).toEqual(logOf("2 2a 2b 2c").ranges);
  expect(endRangesAt(logOf("2 2a 2b 3 3c").ranges, { term: 2, index: 3 })).toEqual(logOf("2 2a").ranges);
});

test("the oldest terms are forgotten, and a log that ends before the rest is still only behind", () => {
  const long = logOf(Array.from({ length: 1000 }, (_, i) => `${i + 2} ${i + 2}a`).join(" "));
  expect(long.ranges.length).toBeLessThan(300);
  expect(isFailoverLog(JSON.parse(JSON.stringify(long)))).toBe(true);
  expect(lacksCommitted(logOf("2 2a"), long)).toBe(true);
});

test.each([null, {}, { commit: 1 }, { commit: 1, ranges: [null] }, { commit: 1, ranges: [{ term: 1, first: "1" }] }])(
  "%j is no failover log",
  (value) => expect(isFailoverLog(value)).toBe(false),
);

test("the floor permits only candidates that may have what a witness has committed", () => {
  const floor = new Floor();
  const own = logOf("2 2a");
  floor.raise({ name: "c", revision: 3, log: logOf("2 2a 3 3b | 3c") });
  floor.raise({ name: "c", revision: 2, log: own });
  const ends = [[2, 3], [2, 9], [4, 4], [3, 5], [4, 6]];
  expect(ends.map(([term, index]) => floor.permits(own, { term, index }))).toEqual([false, false, false, true, true]);
  // Once the fork has happened, the floor can no longer prevent it.
  expect(floor.permits(logOf("2 2a 4"), { term: 4, index: 4 })).toBe(true);
});
