import { beforeEach, describe, expect, test } from "bun:test";
import {
  COMPACTION_COMPARISONS_MAX,
  CorruptionChecks,
  CorruptionError,
} from "../../../src/member/integrity/corruption.ts";
import type { Keyspace } from "../../../src/state/keyspace/mod.ts";
import type { CorruptionOptions } from "../../../src/member/common/options.ts";
import type { IntegrityRequests, KvHash, PeerHashError, RepairResponse } from "../../../src/member/integrity/parts.ts";
import { TaskGroup } from "../../../src/io/tasks.ts";
import type { KeyValueHash, Store } from "../../../src/state/mvcc/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import type { StatePosition } from "../../../src/member/integrity/position.ts";

/** The checks run on member 1. Each test sets its hashes and the responses of its peers. */
let own: KvHash[];
let peers: Map<bigint, (revision: number) => KvHash | PeerHashError>;
const OWN_POSITION: StatePosition = { index: 30, revision: 20, compactRevision: 10 };
let positions: Map<bigint, StatePosition>;
let compactionHashes: KeyValueHash[];
let isLeader: boolean;
let isReadable: boolean;
let alarms: bigint[];
/** The response of a member that is told that its data differs, and the members that were told. */
let repairAnswer: RepairResponse;
let told: bigint[];
let clock: SimulatedClock;
let tasks: TaskGroup;
let log: RecordingLog;

beforeEach(() => {
  own = [];
  peers = new Map();
  positions = new Map();
  compactionHashes = [];
  isLeader = true;
  isReadable = true;
  alarms = [];
  repairAnswer = "refused";
  told = [];
  clock = new SimulatedClock();
  tasks = new TaskGroup(clock);
  log = new RecordingLog();
});

function at(revision: number, hash: number, compactRevision = 0, storeRevision = revision): KvHash {
  return { hash, hashRevision: revision, compactRevision, revision: storeRevision };
}

function checks(options: Partial<CorruptionOptions> = {}): CorruptionChecks {
  return new CorruptionChecks({
    tasks,
    log,
    keyspace: { store: { compactionHashes } } as unknown as Keyspace,
    peerIds: () => [...peers.keys()],
    memberId: 1n,
    isLeader: () => isLeader,
    hash: () => Promise.resolve(own.length > 1 ? own.shift()! : own[0]),
    ask: {
      hashKv: (to, revision) => Promise.resolve(peers.get(to)!(revision)),
      position: (to) => Promise.resolve(positions.get(to)),
    } as IntegrityRequests,
    wholeState: () => Promise.resolve({ store: {} as Store, position: OWN_POSITION }),
    linearizableRead: (read) => read(isReadable ? undefined : "timeout"),
    raiseAlarm: (id) => Promise.resolve(alarms.push(id) > 0),
    report: (id) => {
      told.push(id);
      return Promise.resolve(repairAnswer);
    },
    timeoutMs: 7000,
    settings: {
      checksAtStart: true,
      intervalMs: 0,
      compactionIntervalMs: 0,
      alarmsAtCompactions: true,
      repairsItself: true,
      ...options,
    },
  });
}

function hasLogged(text: string): boolean {
  return log.with(text).length > 0;
}

describe("before it serves, a member", () => {
  test("finds that the others hold the same", async () => {
    own = [at(10, 5, 3)];
    peers.set(2n, (revision) => (revision === 10 ? at(10, 5, 3, 12) : undefined));
    await checks().checkAtStart();
    expect(hasLogged("initial corruption checking passed; no corruption")).toBe(true);
  });

  test("refuses to serve what another holds differently, unless most hold the same", async () => {
    own = [at(10, 5, 3)];
    peers.set(2n, () => at(10, 6, 3)).set(3n, () => at(10, 5, 3));
    await checks().checkAtStart();
    expect(hasLogged("another member's data differs")).toBe(true);
    own = [at(10, 5, 3)];
    peers.set(3n, () => undefined);
    const failure = checks().checkAtStart();
    expect(failure).rejects.toThrow(CorruptionError);
    expect(failure).rejects.toThrow("1 found data inconsistency with peers");
  });

  test("takes no offence at who is behind, compacted, away, or of another cluster", async () => {
    own = [at(10, 5, 3)];
    peers.set(2n, () => "future_revision").set(3n, () => "compacted").set(4n, () => undefined);
    peers.set(5n, () => "cluster_id_mismatch").set(6n, () => at(10, 6, 4));
    await checks().checkAtStart();
    expect(hasLogged("cannot fetch hash from slow remote peer")).toBe(true);
    expect(hasLogged("found different compact revision values from remote peer")).toBe(true);
  });

  test("asks nobody where it is not asked to", async () => {
    peers.set(2n, () => {
      throw new Error("asked");
    });
    await checks({ checksAtStart: false }).checkAtStart();
    expect(log.lines).toEqual([]);
  });
});

describe("from time to time, a leader", () => {
  test("finds nothing wrong with members that agree, are behind, or have compacted less", async () => {
    own = [at(10, 5, 3)];
    peers.set(2n, () => at(10, 5, 3)).set(3n, () => "future_revision").set(4n, () => at(10, 9, 2));
    await checks().checkAll();
    expect(alarms).toEqual([]);
    expect(hasLogged("finished peer corruption check")).toBe(true);
  });

  test("does not compare where no key is alive: who remembers the hash from a compaction has another", async () => {
    own = [{ ...at(10, 5, 3), hasNoLiveKeys: true }];
    compactionHashes = own;
    peers.set(2n, () => at(10, 6, 3));
    await checks().checkAll();
    await checks().checkCompactions();
    await checks({ checksAtStart: true }).checkAtStart();
    expect(alarms).toEqual([]);
    expect(hasLogged("Skipped peer's hash")).toBe(true);
  });

  test.each([
    ["hashes differ", at(10, 6, 3), "same compact revision then hashes must match"],
    ["one is ahead of it", at(10, 5, 3, 11), "revision from follower must be less than or equal to leader's"],
    ["one has compacted more", at(10, 5, 4), "compact revision from follower must be less than or equal to leader's"],
  ])("raises the alarm where %s", async (_, answer, reason) => {
    own = [at(10, 5, 3)];
    peers.set(2n, () => at(10, 5, 3)).set(3n, () => answer);
    await checks().checkAll();
    expect(alarms).toEqual([3n]);
    expect(hasLogged(reason)).toBe(true);
  });

  test("raises it for itself where its own hash changes, and for the first only of several", async () => {
    own = [at(10, 5, 3), at(10, 6, 3)];
    peers.set(2n, () => at(10, 7, 3));
    await checks().checkAll();
    expect(alarms).toEqual([1n]);
  });

  test("knows nothing where it may have been deposed meanwhile", async () => {
    own = [at(10, 5, 3)];
    peers.set(2n, () => at(10, 6, 3));
    isReadable = false;
    await checks().checkAll();
    expect(alarms).toEqual([]);
  });

  test("does so at its interval, and nobody else does", async () => {
    own = [at(10, 5, 3)];
    peers.set(2n, () => at(10, 6, 3));
    const running = checks({ intervalMs: 1000 });
    running.start();
    isLeader = false;
    await clock.advance(5000);
    expect(alarms).toEqual([]);
    isLeader = true;
    await clock.advance(2000);
    expect(alarms).toEqual([2n, 2n]);
    tasks.stop();
    await clock.advance(5000);
    expect(alarms).toEqual([2n, 2n]);
  });
});

describe("between compactions, a leader", () => {
  const [lagging, ahead] = [{ index: 25, revision: 15, compactRevision: 5 }, { ...OWN_POSITION, revision: 25 }];

  test.each<[string, StatePosition[], bigint[]]>([
    ["accepts members that lag", [lagging, OWN_POSITION], []],
    ["tells a member that has other revisions after the same entries", [lagging, ahead], [3n]],
    ["tells a member at which a compaction failed", [{ ...OWN_POSITION, compactRevision: 5 }, lagging], [2n]],
    ["tells itself where a quorum contradicts it", [ahead, ahead], [1n]],
  ])("%s", async (_, [second, third], expected) => {
    peers.set(2n, () => undefined).set(3n, () => undefined);
    positions.set(2n, second).set(3n, third);
    await checks().checkPositions();
    expect(told).toEqual(expected);
  });
});

describe("after compactions, a leader", () => {
  beforeEach(() => {
    compactionHashes = [at(5, 50, 0), at(8, 80, 5), at(10, 100, 8)];
  });

  const same = (revision: number) =>
    compactionHashes.map((hash) => ({ ...hash, revision: 20 }))
      .find(({ hashRevision }) => hashRevision === revision);

  test("compares the newest one, and not again", async () => {
    const asked: number[] = [];
    peers.set(2n, (revision) => {
      asked.push(revision);
      return same(revision);
    });
    const running = checks();
    await running.checkCompactions();
    await running.checkCompactions();
    expect(asked).toEqual([10]);
    expect(hasLogged("successfully checked hash on whole cluster")).toBe(true);
  });

  test("goes back to one that all members have", async () => {
    peers.set(2n, (revision) => (revision === 10 ? undefined : same(revision)));
    peers.set(3n, (revision) => (revision === 8 ? at(8, 1, 6) : same(revision)));
    const running = checks();
    await running.checkCompactions();
    expect(hasLogged("skipped revision in compaction hash check; was not able to check all peers")).toBe(true);
    expect(alarms).toEqual([]);
    expect(hasLogged("successfully checked hash on whole cluster")).toBe(true);
  });

  test("tells those that differ from a majority, once, and raises no alarm for who repairs itself", async () => {
    repairAnswer = "accepted";
    peers.set(2n, same).set(3n, () => at(10, 1, 8));
    const running = checks();
    await running.checkCompactions();
    await running.checkCompactions();
    expect(told).toEqual([3n]);
    expect(alarms).toEqual([]);
  });

  test("tells them again where they could not find out", async () => {
    repairAnswer = "unknown";
    peers.set(2n, same).set(3n, () => at(10, 1, 8));
    const running = checks();
    await running.checkCompactions();
    await running.checkCompactions();
    expect(told).toEqual([3n, 3n]);
    expect(alarms).toEqual([]);
  });

  test("raises the alarm for those that cannot repair themselves, as members of etcd", async () => {
    peers.set(2n, same).set(3n, () => at(10, 1, 8));
    await checks().checkCompactions();
    expect(alarms).toEqual([3n]);
  });

  test("raises none, and is silent where nothing is new, unless it is asked to compare them", async () => {
    const running = checks({ alarmsAtCompactions: false });
    peers.set(2n, () => at(10, 1, 8));
    await running.checkCompactions();
    peers.set(2n, same).set(3n, () => at(10, 1, 8));
    await running.checkCompactions();
    expect(alarms).toEqual([]);
    const lineCount = log.lines.length;
    compactionHashes.length = 0;
    await running.checkCompactions();
    expect(log.lines.length).toBe(lineCount);
  });

  test("gives up a compaction that some cannot say anything of, unless it is asked to compare them", async () => {
    let askedCount = 0;
    peers.set(2n, () => void askedCount++);
    compactionHashes.splice(0, 2);
    const running = checks({ alarmsAtCompactions: false });
    for (let i = 0; i < 10; i++) await running.checkCompactions();
    expect(askedCount).toBe(COMPACTION_COMPARISONS_MAX);
    compactionHashes.push(at(12, 120, 10));
    await running.checkCompactions();
    expect(askedCount).toBeGreaterThan(COMPACTION_COMPARISONS_MAX);
  });

  test("raises it for itself where the others agree without it", async () => {
    peers.set(2n, () => at(10, 1, 8)).set(3n, () => at(10, 1, 8));
    await checks().checkCompactions();
    expect(alarms).toEqual([1n]);
  });

  test("raises it for all where nobody can tell who is wrong", async () => {
    peers.set(2n, () => at(10, 1, 8));
    await checks().checkCompactions();
    expect(alarms).toEqual([0n]);
  });

  test("that is alone compares nothing", async () => {
    const running = checks({ compactionIntervalMs: 1000 });
    running.start();
    await clock.advance(3000);
    tasks.stop();
    expect(alarms).toEqual([]);
  });
});
