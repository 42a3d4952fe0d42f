import { create, toBinary } from "@bufbuild/protobuf";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { PutRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { ANONYMOUS, type CorruptionOptions, type MemberError } from "../../src/member/mod.ts";
import { NO_ROW, RecordView } from "../../src/state/mvcc/mod.ts";
import { RaftOperation } from "../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../harness/cluster.ts";

/** A put that has been started, and its result. */
export interface Put {
  readonly key: string;
  readonly value: string;
  /** Undefined until the member responds. */
  answer: "done" | MemberError | undefined;
}

export function beginPut({ running }: ClusterMember, key: string, value: string): Put {
  const put: Put = { key, value, answer: undefined };
  const body = toBinary(PutRequestSchema, create(PutRequestSchema, { key: utf8(key), value: utf8(value) }));
  const { facade } = running;
  const call = { isClosed: false };
  const propose = (): void =>
    facade.propose(
      ANONYMOUS,
      RaftOperation.PUT,
      body,
      (outcome, error) => put.answer = error ?? outcome?.error as never ?? "done",
    );
  if (facade.capacity.mustWait(call, body.length)) facade.capacity.wait(call, body.length, propose);
  else propose();
  return put;
}

/** Puts a key at this machine, and waits for the result. */
export async function put(
  cluster: SimulatedCluster,
  machine: ClusterMember,
  key: string,
  value: string,
): Promise<Put["answer"]> {
  const begun = beginPut(machine, key, value);
  await cluster.until(() => begun.answer !== undefined);
  return begun.answer;
}

/** Reads the key directly from the machine's MVCC store. Returns undefined if it does not exist. */
export function valueAt({ running }: ClusterMember, key: string): string | undefined {
  const { store } = running.keyspace;
  const row = store.getRow(utf8(key), 0);
  if (row === NO_ROW) return undefined;
  const record = new RecordView();
  store.readRecord(row, record);
  return utf8Text(record.bytes.slice(record.valueStart, record.valueEnd));
}

/** Starts a linearizable read. `result` later becomes the value, "nothing" for a missing key, or the error. */
export function beginRead(machine: ClusterMember, key: string): { result: string | undefined } {
  const read: { result: string | undefined } = { result: undefined };
  machine.running.linearizableRead((error) => read.result = error ?? valueAt(machine, key) ?? "nothing");
  return read;
}

export async function read(cluster: SimulatedCluster, machine: ClusterMember, key: string): Promise<string> {
  const begun = beginRead(machine, key);
  await cluster.until(() => begun.result !== undefined);
  return begun.result!;
}

/** Waits until every running member has applied the highest commit index. It does not compare their data. */
export async function untilEqual(cluster: SimulatedCluster): Promise<void> {
  const running = () => cluster.machines.filter(({ member }) => member !== undefined).map(({ running }) => running);
  await cluster.until(() => {
    const statuses = running().map(({ raftStatus }) => raftStatus);
    const last = Math.max(...statuses.map(({ commitIndex }) => commitIndex));
    return statuses.every(({ appliedIndex, commitIndex }) => appliedIndex === last && commitIndex === last);
  });
}

/** Starts a cluster of `count` members, and puts five keys. */
export async function startWithKeys(corruptionChecks: CorruptionOptions, count: number): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start(count, { corruptionChecks });
  const leader = await cluster.untilLeader();
  for (let i = 0; i < 5; i++) await put(cluster, leader, `key${i}`, "value");
  await untilEqual(cluster);
  if (corruptionChecks.compactionIntervalMs > 0 || corruptionChecks.checksAtStart) {
    await cluster.until(() => cluster.machines.every(({ running }) => running.hasAgreed));
  }
  return cluster;
}

/** Flips a bit of the value of "key2" in one member's memory. */
export function damage({ running }: ClusterMember): void {
  const { store } = running.keyspace;
  const record = new RecordView();
  store.readRecord(store.getRow(utf8("key2"), 0), record);
  record.bytes[record.valueStart] ^= 1;
}

/** Limits these disks to 4 MB, and fills them with another file until `size` bytes are free. */
export async function leaveFree(cluster: SimulatedCluster, size: number, ...machines: ClusterMember[]): Promise<void> {
  for (const { disk } of machines) {
    disk.capacity = 4e6;
    const other = await cluster.wait(disk.open("other", { write: true, create: true }));
    await cluster.wait(other.truncate(0));
    await cluster.wait(other.allocate(disk.room - size));
    await cluster.wait(other.close());
  }
  await cluster.clock.advance(1300);
}
