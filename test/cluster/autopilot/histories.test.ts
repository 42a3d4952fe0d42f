import { expect, test } from "bun:test";
import {
  type ArchivedHistory,
  type ClusterReport,
  type DataReport,
  decideMember,
  decideWithoutWal,
  judgeData,
  learnHistory,
  type Report,
  type View,
} from "../../../src/cluster/autopilot/mod.ts";
import { ancestorsAfter, type ClusterHistory, type ListedMember } from "../../../src/cluster/membership/mod.ts";

const OLD: ClusterHistory = { clusterId: "c1", marks: { a: "first" }, ancestors: [] };
const FORK = { memberIds: ["a", "b", "c"], term: 2, index: 10, revision: 5, ms: 1000 };
const RECOVERED: ClusterHistory = { clusterId: "c2", marks: { x: "second" }, ancestors: ancestorsAfter(OLD, FORK) };
/** From a snapshot, with the command line of the founding. */
const RESTORED_AGAIN: ClusterHistory = {
  ...OLD,
  marks: { a: "again" },
  ancestors: [{ ...FORK, clusterId: "", marks: {} }],
};

function listed(ids: string): ListedMember[] {
  return Array.from(ids, (id) => ({ id, name: id, peerUrls: [`http://${id}`], isLearner: false }));
}

/** A held member of a, b and c, whose log ends at the fork. */
function held(name: string, data: Partial<DataReport> = {}): Report {
  const last = { term: 2, index: 10 };
  const position = { term: 2, last, lastWrite: data.last ?? last, appliedIndex: data.last?.index ?? 10, revision: 5 };
  return {
    ...{ disk: name, name, peerUrl: `http://${name}`, size: 3, priority: 1, stage: "starting" },
    ...{ wasMember: false, backup: "none", restoresIfEmpty: false },
    data: {
      ...{ history: OLD, memberId: name, members: listed("abc"), starts: [], isChanging: false, state: "held" },
      ...position,
      ...data,
    },
  };
}

function serving(name: string, data: Partial<DataReport> = {}, cluster: Partial<ClusterReport> = {}): Report {
  const report = held(name, { ...data, state: "serving" });
  const { history: { clusterId }, memberId, appliedIndex, members } = report.data!;
  const flags = { isLeader: false, hasLeader: true, isReady: true, removed: [] };
  return { ...report, stage: "member", cluster: { clusterId, memberId, appliedIndex, members, ...flags, ...cluster } };
}

function viewOf([own, ...peers]: readonly Report[], more: Partial<View> = {}): View {
  return {
    ...{ own, peers, silent: [], listed: undefined, discovered: new Set(peers.map(({ peerUrl }) => peerUrl)) },
    ...{ archived: [], removed: [], backupUrl: "s3://b", learnersMax: 1, leadingMs: 0, runningMs: 0 },
    contacts: new Map(peers.map(({ name }) => [name, { connectedMs: 9000, awayMs: 0 }])),
    ...more,
  };
}

function verdictOf(reports: readonly Report[], more: Partial<View> = {}): string {
  const decision = judgeData(viewOf(reports, more));
  return decision === undefined ? "continue" : decision.kind === "hold" ? `hold ${decision.lasts}` : decision.kind;
}

const HEIR = { history: RECOVERED, memberId: "x", members: [{ ...listed("x")[0], name: "a" }] };
const FRESH = { term: 1, last: { term: 1, index: 1 } };
const BEYOND = { last: { term: 2, index: 11 }, revision: 6 };
const ALONE = { members: listed("a"), starts: ["s1"] };
const GROWN = { last: { term: 3, index: 30 }, term: 3, starts: ["s1", "s2"] };
const UNRELATED = { history: { clusterId: "c9", marks: {}, ancestors: [] }, memberId: "x" };
const CLONE = { memberId: "c" };

test.each<[string, Report[], string]>([
  ["no peer responds", [held("b")], "continue"],
  ["its own history serves", [held("b"), serving("a", BEYOND)], "continue"],
  ["a descendant serves that has all its writes", [held("b"), serving("a", HEIR)], "set_aside"],
  [
    "only elections follow the fork",
    [held("b", { last: { term: 4, index: 12 }, lastWrite: FORK }), serving("a", HEIR)],
    "set_aside",
  ],
  ["a descendant serves that lacks a write", [held("b", BEYOND), serving("a", HEIR)], "hold disk"],
  ["a descendant serves, and it may have written alone", [held("a", ALONE), serving("b", HEIR)], "hold disk"],
  ["a descendant has not begun to serve", [held("b"), held("a", HEIR)], "hold disk"],
  ["it descends from a history that does not serve", [held("a", HEIR), held("b"), held("c")], "continue"],
  ["it descends from a history that serves", [held("a", HEIR), serving("b")], "hold round"],
  ["it serves, and a descendant arrives", [serving("b"), held("a", HEIR)], "continue"],
  ["it serves beside a descendant", [serving("b", BEYOND), serving("a", HEIR)], "hold disk"],
  ["it serves beside an ancestor", [serving("a", HEIR), serving("b")], "continue"],
  ["its successor is out of reach", [held("b", { supersededBy: "replaced" }), held("c")], "hold disk"],
  ["its own history serves after all", [held("b", { supersededBy: "replaced" }), serving("c")], "continue"],
  [
    "a restore has repeated the cluster ID",
    [held("b", BEYOND), serving("a", { history: RESTORED_AGAIN })],
    "hold disk",
  ],
  [
    "it was restored, and the old cluster has removed its ID",
    [held("a", FRESH), serving("b", {}, { removed: ["a"] })],
    "hold round",
  ],
  ["a cluster was founded in its place", [held("b"), serving("a", UNRELATED)], "hold disk"],
  [
    "an unrelated cluster has other names",
    [held("b"), serving("z", { ...UNRELATED, members: listed("z") })],
    "continue",
  ],
  ["it has lost acknowledged entries", [
    held("c"),
    serving("a", BEYOND, { isLeader: true, acknowledged: 11 }),
    serving("b"),
  ], "set_aside"],
  ["it has lost entries, and is needed for a quorum", [
    held("c"),
    serving("a", BEYOND, { isLeader: true, acknowledged: 11 }),
  ], "hold round"],
  ["a later leader has cut its log", [
    held("c", { term: 3 }),
    serving("a", BEYOND, { isLeader: true, acknowledged: 11 }),
    serving("b"),
  ], "continue"],
  ["the leader lacks what it has committed", [held("c", BEYOND), serving("a", {}, { isLeader: true })], "hold disk"],
  ["it is the first of a reverted quorum", [held("a"), held("b"), held("c", BEYOND)], "continue"],
  ["it completes a reverted quorum", [held("b"), held("a"), held("c", BEYOND)], "hold round"],
  ["it is a founder from before the growth", [
    held("a", ALONE),
    serving("b", GROWN, { isLeader: true }),
    serving("c", GROWN),
  ], "set_aside"],
  ["such a founder has served alone since", [
    held("a", { ...ALONE, starts: ["s1", "own"] }),
    serving("b", GROWN, { isLeader: true, removed: ["a"] }),
    serving("c", GROWN),
  ], "hold disk"],
  ["such a founder serves", [serving("a", ALONE), serving("b", GROWN)], "hold disk"],
  ["it is a copy of a running member", [held("d", CLONE), serving("c")], "hold process"],
  ["its copy starts at the same time", [held("c"), held("d", CLONE)], "continue"],
  ["its original starts at the same time", [held("d", CLONE), held("c")], "hold process"],
  ["its copy has been stopped", [held("c"), held("d", { ...CLONE, ...BEYOND, state: "stopped" })], "continue"],
])("a member's decision if %s", (_, reports, expected) => {
  expect(verdictOf(reports)).toBe(expected);
});

function timeline(history: ClusterHistory, lastIndex: number, beganMs: number, endMs: number): ArchivedHistory {
  return { history, lastIndex, beganMs, endMs, ageMs: 500_000 - beganMs };
}

test.each<[string, Report[], ArchivedHistory[], string]>([
  ["nothing new", [held("a", ALONE)], [timeline(OLD, 10, 0, 900)], "continue"],
  ["writes that the only voter lacks", [held("a", ALONE)], [timeline(OLD, 11, 0, 900)], "hold disk"],
  ["writes that one of three lacks", [held("a")], [timeline(OLD, 11, 0, 900)], "continue"],
  ["writes that two of three lack", [held("a"), held("b")], [timeline(OLD, 11, 0, 900)], "hold round"],
  ["the cluster before a restore", [held("a", { ...ALONE, ...FRESH, history: RESTORED_AGAIN })], [
    timeline(OLD, 11, 0, 900),
  ], "continue"],
  ["a successor", [held("b")], [timeline(OLD, 10, 0, 900), timeline(RECOVERED, 3, 1000, 2000)], "hold disk"],
  [
    "a copy that ran beside it",
    [held("b")],
    [timeline(OLD, 10, 0, 9000), timeline(RECOVERED, 3, 1000, 2000)],
    "continue",
  ],
])("a member's decision if the backup holds %s", (_, reports, archived, expected) => {
  expect(verdictOf(reports, { archived })).toBe(expected);
});

test("a copy that begins to back up beside a serving cluster does not stop it", () => {
  const archived = [timeline(OLD, 10, 0, 490_000), timeline(RECOVERED, 3, 495_000, 499_000)];
  expect(verdictOf([serving("b")], { archived, runningMs: 100_000 })).toBe("continue");
  expect(verdictOf([serving("b")], { archived, runningMs: 1000 })).toBe("hold disk");
});

test("a leader keeps a cloned member at its address, and gives all its reasons", () => {
  const reports = [
    serving("a", {}, { isLeader: true }),
    serving("d", CLONE),
    { ...serving("b"), size: 5 },
    serving("c"),
  ];
  const { kind, reason } = decideMember(viewOf([...reports, held("e", HEIR)]));
  expect(kind).toBe("wait");
  expect(reason).toMatch(/^conflict: e holds another history.*; members disagree on the cluster size/);
  expect(decideMember(viewOf([...reports, held("e", HEIR), held("f", HEIR)])).reason)
    .toContain("e, f hold another history of this cluster, and do not serve");
});

test("a member learns marks and ancestors only from those that it replicates with", () => {
  const bare = { history: { ...RECOVERED, marks: {}, ancestors: [] } };
  expect(learnHistory(viewOf([serving("b", bare), serving("a", { history: RECOVERED })])).history).toEqual(RECOVERED);
  expect(learnHistory(viewOf([serving("b", bare), held("a", { history: RECOVERED })])).history).toEqual(bare.history);
});

test("a database without its WAL is set aside only if a cluster that knows the member has a leader", () => {
  const own = { ...held("c"), data: undefined };
  expect(decideWithoutWal(viewOf([own])).kind).toBe("wait");
  expect(decideWithoutWal(viewOf([own, serving("a", HEIR, { isLeader: true })])).kind).toBe("wait");
  expect(decideWithoutWal(viewOf([own, serving("a", {}, { isLeader: true })])).kind).toBe("set_aside");
});

test("shrinking removes the member that no listed host leads to, and waits while that is not known", () => {
  const members = listed("abcd");
  const reports = Array.from("bacd", (name) => serving(name, { members }, { isLeader: name === "b" }));
  const decide = (...names: (string | undefined)[]) =>
    decideMember(viewOf(reports, { listed: names.map((name, i) => ({ address: `http://host${i}`, name })) }));
  expect(decide("b", "c", "d")).toMatchObject({ kind: "remove", id: "a" });
  expect(decide("b", "c", undefined).reason).toContain("http://host2 has not responded, and may be any of a, d");
});
