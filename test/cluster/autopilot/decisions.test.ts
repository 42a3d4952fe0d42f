import { expect, test } from "bun:test";
import {
  type ClusterReport,
  type DataReport,
  decideEmpty,
  decideMember,
  type Decision,
  type Report,
  UNSTARTED_REMOVAL_MS,
  type View,
} from "../../../src/cluster/autopilot/mod.ts";

function empty(name: string, size: number, more: Partial<Report> = {}): Report {
  const peerUrl = `https://${name}.db.test:2380`;
  const flags = { instance: name, priority: 1, backup: "none", restoresIfEmpty: false } as const;
  const data = more.cluster && dataOf(more.cluster);
  return { disk: `${name}-new`, name, peerUrl, size, stage: "empty", wasMember: false, ...flags, data, ...more };
}

function dataOf({ clusterId, memberId, appliedIndex, members }: ClusterReport): DataReport {
  const last = { term: 2, index: appliedIndex };
  return {
    history: { clusterId, marks: {}, ancestors: [] },
    memberId,
    term: last.term,
    log: { ranges: [{ term: last.term, first: 1, last: last.index }], commit: appliedIndex },
    last,
    lastWrite: last,
    appliedIndex,
    revision: 2,
    members,
    isChanging: false,
    state: "serving",
  };
}

function viewOf([own, ...peers]: readonly Report[], more: Partial<View> = {}): View {
  const rest = {
    silent: [],
    listed: undefined,
    backupUrl: "s3://b",
    learnersMax: 1,
    contacts: new Map(),
    leadingMs: 0,
    commands: {
      recover: "keelson recover",
      resolve: "keelson resolve",
      restore: "keelson backup restore --from s3://b",
    },
    archived: [],
    witnesses: [],
    discovered: new Set(peers.map(({ peerUrl }) => peerUrl)),
  };
  return { own, peers, ...rest, ...more };
}

interface Situation {
  readonly size: number;
  /** The first one leads. A member's ID is its name. */
  readonly up: readonly string[];
  readonly away?: readonly string[];
  /** Members that do not reach each other. */
  readonly cut?: readonly string[];
  readonly applicants?: readonly string[];
  /** How long a learner that has never started has been away. */
  readonly unstartedMs?: number;
  readonly learners?: readonly string[];
  /** Members that are connected, and whose disks have been stalled for 20 s. */
  readonly stalled?: readonly string[];
  /** The names in each member's `--cluster-peers`, in the order of `up`. Without it, the flag is one DNS name. */
  readonly lists?: readonly string[];
  /** The cluster sizes of the members, in the order of `up`, where they differ from `size`. */
  readonly sizes?: readonly number[];
  /** What else the members report, by name. */
  readonly reported?: Readonly<Record<string, Partial<Report>>>;
}

function leaderDecides(situation: Situation): string {
  const decision = decisionOn(situation);
  return "id" in decision ? `${decision.kind} ${decision.id}` : decision.kind;
}

function decisionOn(situation: Situation): Decision {
  const { size, up, away = [], applicants = [], cut = [], unstartedMs, learners = [], stalled = [], lists, sizes } =
    situation;
  const urlsOf = (list: string): string[] => list.split(",").map((name) => empty(name, size).peerUrl);
  const members = [...up, ...away].map((id) => ({
    id,
    name: id,
    peerUrls: [empty(id, size).peerUrl],
    isLearner: learners.includes(id),
  }));
  if (unstartedMs !== undefined) members.push({ id: "new", name: "", peerUrls: ["https://new:2380"], isLearner: true });
  const cluster = { clusterId: "c", hasLeader: true, isReady: true, appliedIndex: 9, members, removed: [] };
  const reachedBy = (id: string) => up.filter((other) => !cut.includes(id) || !cut.includes(other));
  const reports = up.map((id, i) =>
    empty(id, sizes?.[i] ?? size, {
      disk: id,
      listed: lists && urlsOf(lists[i]),
      entries: lists && urlsOf(lists[i]),
      ...situation.reported?.[id],
      stage: "member",
      cluster: {
        ...cluster,
        memberId: id,
        isLeader: id === up[0],
        connectedIds: reachedBy(id),
        stalledMs: 0,
        ...stalled.includes(id) && { isReady: false, stalledMs: 20_000 },
      },
    })
  );
  const contacts = new Map(members.map(({ id, isLearner }) => [
    id,
    up.includes(id)
      ? { connectedMs: 9000, awayMs: 0 }
      : { connectedMs: undefined, awayMs: isLearner ? unstartedMs! : 9000 },
  ]));
  const all = [...reports, ...applicants.map((name) => empty(name, size, { joins: "c" }))];
  if (lists === undefined) return decideMember(viewOf(all, { contacts }));
  const entries = urlsOf(lists[0]);
  const listed = entries.map((address) => ({ address, name: all.find(({ peerUrl }) => peerUrl === address)?.name }));
  return decideMember(viewOf(all, { contacts, listed, discovered: new Set(entries) }));
}

const WIPED = { size: 3, up: ["a", "b"], away: ["c"], applicants: ["c"] };
const MARKED = { priority: 0, listed: [] };
const TO_DB_1 = { size: 1, reported: { "db-0": MARKED, "db-2": MARKED } };
const STALLED = { size: 3, up: ["a", "b", "c"], stalled: ["c"] };

test.each<[string, Situation, string]>([
  ["a complete cluster", { size: 3, up: ["db-0", "db-1", "db-2"] }, "none"],
  ["a member that is away", { size: 3, up: ["db-0", "db-1"], away: ["db-2"] }, "wait"],
  ["a wiped member", { size: 3, up: ["db-0", "db-1"], away: ["db-2"], applicants: ["db-2"] }, "remove db-2"],
  ["two wiped members", { size: 3, up: ["db-0"], away: ["db-1", "db-2"], applicants: ["db-1", "db-2"] }, "wait"],
  ["a spare", { size: 3, up: ["db-0", "db-1", "db-2"], applicants: ["db-3"] }, "none"],
  ["a spare of names from 1", { size: 3, up: ["db-1", "db-2", "db-3"], applicants: ["db-4"] }, "none"],
  ["a smaller size", { size: 1, up: ["db-0", "db-1", "db-2"] }, "remove db-2"],
  ["a shrink to members that are cut apart", { size: 2, up: ["db-2", "db-0", "db-1"], cut: ["db-0", "db-1"] }, "wait"],
  ["a shrink that ends a cut", { size: 2, up: ["db-0", "db-1", "db-2"], cut: ["db-1", "db-2"] }, "remove db-2"],
  ["a leader beyond the size", { size: 1, up: ["db-1", "db-0"] }, "transfer db-0"],
  ["a shrink while the pod that stays is away", { size: 1, up: ["db-1", "db-2"], away: ["db-0"] }, "wait"],
  ["data only on a pod that is to go", { size: 1, up: ["db-1"], applicants: ["db-0"] }, "add_learner db-0-new"],
  ["a learner that may yet start", { size: 1, up: ["db-0"], unstartedMs: 20_000 }, "none"],
  ["a learner that never started", { size: 1, up: ["db-0"], unstartedMs: UNSTARTED_REMOVAL_MS }, "remove new"],
  ["an unlisted learner that may yet start", { size: 1, up: ["a"], lists: ["a"], unstartedMs: 20_000 }, "none"],
  ["a wiped member that only a follower lists", { ...WIPED, lists: ["a,b,x", "a,b,c"] }, "remove c"],
  ["its new disk", { ...WIPED, away: [], lists: ["a,b,x", "a,b,c"] }, "add_learner c-new"],
  ["a stalled voter and a spare", { ...STALLED, applicants: ["d"] }, "add_learner d-new"],
  ["a stalled voter and its successor", { ...STALLED, up: ["a", "b", "c", "d"] }, "remove c"],
  ["a stalled learner and a spare", { ...STALLED, learners: ["c"], applicants: ["d"] }, "remove c"],
  ["a shrink to another than the first ordinal", { ...TO_DB_1, up: ["db-1", "db-0"] }, "remove db-0"],
  ["its own leaving", { ...TO_DB_1, up: ["db-2", "db-0", "db-1"] }, "transfer db-1"],
  [
    "a first pod with priority 0",
    { size: 1, up: ["db-1", "db-0"], reported: { "db-0": { priority: 0 } } },
    "transfer db-0",
  ],
  ["a shrink of members that are all marked", { ...TO_DB_1, up: ["db-2", "db-0"] }, "transfer db-0"],
  ["other entries for the same members", {
    size: 2,
    up: ["a", "b"],
    lists: ["a,b", "a,b"],
    reported: { b: { entries: [] } },
  }, "none"],
  ["a shrink with a stalled voter", { ...STALLED, size: 2, stalled: ["b"] }, "remove b"],
])("the leader's decision on %s", (_, situation, expected) => {
  expect(leaderDecides(situation)).toBe(expected);
});

test.each<[string, Situation, string]>([
  ["a typo", { size: 3, up: ["a", "b", "c"], lists: ["a,b,x", "a,b,c", "a,b,c"] }, "LISTS_DIFFER,PEERS_UNMATCHED"],
  [
    "a wiped member that none lists",
    { ...WIPED, lists: ["a,b,x", "a,b,x"] },
    "APPLICANT_UNLISTED,VOTER_AWAY,PEERS_UNMATCHED",
  ],
  ["a wiped member that one size leaves out", { ...WIPED, sizes: [2, 3] }, "SIZES_DIFFER,VOTER_AWAY"],
  ["a wiped member that the other leaves out", { ...WIPED, sizes: [3, 2] }, "SIZES_DIFFER,VOTER_AWAY"],
  ["an entry that may be a member that is away", {
    size: 3,
    up: ["a", "b"],
    away: ["c"],
    lists: ["a,b,x", "a,b,x"],
    reported: { b: { listed: [] } },
  }, "VOTER_AWAY"],
  [
    "a list that contradicts the priorities",
    { size: 1, up: ["a", "b"], lists: ["b", "b"], reported: { b: MARKED } },
    "SHRINK_DISPUTED",
  ],
  ["a stalled voter", STALLED, "VOTERS_UNREADY"],
  ["a stalled quorum and a spare", { ...STALLED, stalled: ["b", "c"], applicants: ["d"] }, "QUORUM_UNREADY"],
  ["a stalled learner", { ...STALLED, learners: ["c"] }, "LEARNER_STALLED"],
  [
    "a spare that only a follower lists",
    { ...STALLED, applicants: ["d"], lists: ["a,b,c", "a,b,c,d", "a,b,c"] },
    "VOTERS_UNREADY,LISTS_DIFFER",
  ],
])("the leader changes nothing for %s, and names the cause", (_, situation, codes) => {
  expect([...new Set(decisionOn(situation).conditions?.map(({ code }) => code))].join()).toBe(codes);
});

test("an empty member says so if no member lists it", () => {
  const flags = { memberId: "a", isLeader: true, hasLeader: true, isReady: true, stalledMs: 0, connectedIds: [] };
  const cluster = { clusterId: "c", appliedIndex: 9, members: [], removed: [], ...flags };
  const own = empty("c", 3);
  const codeFor = (listed: string[] | undefined) =>
    decideEmpty(viewOf([own, empty("a", 3, { stage: "member", cluster, listed })])).conditions![0].code;
  expect([[own.peerUrl], undefined, []].map(codeFor)).toEqual(["JOINING", "JOINING", "APPLICANT_UNLISTED"]);
});

test.each<[number, string[], string]>([
  [3, ["db-0", "db-1", "db-2"], "propose"],
  [3, ["db-1", "db-2", "db-3"], "propose"],
  [3, ["db-0", "db-1"], "wait"],
  [3, ["db-0", "db-1", "db-2", "db-3"], "wait"],
  [3, ["db-0", "db-3", "db-4"], "wait"],
  [3, ["ip-10-0-0-0", "ip-10-0-0-7", "ip-10-0-0-9"], "propose"],
  [1, ["db-0"], "propose"],
  [1, ["db-2"], "wait"],
  [1, ["ip-10-0-0-7"], "propose"],
])("at size %d under one name, the first of the empty %j decides to %s", (size, names, kind) => {
  expect<string>(decideEmpty(viewOf(names.map((name) => empty(name, size)))).kind).toBe(kind);
});

test("empty members that disagree on the size found no cluster", () => {
  const decision = decideEmpty(viewOf([empty("db-0", 3), empty("db-1", 3), empty("db-2", 1)]));
  expect(decision).toMatchObject({ kind: "wait", reason: expect.stringContaining("db-2 has 1") });
});

test("empty members do not found a cluster beside a silent peer, a backup, or data that was set aside", () => {
  const reasonOf = (report: Partial<Report>, view: Partial<View> = {}) => {
    const { kind, conditions, reason } = decideEmpty(viewOf([empty("db", 1, report)], view));
    return `${kind} ${conditions!.map(({ code }) => code)}: ${reason}`;
  };
  expect(reasonOf({}, { silent: [{ address: "db2", reason: "refused" }] })).toMatch(
    /^wait PEERS_SILENT: .*db2 \(refused\)/,
  );
  expect(reasonOf({ backup: "unknown" })).toMatch(/^wait BACKUP_AWAITED: .*to read the backup/);
  expect(reasonOf({ backup: "present" })).toMatch(/^wait BACKUP_FOUND: .*keelson backup restore --from s3:\/\/b/);
  expect(reasonOf({ wasMember: true })).toMatch(/^wait DATA_SET_ASIDE: .*set aside/);
});

test("between two clusters, a wiped member keeps to its own after that has removed its old identity", () => {
  const others = ["a", "b"].map((clusterId) => {
    const flags = { isLeader: true, hasLeader: true, isReady: true, stalledMs: 0, connectedIds: [] };
    const cluster = { clusterId, memberId: "1", appliedIndex: 9, members: [], removed: [], ...flags };
    return empty(`${clusterId}-0`, 3, { stage: "member", cluster });
  });
  expect(decideEmpty(viewOf([empty("b-1", 3), ...others])).kind).toBe("wait");
  expect(decideEmpty(viewOf([empty("b-1", 3, { joins: "b" }), ...others]))).toMatchObject({
    kind: "apply",
    clusterId: "b",
  });
});

test("a higher priority takes leadership only after a learner has caught up, unless the leader's disk has stalled", () => {
  const decide = (hasLearner: boolean, own: Partial<Report> = {}) => {
    const members = ["a", "b", ...hasLearner ? ["c"] : []].map((id) => (
      { id, name: id, peerUrls: [empty(id, 3).peerUrl], isLearner: id === "c" }
    ));
    const reports = members.map(({ id, isLearner }) => {
      const state = { memberId: id, isLeader: id === "a", hasLeader: true, isReady: !isLearner };
      const cluster = {
        clusterId: "c",
        appliedIndex: 9,
        members,
        removed: [],
        stalledMs: 0,
        connectedIds: members.map(({ id }) => id),
        ...state,
      };
      return empty(id, 3, { disk: id, stage: "member", cluster, ...id === "a" ? own : { priority: 2 } });
    });
    const contacts = new Map(members.map(({ id }) => [id, { connectedMs: 9000, awayMs: 0 }]));
    return decideMember(viewOf(reports, { contacts, leadingMs: 9000 })).kind;
  };
  expect(decide(false)).toBe("transfer");
  expect(decide(true)).toBe("wait");
  // A leader with a slow disk transfers the leadership by its own rules, which wait longer.
  expect(decide(false, { hasStalled: true, priority: 0 })).not.toBe("transfer");
});

test("the last member of a shrink founds no second cluster while the others ask for its report", () => {
  const own = empty("db", 1);
  expect(decideEmpty(viewOf([own], { askerIds: [own.disk] })).kind).toBe("propose");
  expect(decideEmpty(viewOf([own], { askerIds: [own.disk, "b2"] })).conditions)
    .toMatchObject([{ code: "PEERS_UNLISTED", facts: { memberIds: ["b2"] } }]);
});
