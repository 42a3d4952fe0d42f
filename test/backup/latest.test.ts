import { expect, test } from "bun:test";
import { type ArchivedHistory, latestHistory } from "../../src/backup/mod.ts";
import { ancestorsAfter } from "../../src/cluster/membership/mod.ts";

/** Only what the choice looks at. */
function timeline(cluster: string, endMs: number | undefined, parent?: string): ArchivedHistory {
  const fork = { memberIds: [], term: 2, index: 9, revision: 5, ms: 1 };
  const ancestors = parent === undefined ? [] : ancestorsAfter({ clusterId: parent, marks: {}, ancestors: [] }, fork);
  const bases = [{ origin: { history: { clusterId: cluster, marks: {}, ancestors } } }];
  return {
    id: cluster,
    timeline: { name: { cluster } },
    bases,
    end: endMs && { ms: endMs },
  } as unknown as ArchivedHistory;
}

test.each<[string, ArchivedHistory[], string]>([
  ["the cluster that wrote last", [timeline("a", 900_000), timeline("b", 500_000)], "a"],
  [
    "a descendant, if its ancestor ended about the same time",
    [timeline("a", 900_000), timeline("b", 890_000, "a")],
    "b",
  ],
  ["the original, if it has long outlived a restored copy", [timeline("a", 900_000), timeline("b", 500_000, "a")], "a"],
  ["one that cannot be read, rather than an older state", [timeline("a", 900_000), timeline("b", undefined)], "b"],
])("--restore-if-empty picks %s", (_, histories, expected) => {
  expect(latestHistory(histories)?.id).toBe(expected);
});
