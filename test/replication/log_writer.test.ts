import { expect, test } from "bun:test";
import { EMPTY_CONF_STATE, type Entry, EntryType, type Message, MessageType } from "../../src/cluster/raft/mod.ts";
import { StateReplaced } from "../../src/replication/mod.ts";
import { findSnapshot, Wal } from "../../src/storage/wal/mod.ts";
import { type Operation, SimulatedDisk } from "../harness/simulated_disk.ts";
import { until } from "../harness/until.ts";
import { append, message, startFollower, WAL } from "./follower.ts";

const confState = { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] };
const snapshot = { index: 10, term: 3, confState, data: new Uint8Array(0) };
const SNAPSHOT = message(MessageType.SNAPSHOT, { term: 3, snapshot });

/** What a power loss could leave at any moment while a log of term 1 is replaced by the snapshot and entries 11 to 13. */
async function interruptedReplacements(lastIndex: number): Promise<SimulatedDisk[]> {
  let copies: SimulatedDisk[] | undefined = undefined;
  const fault = ({ kind }: Operation): undefined => {
    if (kind === "sync") { for (let seed = 0; seed < 50; seed++) copies?.push(disk.copy({ seed })); }
  };
  const disk: SimulatedDisk = new SimulatedDisk({ seed: 1, fault });
  const { receive, write } = await startFollower({ disk });
  receive(append(1, lastIndex));
  await write();
  copies = [];
  receive(SNAPSHOT, append(11, 13, { term: 3, commit: 12 }));
  await write();
  return copies;
}

/** The terms of the entries that a start finds, after the index of its snapshot. */
async function found(disk: SimulatedDisk): Promise<string> {
  const from = await findSnapshot(disk, "wal") ?? { index: 0, term: 0 };
  const committed: Entry[] = [];
  const visitor = { metadata() {}, entry: (entry: Entry) => void committed.push(entry) };
  const { wal, tail } = await Wal.open(disk, { ...WAL, from }, visitor);
  await wal.close();
  return `${from.index}:${[...committed, ...tail].map(({ term }) => term).join("")}`;
}

test.each([5, 12])("a crash leaves either the old log of %i entries or the received snapshot", async (lastIndex) => {
  const logs = new Set<string>();
  for (const disk of await interruptedReplacements(lastIndex)) logs.add(await found(disk).catch(String));
  expect([...logs].sort()).toEqual([`0:${"1".repeat(lastIndex)}`, "10:", "10:3", "10:33", "10:333"]);
});

/** The WAL has entries 1 and 2, and no commit index. From then on, `events` lists what it has finished. */
async function followerWithTwoEntries() {
  const events: string[] = [];
  const follower = await startFollower({ onReplaced: () => void events.push("install") });
  const { wal, driver } = follower;
  const appendTo = wal.append.bind(wal);
  const save = wal.saveSnapshot.bind(wal);
  follower.receive(append(1, 2));
  await follower.write();
  wal.append = (state, ...rest) =>
    appendTo(state, ...rest).then(() => void events.push(`${state?.term}/${state?.commit}`));
  wal.saveSnapshot = (record) => save(record).then(() => void events.push(`record ${record.index}`));
  const record = () => driver.recordCheckpoint({ index: 2, term: 1, confState }).catch((error) => error);
  return { ...follower, events, record };
}

test("a checkpoint's record that overtakes queued writes stays committed, and takes no later term with it", async () => {
  const { receive, write, events, record } = await followerWithTwoEntries();
  // This entry fills a write of its own.
  receive(append(3, 3, { commit: 1 }, new Uint8Array(4 << 20)));
  receive(append(4, 4, { term: 2, logTerm: 1, commit: 4 }));
  await Promise.all([record(), write()]);
  expect(events).toEqual(["1/2", "record 2", "1/2", "2/4"]);
});

/** Entry 3 is applied, and still waits for the WAL. */
async function followerAheadOfWal() {
  const follower = await followerWithTwoEntries();
  follower.receive(append(3, 3, { commit: 3 }));
  return follower;
}

test("a state is durable once the WAL has its entries", async () => {
  const { driver, write, events } = await followerAheadOfWal();
  const wait = (index: number) =>
    driver.whenDurable({ index }).then(({ value }) => events.push(`durable ${value.index}`));
  await Promise.all([wait(3), wait(2), write()]);
  expect(events).toEqual(["durable 2", "1/3", "durable 3"]);
});

test("a received snapshot is installed only after the WAL has committed its record", async () => {
  const { receive, write, events } = await followerAheadOfWal();
  receive(SNAPSHOT);
  await write();
  expect(events).toEqual(["record 10", "3/10", "install"]);
});

test("a received snapshot drops a checkpoint's record that waits, and a wait for the old entries", async () => {
  const { driver, receive, write, record } = await followerAheadOfWal();
  const outcomes = Promise.all([record(), driver.whenDurable({ index: 3 }).catch((error) => error)]);
  receive(SNAPSHOT);
  await write();
  expect(await outcomes).toEqual([expect.any(StateReplaced), expect.any(StateReplaced)]);
});

test("a checkpoint's record is refused while a received snapshot is queued or being installed", async () => {
  const { receive, write, record } = await followerAheadOfWal();
  receive(SNAPSHOT);
  const whileQueued = record();
  await write();
  const whileInstalling = record();
  await write();
  expect([await whileQueued, await whileInstalling]).toEqual([expect.any(StateReplaced), expect.any(StateReplaced)]);
});

test("a stop reports that the WAL lacks applied entries that a received snapshot has superseded", async () => {
  const { driver, receive, events } = await followerAheadOfWal();
  receive(SNAPSHOT);
  await driver.stop();
  expect([await driver.writeApplied(), events]).toEqual([undefined, []]);
});

test("a stop ends the waits for the WAL, and a state is durable again once the applied entries are written", async () => {
  const { driver, record, events } = await followerAheadOfWal();
  const wait = () => driver.whenDurable({ index: 3 }).catch(() => "no");
  const waiting = [wait(), record().then((error) => error && "no")];
  await driver.stop();
  expect(await Promise.all([...waiting, wait()])).toEqual(["no", "no", "no"]);
  await driver.writeApplied();
  expect([await wait(), events]).toMatchObject([{ value: { index: 3 } }, ["1/3"]]);
});

/** An append whose entries are membership changes at the indexes in `changes`. */
function withChanges(first: number, last: number, changes: number[], fields: Partial<Message>): Message {
  const { entries, ...rest } = append(first, last, fields);
  const typeAt = (index: number) => changes.includes(index) ? EntryType.CONF_CHANGE : EntryType.NORMAL;
  return { ...rest, entries: entries.map((entry) => ({ ...entry, type: typeAt(entry.index) })) };
}

test.each([
  ["in one append", [withChanges(1, 6, [2, 3, 5], { commit: 6 })]],
  ["from a leader whose commit index is behind", [withChanges(1, 6, [2, 3, 5], { commit: 0 })]],
  ["in one append each", [1, 2, 3, 4].map((index) => withChanges(index, index, [2, 3, 4], { commit: index - 1 }))],
  ["before their replacement", [
    withChanges(1, 5, [2, 4], {}),
    withChanges(3, 6, [6], { term: 2, logTerm: 1, commit: 5 }),
  ]],
])("no crash leaves two membership changes beyond the WAL's commit index if they arrive %s", async (_, appends) => {
  const copies: SimulatedDisk[] = [];
  let isWatching = false;
  const fault = ({ kind }: Operation): undefined => {
    if (isWatching && kind === "sync") { for (let seed = 0; seed < 30; seed++) copies.push(disk.copy({ seed })); }
  };
  const disk: SimulatedDisk = new SimulatedDisk({ seed: 1, fault });
  const { receive, write } = await startFollower({ disk });
  isWatching = true;
  for (const one of appends) receive(one);
  await write();
  const counts = new Set<number>();
  for (const copy of [...copies, disk.kill({ seed: 1 })]) {
    const { tail } = await Wal.open(copy, { ...WAL, from: { index: 0, term: 0 } }, { metadata() {}, entry() {} });
    counts.add(tail.filter(({ type }) => type !== EntryType.NORMAL).length);
  }
  expect([...counts].sort()).toEqual([0, 1]);
});

test("a commit index is not durable if its write begins at a higher index than an entry that it replaces", async () => {
  const { receive, write, wal } = await followerWithTwoEntries();
  receive(append(3, 3), append(1, 2, { term: 2, commit: 2 }));
  await write();
  expect(wal.durableCommit).toBe(0);
});

test("a membership change, and all behind it, is applied once its commit index is durable", async () => {
  const { receive, write, replica, wal } = await startFollower();
  receive(withChanges(1, 2, [2], { commit: 1 }));
  await write();
  receive(append(3, 3, { commit: 3 }));
  expect([replica.appliedIndex, wal.durableCommit]).toEqual([1, 1]);
  await write();
  receive();
  expect([replica.appliedIndex, wal.durableCommit]).toEqual([3, 2]);
});

test("Raft has a snapshot's configuration before the install, also if a membership change follows it", async () => {
  const other = { ...snapshot, confState: { ...confState, voters: [1n, 2n, 4n] } };
  const { raft, driver, receive, replica } = await startFollower();
  receive(message(MessageType.SNAPSHOT, { term: 3, snapshot: other }), withChanges(11, 13, [12], { term: 3 }));
  driver.startWrite();
  await until(() => !driver.writes.isWriting);
  expect([replica.isInstalling, raft.confState.voters]).toEqual([true, [1n, 2n, 4n]]);
});
