/** Members whose large values are on their disks only, and ways to damage those. */
import { create, toBinary } from "@bufbuild/protobuf";
import { expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import {
  CompactionRequestSchema,
  Compare_CompareTarget,
  PutRequestSchema,
  TxnRequestSchema,
} from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { ANONYMOUS, type MemberOptions } from "../../../src/member/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { put, untilEqual, valueAt } from "../cluster_support.ts";

export const DATABASE = "data/member/snap/db";
export const SCRUB = { intervalMs: 1000, bytesPerSecond: 10_000_000 };
/** Enough for several checksummed chunks, so that the first keys share none with the pages that a start reads. */
export const KEY_COUNT = 12;

export function valueOf(index: number): string {
  return `value of key${index};`.padEnd(20_000, "x");
}

export async function startFilled(count: number, options: Partial<MemberOptions> = {}): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start(count, { valueCacheSize: 1, walSegmentSize: 1 << 19, ...options });
  const leader = await cluster.untilLeader();
  for (let i = 0; i < KEY_COUNT; i++) await put(cluster, leader, `key${i}`, valueOf(i));
  await untilEqual(cluster);
  for (const { running } of cluster.machines) await cluster.wait(running.defragment());
  await cluster.clock.advance(300);
  return cluster;
}

export function positionOf({ disk }: ClusterMember, index: number): number {
  const position = Buffer.from(disk.contents().get(DATABASE)!).indexOf(`value of key${index};`);
  expect(position).toBeGreaterThan(0);
  return position + 100;
}

export async function flipBit({ disk }: ClusterMember, position: number): Promise<void> {
  const file = await disk.open(DATABASE, { write: true });
  await file.writeDurable(Uint8Array.of(disk.contents().get(DATABASE)![position] ^ 1), position);
  await file.close();
}

export function damageValue(machine: ClusterMember, index: number): Promise<void> {
  return flipBit(machine, positionOf(machine, index));
}

/** Reads a value as a request does. Resolves to the error, if any. */
export async function loadValue(
  cluster: SimulatedCluster,
  { running }: ClusterMember,
  index: number,
): Promise<unknown> {
  const { store } = running.keyspace;
  let isDone = false;
  const load = store.load([store.getRow(utf8(`key${index}`), 0)], "scan", () => isDone = true);
  await cluster.until(() => isDone || load.isDone);
  await cluster.clock.advance(0);
  const { error } = load;
  load.release();
  return error;
}

export function isWell({ running }: ClusterMember): boolean {
  return !running.conditions.some(({ code }) => code === "DAMAGED");
}

export function expectAllValues(machine: ClusterMember): void {
  for (let i = 0; i < KEY_COUNT; i++) expect(valueAt(machine, `key${i}`) === valueOf(i)).toBe(true);
}

export async function compactAll(
  cluster: SimulatedCluster,
  { running: { facade, keyspace } }: ClusterMember,
): Promise<void> {
  const request = create(CompactionRequestSchema, { revision: BigInt(keyspace.store.revision) });
  await cluster.clockUntilSettled((settle) =>
    facade.propose(ANONYMOUS, RaftOperation.COMPACTION, toBinary(CompactionRequestSchema, request), settle)
  );
}

/** Proposes an entry whose effect depends on a value: a put that keeps it, or a transaction that sets "swapped" if it is intact. */
export function proposeUseOf({ running: { facade } }: ClusterMember, index: number, use: "keep" | "compare"): void {
  const key = utf8(`key${index}`);
  if (use === "keep") {
    const body = toBinary(PutRequestSchema, create(PutRequestSchema, { key, ignoreValue: true }));
    return facade.propose(ANONYMOUS, RaftOperation.PUT, body, () => {});
  }
  const txn = create(TxnRequestSchema, {
    compare: [{
      key,
      target: Compare_CompareTarget.VALUE,
      targetUnion: { case: "value", value: utf8(valueOf(index)) },
    }],
    success: [{ request: { case: "requestPut", value: { key: utf8("swapped"), value: utf8("yes") } } }],
  });
  facade.propose(ANONYMOUS, RaftOperation.TXN, toBinary(TxnRequestSchema, txn), () => {});
}
