import { expect, test } from "bun:test";
import {
  type ArchivedTimeline,
  type ClusterReport,
  type DataReport,
  decideMember,
  decideWithoutWal,
  judgeData,
  learnIncarnation,
  type Report,
  timelineToRestore,
  type View,
  witnessesOf,
} from "../../../src/cluster/autopilot/mod.ts";
import { ancestorsAfter, type Incarnation, type ListedMember } from "../../../src/cluster/membership/mod.ts";

/** A committed log: for each term from 2 on, its last entry and its digest. Entry `writeIndex` is the last write. */
function logOf(terms: readonly [last: number, digest?: string][], writeIndex?: number) {
  const ranges = terms.map(([last, digest], i) => ({ term: i + 2, first: (terms[i - 1]?.[0] ?? 3) + 1, last, digest }));
  const { term, last: index } = ranges.at(-1)!;
  const lastWrite = writeIndex === undefined ? { term, index } : { term: 2, index: writeIndex };
  return {
    log: { ranges, commit: index },
    term,
    last: { term, index },
    lastWrite,
    appliedIndex: index,
    revision: index,
  };
}

const BASE = logOf([[10, "first"]]);
const AHEAD = logOf([[20, "first"]]);
const FORKED = logOf([[10, "first"], [15, "other"]]);
const FORKED_FAR = logOf([[10, "first"], [50, "other"]]);
const FORKED_BY_UPKEEP = logOf([[10, "first"], [12, "other"]], 10);
const FRESH = {
  ...{ term: 1, last: { term: 1, index: 1 }, lastWrite: { term: 1, index: 1 }, appliedIndex: 1 },
  log: { ranges: [{ term: 1, first: 1, last: 1 }], commit: 1 },
};

const OLD: Incarnation = { clusterId: "c1", marks: { a: "first" }, ancestors: [] };
const FORK = { memberIds: ["a", "b", "c"], term: 2, index: 10, revision: 10, ms: 1000 };
const SNAPSHOT = { history: { clusterId: "", marks: {}, ancestors: [] }, ranges: [] };

/** The only member, at the address of `name`, of a new incarnation. */
function madeFrom(parent: Parameters<typeof ancestorsAfter>[0], name: string, clusterId: string) {
  const history = { clusterId, marks: { [clusterId]: "new" }, ancestors: ancestorsAfter(parent, FORK) };
  return { history, memberId: clusterId, members: [{ ...listed(name)[0], id: clusterId }] };
}

const RECOVERED = madeFrom({ history: OLD, ranges: BASE.log.ranges, isRecovery: true }, "a", "c2");
const RESTORED = madeFrom(SNAPSHOT, "a", "c3");
const RESTORED_ON_B = madeFrom(SNAPSHOT, "b", "c4");
const FOUNDED = { ...madeFrom(SNAPSHOT, "a", "c9"), history: { clusterId: "c9", marks: {}, ancestors: [] } };
const ALONE = { members: listed("a") };
const CLONE = { memberId: "c" };
const HELD = { supersededBy: "conflict: an earlier reason" };

function listed(ids: string): ListedMember[] {
  return Array.from(ids, (id) => ({ id, name: id, peerUrls: [`http://${id}`], isLearner: false }));
}

/** A member of the cluster of a, b and c that has opened its data, but has not started Raft yet. */
function idle(name: string, ...data: Partial<DataReport>[]): Report {
  const standing = { history: OLD, memberId: name, members: listed("abc"), isChanging: false, ...BASE };
  return {
    ...{ disk: name, instance: name, name, peerUrl: `http://${name}`, size: 3, priority: 1, stage: "starting" },
    ...{ wasMember: false, backup: "none", restoresIfEmpty: false },
    data: Object.assign({ ...standing, state: "held" }, ...data),
  };
}

function serving(name: string, data: Partial<DataReport> = {}, cluster: Partial<ClusterReport> = {}): Report {
  const report = idle(name, { state: "serving" }, data);
  const { history: { clusterId }, memberId, appliedIndex, members } = report.data!;
  const flags = {
    isLeader: false,
    hasLeader: true,
    isReady: true,
    removed: [],
    stalledMs: 0,
    connectedIds: members.map(({ id }) => id),
  };
  return { ...report, stage: "member", cluster: { clusterId, memberId, appliedIndex, members, ...flags, ...cluster } };
}

function leaderless(name: string, data: Partial<DataReport> = {}): Report {
  return serving(name, { ...data, state: "running" }, { hasLeader: false, isReady: false });
}

function viewOf([own, ...peers]: readonly Report[], more: Partial<View> = {}): View {
  const view = {
    ...{ own, peers, silent: [], listed: undefined, discovered: new Set(peers.map(({ peerUrl }) => peerUrl)) },
    ...{ archived: [], witnesses: [], backupUrl: "s3://b", learnersMax: 1, leadingMs: 0 },
    commands: { recover: "recover --archive s3://b", resolve: "resolve", restore: "restore" },
    contacts: new Map(peers.map(({ name }) => [name, { connectedMs: 9000, awayMs: 0 }])),
    ...more,
  };
  return own.data === undefined ? view : { ...view, witnesses: witnessesOf(view) };
}

const VERDICTS = { disk: "held", round: "waits", process: "stops" } as const;

function verdictOf(reports: readonly Report[], more: Partial<View> = {}): string {
  const decision = judgeData(viewOf(reports, more));
  return decision === undefined ? "continues" : decision.kind === "hold" ? VERDICTS[decision.lasts] : decision.kind;
}

test.each<[string, Report[], string]>([
  ["no peer responds", [idle("b")], "continues"],
  ["it lags behind its cluster", [idle("b"), serving("a", AHEAD)], "continues"],

  ["it is held, and sees no peer", [idle("c", AHEAD, HELD)], "held"],
  ["it is held, and the fork has outgrown it", [idle("c", AHEAD, HELD), serving("a", FORKED_FAR)], "held"],
  ["it is held, and was removed", [idle("c", AHEAD, HELD), serving("a", FORKED, { removed: ["c"] })], "held"],
  ["it is held, and nothing proves a relation", [idle("c", logOf([[10]]), HELD), serving("a", AHEAD)], "held"],
  ["it is held, and its own side does not serve", [idle("c", HELD), leaderless("a", AHEAD)], "held"],
  ["it is held, and its own side serves after all", [idle("c", HELD), serving("a", AHEAD)], "continues"],
  ["it is held, and its successor has begun to serve", [idle("c", HELD), serving("a", RECOVERED)], "set_aside"],
  ["its successor is held", [idle("b"), idle("a", RESTORED, FRESH, HELD)], "continues"],

  ["it was restored beside its source", [idle("a", RESTORED, FRESH), serving("b")], "held"],
  ["it was recovered beside its source", [idle("a", RECOVERED, FRESH), serving("b")], "held"],
  ["it was restored beside a new cluster", [idle("a", RESTORED, FRESH), serving("b", FOUNDED)], "held"],
  ["it was restored, and its source has stopped", [idle("a", RESTORED, FRESH), idle("b"), idle("c")], "continues"],
  ["it was restored with IDs that were removed", [idle("a", FRESH), serving("b", {}, { removed: ["a"] })], "held"],

  ["it is a copy of a running member", [idle("d", CLONE), serving("c")], "stops"],
  ["its copy starts at the same time", [idle("c"), idle("d", CLONE)], "continues"],
  ["its original starts at the same time", [idle("d", CLONE), idle("c")], "stops"],
  ["its copy has been stopped", [idle("c"), idle("d", CLONE, AHEAD, { state: "stopped" })], "continues"],

  ["a recovery has all its writes", [idle("b"), serving("a", RECOVERED)], "set_aside"],
  ["only elections follow the recovery", [idle("b", FORKED_BY_UPKEEP), serving("a", RECOVERED)], "set_aside"],
  ["it has forked only by elections", [idle("b", FORKED_BY_UPKEEP), serving("a", AHEAD)], "set_aside"],
  ["a recovery lacks a write", [idle("b", AHEAD), serving("a", RECOVERED)], "held"],
  ["a recovery has other writes at its positions", [idle("b", logOf([[9, "x"]])), serving("a", RECOVERED)], "held"],
  ["a recovery has not begun to serve", [idle("b"), idle("a", RECOVERED, FRESH)], "held"],
  ["a snapshot does not prove what it holds", [idle("b"), serving("a", RESTORED)], "held"],
  ["it serves, and so does a recovery", [serving("b", AHEAD), serving("a", RECOVERED)], "held"],
  ["it serves, and a recovery has never served", [serving("b"), idle("a", RECOVERED, FRESH)], "continues"],
  ["it serves, and so does a restore", [serving("b"), serving("a", RESTORED)], "continues"],
  ["it is a recovery that serves beside its source", [serving("a", RECOVERED), serving("b")], "continues"],
  ["it is a recovery whose source has yet to stop", [idle("a", RECOVERED), serving("b")], "waits"],

  ["it has forked from a serving quorum", [idle("c", AHEAD), serving("a", FORKED)], "held"],
  ["it is a restore that has served, and its source serves", [idle("a", RESTORED), serving("b")], "held"],
  ["another restore of its source serves", [idle("b", RESTORED_ON_B), serving("a", RESTORED)], "held"],
  ["its own side serves too", [idle("c", AHEAD), serving("b", AHEAD), serving("a", FORKED)], "continues"],
  [
    "it serves, and a fork has removed it",
    [serving("c", AHEAD), serving("a", FORKED, { removed: ["c"] })],
    "continues",
  ],

  ["it is a founder from before the growth", [idle("a", ALONE), serving("b", AHEAD)], "set_aside"],
  ["the grown cluster has no leader", [idle("a", ALONE), leaderless("b", AHEAD)], "held"],
  ["only a learner remembers a leader", [
    idle("a", ALONE),
    serving("b", { ...AHEAD, members: [...listed("a"), { ...listed("b")[0], isLearner: true }] }),
  ], "held"],
  ["such a founder has served alone since", [idle("a", ALONE, FORKED), serving("b", AHEAD)], "held"],
  [
    "nothing proves that it has not",
    [idle("a", ALONE, logOf([[10]])), serving("b", AHEAD, { removed: ["a"] })],
    "held",
  ],

  ["it was removed", [idle("c"), serving("a", AHEAD, { removed: ["c"] })], "set_aside"],
  ["it has lost acknowledged entries", [
    idle("c"),
    serving("a", AHEAD, { isLeader: true, acknowledged: 11 }),
    serving("b"),
  ], "set_aside"],
  ["it has lost them, and is needed for a quorum", [
    idle("c"),
    serving("a", AHEAD, { isLeader: true, acknowledged: 11 }),
  ], "waits"],
  ["a later leader has cut its log", [
    idle("c", { term: 3 }),
    serving("a", AHEAD, { isLeader: true, acknowledged: 11 }),
    serving("b"),
  ], "continues"],

  ["a cluster was founded in its place", [idle("b"), serving("a", FOUNDED)], "waits"],
  ["a cluster at other addresses shares its DNS name", [
    idle("b"),
    serving("z", { ...FOUNDED, memberId: "z", members: listed("z") }),
  ], "continues"],
  ["a forked quorum is about to serve", [idle("c", AHEAD), idle("a", FORKED), idle("b", FORKED)], "waits"],
  ["a forked minority starts", [idle("a", FORKED), idle("b", FORKED), idle("c", AHEAD)], "continues"],
  ["two restores start together", [idle("a", RESTORED, FRESH), idle("b", RESTORED_ON_B, FRESH)], "waits"],
  ["another is electing itself", [idle("a", RESTORED, FRESH), idle("b", RESTORED_ON_B, { state: "running" })], "waits"],
  ["it is the second restore", [idle("a", RESTORED, FRESH), idle("b", RESTORED_ON_B)], "continues"],
  ["it is the first of them", [idle("b", RESTORED_ON_B), idle("a", RESTORED, FRESH)], "waits"],
])("a member's verdict if %s", (_, reports, expected) => {
  expect(verdictOf(reports)).toBe(expected);
});

function timeline({ history }: { history: Incarnation }, role: ArchivedTimeline["role"], { log, revision } = BASE) {
  return { history, role, members: Object.keys(history.marks).map((id) => ({ id })), log, revision };
}

const source = (role: ArchivedTimeline["role"], data = BASE) => timeline({ history: OLD }, role, data);
const STRANGER = { history: { clusterId: "ff", marks: { z: "1" }, ancestors: [] } };

test.each<[string, Report, ArchivedTimeline[], string]>([
  ["nothing new", idle("a", ALONE), [source("owner")], "continues"],
  ["writes that the only voter lacks", idle("a", ALONE), [source("owner", AHEAD)], "held"],
  ["writes that one of three lacks", idle("a"), [source("owner", AHEAD)], "continues"],
  ["a fork", idle("a", AHEAD), [source("owner", FORKED)], "held"],
  ["a fork that it has replaced", idle("a", FORKED), [source("replaced", AHEAD), source("owner", FORKED)], "continues"],
  ["a fork that has replaced it", idle("a", AHEAD), [source("replaced", AHEAD), source("owner", FORKED)], "held"],
  ["a fork, and no head", idle("a", AHEAD), [source("rival", AHEAD), source("rival", FORKED)], "continues"],
  ["a restore that has replaced it", idle("b"), [source("replaced"), timeline(RESTORED, "owner")], "held"],
  ["a restore that waits to replace it", idle("b"), [source("awaited"), timeline(RESTORED, "owner")], "held"],
  [
    "a restore that waits, while it serves",
    serving("b"),
    [source("awaited"), timeline(RESTORED, "owner")],
    "continues",
  ],
  ["only that restore", idle("b"), [timeline(RESTORED, "owner")], "held"],
  ["a restore, while it serves", serving("b"), [source("replaced"), timeline(RESTORED, "owner")], "continues"],
  ["a recovery, while it serves", serving("b"), [source("replaced"), timeline(RECOVERED, "owner")], "continues"],
  ["a copy that does not own it", idle("b"), [source("owner"), timeline(RESTORED, "rival")], "continues"],
  ["a copy that has not replaced it", idle("b"), [source("other"), timeline(RESTORED, "owner")], "continues"],
  [
    "an unrelated cluster that has adopted it",
    idle("b"),
    [source("replaced"), timeline(STRANGER, "owner")],
    "continues",
  ],
  ["the source of this restore", idle("a", RESTORED), [source("owner")], "continues"],
  [
    "an earlier restore",
    idle("b", RESTORED_ON_B, FRESH),
    [source("replaced"), timeline(RESTORED, "owner")],
    "continues",
  ],
])("a member's verdict if the backup holds %s", (_, own, archived, expected) => {
  expect(verdictOf([own], { archived })).toBe(expected);
});

test("empty members restore the owner, unless another timeline may be newer", () => {
  const owner = timeline(RESTORED, "owner");
  const choices = (["replaced", "other", "rival"] as const).map((role) => timelineToRestore([source(role), owner]));
  expect(choices).toEqual([owner, owner, undefined]);
});

test("a hold names the disk, both revisions and the commands, and the members that serve repeat it", () => {
  const { reason } = judgeData(viewOf([idle("c", AHEAD), serving("a", FORKED)]))!;
  expect(reason).toMatch(/^conflict: c at http:\/\/c is held at revision 20.* a \(cluster c1, revision 15\)/);
  expect(reason).toMatch(/resolve --discard.*recover --archive s3:\/\/b/);
  expect(decideMember(viewOf([serving("a", FORKED), idle("c", AHEAD, { supersededBy: reason })])).reason).toBe(reason);
});

test("the command to keep held data raises the revision above that of the other side", () => {
  const reasonBeside = (revision: number) =>
    judgeData(viewOf([idle("b", AHEAD, { revision: 7 }), serving("a", { ...RECOVERED, revision })]))!.reason;
  expect(reasonBeside(1_000_032)).toContain("recover --archive s3://b --bump-revision 1001000025, and start b first");
  expect(reasonBeside(7)).toContain("recover --archive s3://b, and start b first");
});

test("a held member with unapplied writes does not look empty", () => {
  const reasonAt = (revision: number) =>
    judgeData(viewOf([idle("c", AHEAD, { revision, appliedIndex: revision }), serving("a", FORKED)]))!.reason;
  expect(reasonAt(1)).toContain("held at revision 1 with unapplied writes in its WAL (up to log index 20), because");
  expect(reasonAt(20)).toContain("held at revision 20, because");
});

test("a hold is recorded as facts, and its advice follows the disk to another directory", () => {
  const [{ code, facts }] = judgeData(viewOf([idle("c", AHEAD), serving("a", FORKED)]))!.conditions!;
  const held = { supersededBy: "for 0.3.0", hold: JSON.parse(JSON.stringify({ code, facts })) };
  const commands = { recover: "recover /new", resolve: "resolve /new", restore: "" };
  expect(judgeData(viewOf([idle("c", AHEAD, held)], { commands }))).toMatchObject({
    reason: expect.stringMatching(/revision 15.*resolve \/new --discard.*recover \/new/),
    conditions: [{ code: "HELD_FORKED", facts: { ownRevision: 20, otherRevision: 15 } }],
  });
  const later = { ...held, hold: { code: "HELD_LATER", facts } } as unknown as Partial<DataReport>;
  expect(judgeData(viewOf([idle("c", AHEAD, later)]))!.reason).toBe("conflict: c at http://c is held: for 0.3.0");
});

test("a leader keeps a cloned member at its address, and gives all its reasons", () => {
  const reports = [
    serving("a", {}, { isLeader: true }),
    serving("d", CLONE),
    { ...serving("b"), size: 5 },
    serving("c"),
  ];
  const { kind, reason } = decideMember(viewOf([...reports, serving("e", RESTORED)]));
  expect(kind).toBe("wait");
  expect(reason).toMatch(/^conflict: other data is served by e at http:\/\/e.*; members disagree on the cluster size/);
});

test("a leader says which member a copy of its disk has renamed", () => {
  const members = listed("abc").map((member) => member.id === "c" ? { ...member, name: "d" } : member);
  const reports = [serving("a", { members }, { isLeader: true }), serving("b"), serving("c")];
  expect(decideMember(viewOf(reports)).reason).toBe("c is listed as d: restart c");
});

test("a member learns marks and ancestors only from those that it replicates with", () => {
  const { history } = RECOVERED;
  const bare = { history: { ...history, marks: {}, ancestors: [] } };
  expect(learnIncarnation(viewOf([serving("b", bare), serving("a", { history })]))).toEqual(history);
  expect(learnIncarnation(viewOf([serving("b", bare), idle("a", { history })]))).toEqual(bare.history);
});

test("a database without its WAL is set aside only if a cluster that knows the member has a leader", () => {
  const own = { ...idle("c"), data: undefined };
  expect(decideWithoutWal(viewOf([own])).kind).toBe("wait");
  expect(decideWithoutWal(viewOf([own, serving("a", RECOVERED, { isLeader: true })])).kind).toBe("wait");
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

test("a leader that is to leave does not remove a member that is away", () => {
  const decide = (priority: number) => {
    const reports = Array.from(
      "bc",
      (name) => ({ ...serving(name, {}, { isLeader: name === "b" }), size: 1, priority }),
    );
    const contacts = new Map([["a", { connectedMs: undefined, awayMs: 9000 }], ["c", {
      connectedMs: 9000,
      awayMs: 0,
    }]]);
    return decideMember(viewOf(reports, { contacts }));
  };
  expect(decide(1)).toMatchObject({ kind: "remove", id: "a" });
  expect(decide(0).reason).toContain("b has --leader-priority 0, and removes no member while one is away");
});

test("members with priority 0 leave before those whose names sort last, whoever leads", () => {
  const decide = (names: string, hasStalled = false) =>
    decideMember(viewOf(Array.from(names, (name) => ({
      ...serving(name, {}, { isLeader: name === names[0] }),
      size: 1,
      priority: name === "c" && !hasStalled ? 1 : 0,
      hasStalled: name === "c" && hasStalled,
    }))));
  for (const names of ["abc", "cab"]) expect(decide(names)).toMatchObject({ kind: "remove", id: "b" });
  expect(decide("abc", true)).toMatchObject({ kind: "remove", id: "b" });
  expect(decide("bac").kind).toBe("transfer");
});

const UNUSED = { ...ALONE, lastWrite: { term: 0, index: 0 }, revision: 1 };
const WITH_LEARNER = { members: [...listed("a"), { ...listed("b")[0], isLearner: true }] };

test.each<[string, Report, Partial<View>, string]>([
  ["was never written to", idle("a", UNUSED), {}, "set_aside"],
  ["has had a user or a lease", idle("a", UNUSED, { lastWrite: { term: 2, index: 5 } }), {}, "continues"],
  ["has had a key", idle("a", UNUSED, { revision: 2 }), {}, "continues"],
  ["has a learner", idle("a", UNUSED, WITH_LEARNER), {}, "continues"],
  ["is adding a member", idle("a", UNUSED, { isChanging: true }), {}, "continues"],
  ["is held", idle("a", UNUSED, HELD), {}, "held"],
  ["stays alone", { ...idle("a", UNUSED), size: 1 }, {}, "continues"],
  ["serves already", serving("a", UNUSED), {}, "continues"],
  ["has run with the autopilot", idle("a", UNUSED), { isAdopting: false }, "continues"],
  ["has a --wal-dir", idle("a", UNUSED), { isWalDirDedicated: true }, "continues"],
  ["has a backup", idle("a", UNUSED), { archived: [source("owner")] }, "continues"],
])("a lone member that %s", (_, own, more, expected) => {
  expect(verdictOf([own], { isAdopting: true, ...more })).toBe(expected);
});
