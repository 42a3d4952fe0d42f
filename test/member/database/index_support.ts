/** A member with an index file at a small size, and what its tests compare. */
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { TestMember } from "../../harness/member.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

export const DB = "data/member/snap/db";
export const INDEX = "data/member/index";
export const NEXT_INDEX = "data/member/index.tmp";
const LEASE = 7n;

export type Files = ReadonlyMap<string, Uint8Array>;

export interface Started {
  readonly server: TestMember;
  readonly log: RecordingLog;
}

/** Checkpoints are made only on request. */
export async function start(disk = new SimulatedDisk({ seed: 1 }), indexedSizeMin = 1): Promise<Started> {
  const log = new RecordingLog();
  return { server: await TestMember.start({ disk, member: { log, indexedSizeMin } }), log };
}

export async function put(server: TestMember, key: string, value: string, lease = 0n): Promise<void> {
  await server.call(KV.method.put, { key: utf8(key), value: utf8(value), lease });
}

export function large(text: string, size = 3000): string {
  return text.padEnd(size, text);
}

export async function checkpoint(server: TestMember): Promise<void> {
  await (await server.clock.run(server.member.openSnapshot())).close();
}

export async function compact(server: TestMember, behind: number): Promise<void> {
  await server.call(KV.method.compact, { revision: BigInt(server.member.keyspace.store.revision - behind) });
}

/** Large and small values, one with a lease, a deletion, and a transaction of several rows. */
export async function write(server: TestMember, name: string): Promise<void> {
  if (server.member.keyspace.lessor.leaseCount === 0) {
    await server.call(Lease.method.leaseGrant, { ID: LEASE, TTL: 100_000n });
  }
  await put(server, "shared", large(name));
  await put(server, `${name}/leased`, large(`${name} leased`), LEASE);
  await put(server, `${name}/small`, `small ${name}`);
  await put(server, `gone/${name}/1`, large("one"));
  await put(server, `gone/${name}/2`, "");
  await server.call(KV.method.deleteRange, { key: utf8("gone/"), rangeEnd: utf8("gone0") });
}

/** An index of three parts. The database has a compaction that it has not executed. */
export async function filled(disk?: SimulatedDisk): Promise<Started> {
  const started = await start(disk);
  for (const name of ["a", "b", "c"]) {
    await write(started.server, name);
    if (name === "c") await compact(started.server, 8);
    await checkpoint(started.server);
  }
  return started;
}

/** What clients can observe: the hash, the keys of the lease, and all keys at the oldest and the newest revision. */
export async function stateOf(server: TestMember): Promise<string[]> {
  const { hash, compactRevision, header } = await server.call(Maintenance.method.hashKV, {});
  const { keys } = await server.call(Lease.method.leaseTimeToLive, { ID: LEASE, keys: true });
  const lines = [`${hash} at ${header!.revision}, compacted at ${compactRevision}`, keys.map(text).sort().join()];
  for (const revision of [compactRevision < 1n ? 1n : compactRevision, 0n]) {
    const { kvs } = await server.call(KV.method.range, { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), revision });
    for (const { key, value, createRevision, modRevision, version, lease } of kvs) {
      lines.push([revision, text(key), createRevision, modRevision, version, lease, text(value)].join());
    }
  }
  return lines;
}

export function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

/** Copies of the files as they are now. */
export function filesOf({ disk }: TestMember): Files {
  return new Map([...disk.contents()].filter(([path]) => !path.endsWith("/")).map(([path, b]) => [path, b.slice()]));
}

/** A disk with these files and this index file. */
export function diskWith(files: Files, index: Uint8Array | undefined): SimulatedDisk {
  const disk = new SimulatedDisk({ seed: 1 });
  for (const [path, bytes] of files) if (path !== INDEX) disk.place(path, bytes);
  if (index !== undefined) disk.place(INDEX, index);
  return disk;
}

/** Rows that the start took from the index file. */
export function indexedCount({ log }: Started): number {
  return Number(log.with("restored rows from the index file")[0]?.fields.rows ?? 0);
}
