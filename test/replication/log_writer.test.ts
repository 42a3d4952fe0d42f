import { expect, test } from "bun:test";
import { EMPTY_CONF_STATE, type Entry, type HardState, type Ready } from "../../src/cluster/raft/mod.ts";
import { silentLogger } from "../../src/io/log.ts";
import { LogWriter, StateReplaced } from "../../src/replication/log_writer.ts";
import type { DriverParts } from "../../src/replication/parts.ts";
import { findSnapshot, Wal, type WalSnapshot } from "../../src/storage/wal/mod.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { type Operation, SimulatedDisk } from "../harness/simulated_disk.ts";

const options = { directory: "wal", clock: new SimulatedClock(), log: silentLogger, segmentSize: 65_536 };
const snapshot = { index: 10, term: 3, confState: { ...EMPTY_CONF_STATE, voters: [7n] }, data: new Uint8Array(0) };

/** Entries [first, last] of a term. Each is longer than a sector, so that a write can be torn between them. */
function entries(first: number, last: number, term: number): Entry[] {
  const data = new Uint8Array(600).fill(term);
  return Array.from({ length: last - first + 1 }, (_, i) => ({ term, index: first + i, type: 0, data }));
}

/** What a power loss could leave at any moment while a log of term 1 is replaced by the snapshot and entries 11 to 13. */
async function interruptedReplacements(lastIndex: number): Promise<SimulatedDisk[]> {
  let copies: SimulatedDisk[] | undefined = undefined;
  const fault = ({ kind }: Operation): undefined => {
    if (kind === "sync") { for (let seed = 0; seed < 50; seed++) copies?.push(disk.copy({ seed })); }
  };
  const disk: SimulatedDisk = new SimulatedDisk({ seed: 1, fault });
  const wal = await Wal.create(disk, { ...options, metadata: { memberId: 7n, clusterId: 9n } });
  await wal.append({ term: 1, vote: 0n, commit: 0 }, entries(1, lastIndex, 1), true);
  copies = [];
  await new Promise((onWritten, onFailed) => {
    const ignore = (): void => {};
    const writer = new LogWriter({
      ...{ wal, onWritten, onFailed, saveSnapshot: ignore, onReplacing: ignore, onReplaced: ignore },
      ...{
        raft: { hardState: { term: 1, vote: 0n, commit: 0 } },
        replica: {},
        sender: { onSkipped: ignore },
        timeline: { onWriteBegun: ignore, onWritten: ignore },
      },
    } as unknown as DriverParts);
    const hardState = { term: 3, vote: 0n, commit: 12 };
    writer.add({ snapshot, entries: entries(11, 13, 3), hardState } as unknown as Ready);
    writer.start();
  });
  return copies;
}

/** The terms of the entries that a start finds, after the index of its snapshot. */
async function found(disk: SimulatedDisk): Promise<string> {
  const from = await findSnapshot(disk, "wal") ?? { index: 0, term: 0 }, committed: Entry[] = [];
  const visitor = { metadata() {}, entry: (entry: Entry) => void committed.push(entry) };
  const { wal, tail } = await Wal.open(disk, { ...options, from }, visitor);
  await wal.close();
  return `${from.index}:${[...committed, ...tail].map(({ term }) => term).join("")}`;
}

test.each([5, 12])("a crash leaves either the old log of %i entries or the received snapshot", async (lastIndex) => {
  const logs = new Set<string>();
  for (const disk of await interruptedReplacements(lastIndex)) logs.add(await found(disk).catch(String));
  expect([...logs].sort()).toEqual([`0:${"1".repeat(lastIndex)}`, "10:", "10:3", "10:33", "10:333"]);
});

test("a checkpoint's record that overtakes queued writes stays committed, and takes no later term with it", async () => {
  const states: string[] = [], ignore = (): void => {}, data = new Uint8Array(4 << 20);
  const raft = { hardState: { term: 1, vote: 0n, commit: 0 }, durableIndex: 0 };
  const append = ({ term, commit }: HardState) => Promise.resolve(void states.push(`${term}/${commit}`));
  const writer = new LogWriter({
    ...{ raft, replica: { appliedIndex: 3 }, timeline: { onWriteBegun: ignore, onWritten: ignore } },
    ...{
      wake: ignore,
      wal: { append, saveSnapshot: ignore, releaseTo: ignore },
      onWritten: () => raft.durableIndex ||= 1,
    },
  } as unknown as DriverParts);
  for (const [index, term, commit] of [[1, 1, 0], [2, 1, 0], [3, 2, 3]]) {
    const hardState = raft.hardState = { term, vote: 0n, commit };
    writer.add({ entries: [{ term, index, type: 0, data }], hardState, mustSync: true } as unknown as Ready);
  }
  writer.start();
  await writer.whenDurable({ index: 1 });
  const recorded = writer.record({ ...snapshot, index: 1, term: 1 });
  while (writer.unwrittenSize > 0) await Promise.resolve(writer.start());
  await recorded;
  expect(states).toEqual(["1/0", "1/1", "1/1", "2/3"]);
});

/** A member has applied entry 2, which still waits for the WAL. `events` lists what the writer has finished or begun. */
function writerBehindState() {
  const events: string[] = [], ignore = (): void => {}, hardState = { term: 1, vote: 0n, commit: 1 };
  const raft = { hardState, durableIndex: 1 }, replica = { appliedIndex: 2, isInstalling: false };
  const written = Promise.withResolvers<void>();
  const finish = (event: string) => Promise.resolve().then(() => void events.push(event));
  const writer = new LogWriter({
    ...{ raft, replica, timeline: { onWriteBegun: ignore, onWritten: ignore }, saveSnapshot: ignore },
    wal: {
      append: ({ commit }: HardState) => finish(`commit ${commit}`),
      saveSnapshot: ({ index }: WalSnapshot) => finish(`record ${index}`),
      releaseTo: ignore,
    },
    onReplacing: () => replica.isInstalling = true,
    sender: { onSkipped: ignore },
    onReplaced: () => events.push("install"),
    wake: ignore,
    onWritten: written.resolve,
  } as unknown as DriverParts);
  writer.add({ entries: entries(2, 2, 1), mustSync: true } as unknown as Ready);
  const receiveSnapshot = (): void => {
    raft.durableIndex = 0;
    writer.add({ snapshot, entries: [], hardState: { term: 3, vote: 0n, commit: 10 } } as unknown as Ready);
  };
  const record = () => writer.record({ ...snapshot, index: 1, term: 1 }).catch((error) => error);
  return { writer, events, receiveSnapshot, record, written: written.promise };
}

test("a received snapshot is installed only after the WAL has committed its record", async () => {
  const { writer, events, receiveSnapshot, written } = writerBehindState();
  receiveSnapshot();
  writer.start();
  await written;
  expect(events).toEqual(["record 10", "commit 10", "install"]);
});

test("a received snapshot drops a checkpoint's record that waits", async () => {
  const { writer, receiveSnapshot, record } = writerBehindState(), recorded = record();
  receiveSnapshot();
  writer.start();
  expect(await recorded).toBeInstanceOf(StateReplaced);
});

test("a checkpoint's record is refused while a received snapshot is queued or being installed", async () => {
  const { writer, receiveSnapshot, record, written } = writerBehindState();
  receiveSnapshot();
  const whileQueued = record();
  writer.start();
  await written;
  const whileInstalling = record();
  writer.start();
  expect([await whileQueued, await whileInstalling]).toEqual([expect.any(StateReplaced), expect.any(StateReplaced)]);
});

test("a stop reports that the WAL lacks applied entries that a received snapshot has superseded", async () => {
  const { writer, events, receiveSnapshot } = writerBehindState();
  receiveSnapshot();
  await writer.stop();
  expect([await writer.writeApplied(), events]).toEqual([undefined, []]);
});
