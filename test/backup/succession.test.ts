/** Which timeline owns a backup, and the decisions of an archiver that wants to write the next head. */
import { expect, test } from "bun:test";
import { decideSuccession } from "../../src/backup/archiver/succession.ts";
import { chooseRecording } from "../../src/backup/choice.ts";
import type { Head } from "../../src/backup/heads.ts";
import { ownershipOf } from "../../src/backup/ownership.ts";
import type { Recording } from "../../src/backup/recording.ts";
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

test("a recovered cluster waits for the owner's silence, and needs an adoption unless it has read the owner's end", () => {
  const head = { number: 2, owner: { history: RESTORED, timeline: "b", replaced: ["a"], kept: [], silenceMs: 1000 } };
  const all = [
    timeline(OLD, { role: "replaced", rank: 0, endMs: 1000 }),
    timeline(RESTORED, { role: "owner", rank: 1, endMs: 3000 }),
  ];
  const facts = { isRecovery: true, backupEnd: { timeline: "b", index: 9, ms: 2000 } };
  expect(decide(head, all, incarnation("c", RESTORED, facts)).kind).toBe("refused");
  const atEnd = { ...facts, backupEnd: { ...facts.backupEnd, ms: 3000 } };
  expect(decide(head, all, incarnation("c", RESTORED, atEnd)).kind).toBe("after_silence");
  expect(decide(head, all, incarnation("c", RESTORED, { isRecovery: true })).kind).toBe("refused");
  expect(decide(head, all, incarnation("c", OLD, { isRecovery: true }), true))
    .toMatchObject({ kind: "granted", kept: ["a", "b"] });
});

const NO_HEAD = { number: 0, owner: undefined };

test("without a head, an ancestor that ended before its descendant began is replaced", () => {
  const old = timeline(OLD, { role: "replaced", rank: -1, endMs: 1000 });
  const restored = timeline(RESTORED, { role: "owner", rank: -1, endMs: 3000 }, 2000);
  const all = [old, restored];
  expect(ownershipOf(all)).toEqual({ owner: restored, rivals: [], replaced: [old], awaited: [] });
  expect(decide(NO_HEAD, all, OLD).kind).toBe("refused");
  expect(decide(NO_HEAD, all, OLD, true)).toMatchObject({ kind: "granted", kept: ["a", "b"] });
  expect(decide(NO_HEAD, all, RESTORED)).toMatchObject({ kind: "granted", replaced: ["a", "b"], kept: ["a"] });
  expect(ownershipOf([{ ...old, endMs: 2001 }, restored])).toMatchObject({ owner: undefined, replaced: [] });
});

test.each([0, -1])("a single heir is the owner until its source of rank %d grows, whatever the clocks say", (rank) => {
  const facts = { backupEnd: { timeline: "a", index: 9, ms: 1000 } };
  const old = timeline(OLD, { rank, endMs: 1000 });
  const [heir, twin] = ["b", "c"].map((id) => timeline(incarnation(id, OLD, facts), { rank: -1, endMs: 500 }));
  expect(ownershipOf([old, heir])).toEqual({ owner: heir, rivals: [], replaced: [], awaited: [old] });
  expect(ownershipOf([old, heir, twin]).rivals).toEqual([heir, twin]);
  expect(ownershipOf([{ ...old, endMs: 1001 }, heir]).owner).not.toBe(heir);
});

test("a time in a gap of the owner does not select another cluster", () => {
  const recording = (history: Incarnation, rank: number, periods: number[][]) => {
    const spans = periods.map(([from, to]) => ({ from: [9, 5, from], to: [9, 5, to], isTimed: true }));
    const end = { index: 9, revision: 5, ms: periods.at(-1)![1] };
    const objects = { timeline: {}, bases: [{ index: 9, revision: 5, ms: 0 }], chunks: [], damage: [] };
    return { ...timeline(history, { rank, endMs: end.ms }), ...objects, spans, end } as unknown as Recording;
  };
  const copy = recording(RESTORED, 0, [[100, 200], [3000, 4000]]);
  const all = [recording(OLD, 1, [[1000, 2000], [5000, 6000]]), copy];
  expect(() => chooseRecording(all, { kind: "time", ms: 3500 })).toThrow(/only another cluster.*--cluster b/s);
  expect(chooseRecording([copy], { kind: "time", ms: 3500 }).recording).toBe(copy);
  expect(chooseRecording(all, { kind: "time", ms: 150 }).recording).toBe(copy);
});
