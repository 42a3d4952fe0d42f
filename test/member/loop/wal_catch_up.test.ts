import { expect, test } from "bun:test";
import type { Disk } from "../../../src/io/disk.ts";
import { forwardedDisk, forwardedFile } from "../../../src/io/disk_forward.ts";
import { silentLogger } from "../../../src/io/log.ts";
import type { LogHold } from "../../../src/member/cluster/mod.ts";
import { WalCatchUp } from "../../../src/member/loop/mod.ts";
import {
  EMPTY_CONF_STATE,
  type Entry,
  EntryType,
  type Message,
  MessageType,
  newMessage,
  Raft,
  RaftLog,
} from "../../../src/cluster/raft/mod.ts";
import { purgeSegments, Wal } from "../../../src/storage/wal/mod.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { stoppedClock } from "../../storage/wal/lifetimes.ts";

const [LEADER, FOLLOWER] = [1n, 2n];
const confState = { ...EMPTY_CONF_STATE, voters: [LEADER, FOLLOWER, 3n] };
const GB = 1e9;

/** Entries [first, last] of a term. */
function entries(first: number, last: number, term: number, size = 100): Entry[] {
  const data = new Uint8Array(size).fill(term);
  return Array.from({ length: last - first + 1 }, (_, i) => ({ term, index: first + i, type: EntryType.NORMAL, data }));
}

/** A leader whose WAL has entries 11 to 40 of term 2 overwritten, and whose memory begins at entry 90. */
const WRITTEN = [entries(1, 10, 1), entries(11, 40, 2), entries(11, 30, 1), entries(31, 100, 3)];
const COMMITTED = [...entries(1, 30, 1), ...entries(31, 100, 3)];

function raftOf(id: bigint, log: readonly Entry[], commit: number): Raft {
  const raftLog = new RaftLog();
  for (const entry of log) raftLog.append(entry);
  return new Raft({
    ...{ id, log: raftLog, hardState: { term: 3, vote: 0n, commit }, confState, applied: commit },
    ...{ random: () => 0, electionTicks: 10, committedSizeMax: 1 << 20 },
  });
}

class Pair {
  readonly disk = new SimulatedDisk({ seed: 1 });
  readonly leader: Raft;
  readonly catchUp: WalCatchUp;
  readonly warnings: string[] = [];
  readonly sent: Message[] = [];
  snapshotSize = GB;
  hold: LogHold | undefined;
  openCount = 0;
  /** Reads wait for it. */
  gate: Promise<void> | undefined;

  private constructor(committed: readonly Entry[]) {
    this.leader = raftOf(LEADER, committed, committed.length);
    const disk: Disk = {
      ...forwardedDisk(this.disk),
      open: async (path) => {
        const file = await this.disk.open(path);
        this.openCount++;
        return {
          ...forwardedFile(file),
          read: async (target, position) => (await this.gate, file.read(target, position)),
          close: () => (this.openCount--, file.close()),
        };
      },
    };
    this.catchUp = new WalCatchUp({
      options: { disk, clock: stoppedClock, log: { ...silentLogger, warn: (text) => void this.warnings.push(text) } },
      raft: this.leader,
      walDirectory: "wal",
      snapshotSize: () => this.snapshotSize,
      snapshotHold: () => this.hold,
      wake() {},
    });
  }

  static async start(written = WRITTEN, committed = COMMITTED): Promise<Pair> {
    const pair = new Pair(committed);
    const { disk, leader, catchUp } = pair;
    const options = { directory: "wal", clock: stoppedClock, log: silentLogger, segmentSize: 1024 };
    const wal = await Wal.create(disk, { ...options, metadata: { memberId: LEADER, clusterId: 9n } });
    for (const run of written) {
      for (let at = 0; at < run.length; at += 5) await wal.append(undefined, run.slice(at, at + 5), true);
    }
    await wal.close();
    const offset = committed.length - 10;
    catchUp.onCompacting(offset);
    leader.log.compact(offset);
    leader.offerOlderLog(catchUp);
    leader.offerSnapshot({ index: committed.length, term: 3, confState, data: new Uint8Array() });
    leader.campaign();
    for (const message of leader.ready().appendResponses) leader.step(message);
    leader.step({ ...newMessage(MessageType.VOTE_RESPONSE, LEADER), from: 3n, term: leader.term });
    return pair;
  }

  /** Exchanges messages until there are none. `delivers` may lose those to the follower. */
  async run(follower: Raft, delivers: (message: Message) => boolean = () => true): Promise<void> {
    for (let idleCount = 0; idleCount < 200; idleCount++) {
      this.catchUp.resume();
      for (const message of this.leader.ready().messages) {
        if (message.to !== FOLLOWER) continue;
        idleCount = 0;
        this.sent.push(message);
        if (message.type !== MessageType.SNAPSHOT && delivers(message)) follower.step(message);
      }
      const { messages, appendResponses } = follower.ready();
      for (const message of [...messages, ...appendResponses]) {
        (message.to === LEADER ? this.leader : follower).step(message);
      }
      for (let turn = 0; turn < 10; turn++) await undefined;
    }
  }

  get snapshotCount(): number {
    return this.sent.filter(({ type }) => type === MessageType.SNAPSHOT).length;
  }

  purge(): Promise<void> {
    const options = { directory: "wal", countMax: 1, firstNeeded: Infinity, log: silentLogger };
    return purgeSegments(this.disk, { ...options, retention: this.catchUp });
  }
}

function behind(): Raft {
  return raftOf(FOLLOWER, COMMITTED.slice(0, 5), 5);
}

test("a follower gets the committed entries from the WAL, and none that was overwritten", async () => {
  const pair = await Pair.start();
  const follower = behind();
  await pair.run(follower);
  expect(follower.log.slice(0, 100)).toEqual(COMMITTED);
  expect([pair.snapshotCount, pair.warnings]).toEqual([0, []]);
  expect(pair.openCount).toBe(1);
  for (let tick = 0; tick <= 100; tick++) pair.catchUp.tick();
  await pair.run(follower);
  expect(pair.openCount).toBe(0);
});

test("a follower's divergent entries are skipped by term, not one probe at a time", async () => {
  const pair = await Pair.start();
  const follower = raftOf(FOLLOWER, [...entries(1, 10, 1), ...entries(11, 80, 2)], 10);
  await pair.run(follower);
  expect(follower.log.slice(0, 100)).toEqual(COMMITTED);
  expect(pair.sent.filter(({ type, index }) => type === MessageType.APPEND && index > 10 && index < 90).length)
    .toBeLessThan(30);
  expect(pair.snapshotCount).toBe(0);
});

test("entries that were lost on the way are read again", async () => {
  const pair = await Pair.start();
  const follower = behind();
  let count = 0;
  await pair.run(follower, ({ entries }) => entries.length === 0 || ++count !== 3);
  expect(follower.log.slice(0, 100)).toEqual(COMMITTED);
  expect([pair.snapshotCount, pair.openCount]).toEqual([0, 1]);
});

test("heartbeats continue during a read, and a stop waits for it", async () => {
  const pair = await Pair.start();
  const gate = Promise.withResolvers<void>();
  pair.gate = gate.promise;
  const follower = behind();
  await pair.run(follower);
  pair.leader.tick();
  await pair.run(follower);
  expect(pair.sent.some(({ type }) => type === MessageType.HEARTBEAT)).toBe(true);
  expect([follower.log.lastIndex, pair.snapshotCount, pair.openCount]).toEqual([5, 0, 1]);
  const stopped = pair.catchUp.stop();
  gate.resolve();
  await stopped;
  expect(pair.openCount).toBe(0);
});

test("a follower that acknowledges nothing is sent a limited number of bytes", async () => {
  const large = entries(1, 32, 3, 500_000);
  const pair = await Pair.start([large], large);
  await pair.run(
    raftOf(FOLLOWER, large.slice(0, 2), 2),
    ({ entries, index }) => entries.length === 0 && index <= 2 || index >= 32,
  );
  expect(pair.sent.flatMap(({ entries }) => entries).filter(({ index }) => index <= 32).length).toBeWithin(16, 20);
});

test("a small database and an empty follower mean a snapshot", async () => {
  const small = await Pair.start();
  small.snapshotSize = 50e6;
  await small.run(behind());
  const large = await Pair.start();
  await large.run(raftOf(FOLLOWER, [], 0));
  expect([small.snapshotCount, large.snapshotCount, small.warnings, large.warnings]).toEqual([1, 1, [], []]);
});

for (const fault of ["missing", "damaged", "cut short"]) {
  test(`a segment that is ${fault} means a snapshot and a warning`, async () => {
    const pair = await Pair.start();
    const path = `wal/${(await pair.disk.list("wal")).at(-5)}`;
    const content = pair.disk.contents().get(path)!.slice();
    if (fault === "missing") await pair.disk.remove(path);
    else pair.disk.place(path, fault === "damaged" ? content.fill(0xff, 600, 601) : content.fill(0, 512));
    const follower = behind();
    await pair.run(follower);
    expect(follower.log.slice(0, follower.log.lastIndex)).toEqual(COMMITTED.slice(0, follower.log.lastIndex));
    expect(pair.warnings).toEqual(["cannot read the WAL for a follower; sending a snapshot instead"]);
    expect([pair.snapshotCount, pair.openCount]).toEqual([1, 0]);
    // The entries behind that snapshot do not depend on the WAL.
    pair.hold = { index: 100, snapshotSize: GB };
    expect(pair.catchUp.memoryHold).toBe(pair.hold);
  });
}

test("segments are retained for a follower, unless space is low", async () => {
  const roomy = await Pair.start();
  await roomy.purge();
  await roomy.run(behind());
  expect([roomy.snapshotCount, roomy.warnings]).toEqual([0, []]);

  const full = await Pair.start();
  full.disk.capacity = 1.5 * GB;
  await full.purge();
  await full.purge();
  expect(await full.disk.list("wal")).toHaveLength(1);
  await full.run(behind());
  expect(full.snapshotCount).toBe(1);
  expect(full.warnings).toEqual([expect.stringContaining("disk space is low")]);
  full.hold = { index: 101, snapshotSize: GB };
  expect(full.catchUp.memoryHold).toBe(full.hold);
});

test("entries are given up when they are larger than a snapshot, but not while one is on its way", async () => {
  const pair = await Pair.start();
  const { leader: { log }, catchUp } = pair;
  const write = (gigabytes: number) => {
    for (const entry of entries(log.lastIndex + 1, log.lastIndex + gigabytes * 1000, 4, 1e6)) log.append(entry);
    catchUp.onCompacting(log.lastIndex);
    log.compact(log.lastIndex);
  };
  write(0.9);
  expect(catchUp.termOrNone(5)).toBe(1);
  pair.hold = { index: log.lastIndex, snapshotSize: GB };
  write(3);
  expect([catchUp.termOrNone(5), catchUp.termOrNone(pair.hold.index)]).toEqual([-1, 4]);
  expect(catchUp.memoryHold).toBeUndefined();
  expect(await catchUp.firstRetainedIndex()).toBeWithin(pair.hold.index - 2, pair.hold.index + 2);
  const { index } = pair.hold;
  pair.hold = undefined;
  write(0.01);
  expect(catchUp.termOrNone(index)).toBe(-1);
});
