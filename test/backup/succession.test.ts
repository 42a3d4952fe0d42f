/** The decisions of an archiver that wants to write the next head. */
import { expect, test } from "bun:test";
import { decideSuccession } from "../../src/backup/archiver/succession.ts";
import type { Head } from "../../src/backup/heads.ts";
import type { TimelineSummary } from "../../src/backup/summary.ts";
import type { Ancestor, Incarnation } from "../../src/cluster/membership/mod.ts";

const LOG = { ranges: [], commit: 9 };

function incarnation(clusterId: string, parent?: Incarnation, facts: Partial<Ancestor> = {}): Incarnation {
  const position = { memberIds: [], term: 2, index: 9, revision: 5, ms: 0 };
  const ancestors = parent ? [{ clusterId: parent.clusterId, marks: parent.marks, ...position, ...facts }] : [];
  return { clusterId, marks: { "1": `mark of ${clusterId}` }, ancestors };
}

function timeline(history: Incarnation, facts: Partial<TimelineSummary>, beganMs = 0): TimelineSummary {
  const name = { cluster: history.clusterId, id: "1", folder: history.clusterId };
  const origin = { history, ms: beganMs };
  return { name, origin, history, members: [], log: LOG, revision: 5, endIndex: 9, ...facts } as TimelineSummary;
}

function decide(head: Head, all: TimelineSummary[], history: Incarnation, isAdopting = false) {
  const compared = all.find(({ name }) => name.cluster === history.clusterId)?.name.folder;
  const match = compared === undefined ? "unknown" : "same";
  return decideSuccession(head, all, { history, log: LOG, revision: 5, compared, match, isAdopting });
}

const OLD = incarnation("a");
const RESTORED = incarnation("b", OLD);

test("only a recovery of the owner takes the backup at once", () => {
  const head = { number: 2, owner: { history: RESTORED, timeline: "b", replaced: ["a"], kept: [], silenceMs: 1000 } };
  const all = [
    timeline(OLD, { role: "replaced", rank: 0, endMs: 1000 }),
    timeline(RESTORED, { role: "owner", rank: 1, endMs: 3000 }),
  ];
  const facts = { isRecovery: true, backupEnd: { timeline: "b", index: 9, ms: 2000 } };
  expect(decide(head, all, incarnation("c", RESTORED, facts)).kind).toBe("granted");
  expect(decide(head, all, incarnation("c", OLD, facts)).kind).toBe("refused");
  expect(decide(head, all, incarnation("c", OLD, { isRecovery: true }), true))
    .toMatchObject({ kind: "granted", kept: ["a", "b"] });
});
