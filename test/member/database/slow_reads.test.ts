/** A member whose values are on a disk that takes 100 ms for a read. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type TxnRequestSchema,
} from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { Inspect } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { VALUE_WINDOW_SIZE } from "../../../src/state/mvcc/mod.ts";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";
import { MEMBER_DEFAULTS, TestMember } from "../../harness/member.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";
import type { SimulatedDiskOptions } from "../../harness/simulated_disk.ts";
import { untilEqual } from "../cluster_support.ts";

const DATABASE = "data/member/snap/db";
const READ_MS = 100;
const VALUE_SIZE = 20_000;
const ALL = { key: utf8("k"), rangeEnd: utf8("l") };
const BY_VALUE = { sortTarget: RangeRequest_SortTarget.VALUE, sortOrder: RangeRequest_SortOrder.DESCEND };

const keyOf = (i: number) => utf8(`k${String(i).padStart(3, "0")}`);
/** The values sort in a different order than their keys. */
const valueOf = (i: number) => utf8(`value ${String(i * 37 % 101).padStart(3, "0")} of ${i}`.padEnd(VALUE_SIZE, "."));
const nameOf = (value: Uint8Array) => `${utf8Text(value).replace(/\.+$/, "")}, ${value.length}`;
const namesOf = (kvs: readonly { value: Uint8Array }[]) => kvs.map(({ value }) => nameOf(value));
const expected = (...indexes: number[]) => indexes.map((i) => nameOf(valueOf(i)));
const upTo = (count: number) => [...Array(count).keys()];

function slowDisk(clock: SimulatedClock): SimulatedDiskOptions {
  const laterReadLatency = () => new Promise<void>((resolve) => void clock.after(READ_MS, resolve));
  return { seed: 1, cachedSize: () => 0, laterReadLatency };
}

/** Replaces key `i` if it has the value of key `j`. */
function swapOf(i: number, j = i): MessageInitShape<typeof TxnRequestSchema> {
  return {
    compare: [{
      key: keyOf(i),
      target: Compare_CompareTarget.VALUE,
      targetUnion: { case: "value", value: valueOf(j) },
    }],
    success: [{ request: { case: "requestPut", value: { key: keyOf(i), value: utf8("new") } } }],
  };
}

class Cold {
  readonly server: TestMember;

  constructor(server: TestMember) {
    this.server = server;
  }

  /** `count` keys, with revisions from 2 on. Without a cache, none of them is in memory. */
  static async start(count: number, valueCacheSize = 0, more: Record<string, string> = {}): Promise<Cold> {
    const clock = new SimulatedClock();
    const member = { valueCacheSize, walSegmentSize: 1 << 20 };
    const first = await TestMember.start({ member });
    for (const i of upTo(count)) await first.call(KV.method.put, { key: keyOf(i), value: valueOf(i) });
    for (const key in more) await first.call(KV.method.put, { key: utf8(key), value: utf8(more[key]) });
    await first.stop();
    const disk = first.disk.kill(slowDisk(clock));
    const starting = TestMember.start({ disk, clock, member });
    // A start waits for the definitions of namespaces, and so needs time to pass.
    if (Object.keys(more).length > 0) {
      while (Bun.peek.status(starting) === "pending") await clock.advance(READ_MS);
      return new Cold(await starting);
    }
    const cold = new Cold(await starting);
    await clock.advance(300);
    return cold;
  }

  get store() {
    return this.server.member.keyspace.store;
  }

  /** The result, and how many reads in sequence it took. */
  async timed<T>(promise: Promise<T>): Promise<[T, number]> {
    const { clock } = this.server;
    const startMs = clock.nowMs;
    return [await this.run(promise), Math.floor((clock.nowMs - startMs) / READ_MS)];
  }

  /** Lets time pass until the promise has settled. */
  async run<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    promise.finally(() => isSettled = true).catch(() => {});
    await this.server.clock.settle();
    for (let count = 0; !isSettled && count < 1000; count++) await this.server.clock.advance(READ_MS / 2);
    expect(isSettled).toBe(true);
    return await promise;
  }

  readonly call: TestMember["call"] = (method, request) => this.run(this.server.startCall(method, request).response);

  get(i: number) {
    return this.server.startCall(KV.method.range, { key: keyOf(i) }).response;
  }

  /** Brings keys into the cache. A full cache makes space only at its next tick. */
  async warm(indexes: readonly number[]): Promise<void> {
    for (const i of [...indexes, ...indexes, ...indexes]) {
      await this.run(this.get(i));
      await this.server.clock.advance(100);
    }
  }

  swap(i: number, j = i) {
    return this.server.startCall(KV.method.txn, swapOf(i, j)).response;
  }

  /** Changes a byte of a value in the file. */
  async damage(i: number): Promise<void> {
    const { disk } = this.server;
    const position = Buffer.from(disk.contents().get(DATABASE)!).indexOf(valueOf(i));
    await (await disk.open(DATABASE, { write: true })).write(utf8("!"), position + 100);
  }

  expectNothingBlockedOrHeld(): void {
    expect([this.store.valueCounts.blockingReads, this.store.loadedSize, this.server.fatal]).toEqual([0, 0, []]);
  }
}

test("cached gets, puts and lease renewals do not wait for the reads of others", async () => {
  const cold = await Cold.start(40, 200_000);
  const { server } = cold;
  await cold.call(Lease.method.leaseGrant, { ID: 7n, TTL: 60n });
  await cold.warm([20]);
  const renewals = server.stream(Lease.method.leaseKeepAlive);
  const watch = server.stream(Watch.method.watch);
  watch.send({ requestUnion: { case: "createRequest", value: { ...ALL, startRevision: 2n, prevKv: true } } });
  const slow = [
    server.startCall(KV.method.range, ALL).response,
    server.startCall(Maintenance.method.hashKV, {}).response,
    server.startCall(KV.method.put, { key: keyOf(25), prevKv: true }).response,
    cold.get(26),
  ];
  const renew = () => (renewals.send({ ID: 7n }), renewals.receive());
  expect((await cold.timed(server.startCall(KV.method.put, { key: keyOf(27) }).response))[1]).toBe(0);
  expect([(await cold.timed(cold.get(20)))[1], (await cold.timed(renew()))[1]]).toEqual([0, 0]);
  // An entry that compares a value delays later entries, but no renewal and no serializable get.
  const swap = cold.swap(28);
  await server.clock.advance(10);
  const get = server.startCall(KV.method.range, { key: keyOf(20), serializable: true }).response;
  expect([(await cold.timed(get))[1], (await cold.timed(renew()))[1]]).toEqual([0, 0]);
  expect((await cold.timed(Promise.all([...slow, swap])))[1]).toBeGreaterThan(0);
  expect(cold.store.valueCounts.blockingReads).toBe(0);
});

test("a leader sends its heartbeats on time while its entries wait for values", async () => {
  const cluster = await SimulatedCluster.start(3, { valueCacheSize: 0 });
  const { clock, network, machines } = cluster;
  const writer = new ClusterClient(cluster, machines[0]);
  for (const i of upTo(6)) await writer.call(KV.method.put, { key: keyOf(i), value: valueOf(i) });
  await untilEqual(cluster);
  await cluster.stopAll();
  for (const machine of machines) {
    machine.disk = machine.disk.kill(slowDisk(clock));
    await cluster.restart(machine);
  }
  await cluster.ready();
  const leader = await cluster.untilLeader();
  const follower = cluster.others(leader)[0].running.id;
  const sentMs: number[] = [];
  network.filter = (
    { type, to },
  ) => (type === MessageType.HEARTBEAT && to === follower && sentMs.push(clock.nowMs), true);
  const client = new ClusterClient(cluster, leader);
  const startMs = clock.nowMs;
  for (const i of upTo(6)) expect((await client.call(KV.method.txn, swapOf(i))).succeeded).toBe(true);
  expect(clock.nowMs - startMs).toBeGreaterThanOrEqual(6 * READ_MS);
  expect(Math.max(...sentMs.slice(1).map((ms, i) => ms - sentMs[i]))).toBe(MEMBER_DEFAULTS.tickMs);
  expect(machines.map(({ running }) => running.keyspace.store.valueCounts.blockingReads)).toEqual([0, 0, 0]);
});

test("the reads of a batch of entries overlap", async () => {
  const cold = await Cold.start(24);
  const { server } = cold;
  const failed = (i: number) =>
    server.startCall(KV.method.txn, {
      compare: [{ key: keyOf(i), target: Compare_CompareTarget.MOD }],
      success: [{ request: { case: "requestPut", value: { key: keyOf(i) } } }],
      failure: [{ request: { case: "requestRange", value: { key: keyOf(i) } } }],
    }).response;
  const [[swaps, , puts, deleted, gets], reads] = await cold.timed(Promise.all([
    Promise.all([cold.swap(0), cold.swap(2), cold.swap(4, 5), cold.swap(6)]),
    Promise.all([8, 10].map((i) => server.startCall(KV.method.put, { key: keyOf(i), ignoreValue: true }).response)),
    Promise.all([0, 8].map((i) => server.startCall(KV.method.put, { key: keyOf(i), prevKv: true }).response)),
    server.startCall(KV.method.deleteRange, { key: keyOf(12), rangeEnd: keyOf(14), prevKv: true }).response,
    Promise.all([16, 18, 20].map(failed)),
  ]));
  expect(swaps.map(({ succeeded }) => succeeded)).toEqual([true, true, false, true]);
  expect(namesOf(puts.map(({ prevKv }) => prevKv!))).toEqual(["new, 3", ...expected(8)]);
  expect(namesOf(deleted.prevKvs)).toEqual(expected(12, 13));
  const kvs = gets.flatMap(({ responses: [{ response }] }) =>
    response.case === "responseRange" ? response.value.kvs : []
  );
  expect(namesOf(kvs)).toEqual(expected(16, 18, 20));
  // One read fetches the values that the entries need, and a second one fetches the values for their responses.
  expect(reads).toBe(2);
  cold.expectNothingBlockedOrHeld();
});

test("a watcher gets previous values from the disk in order, before progress, also if a compaction removes them", async () => {
  const cold = await Cold.start(8);
  const { server } = cold;
  const watch = server.stream(Watch.method.watch);
  watch.send({ requestUnion: { case: "createRequest", value: { ...ALL, prevKv: true } } });
  await cold.run(watch.receive());
  const startMs = server.clock.nowMs;
  for (const i of [5, 1, 1, 3]) await cold.call(KV.method.put, { key: keyOf(i), value: utf8("new") });
  watch.send({ requestUnion: { case: "progressRequest", value: {} } });
  await cold.call(KV.method.compact, { revision: 13n, physical: true });
  expect(server.clock.nowMs - startMs).toBeLessThan(READ_MS);
  const seen = [];
  for (let i = 0; i < 5; i++) {
    const { header, events } = (await cold.run(watch.receive()))!;
    seen.push([header!.revision, ...namesOf(events.map(({ prevKv }) => prevKv!))]);
  }
  expect(seen).toEqual([[10n, ...expected(5)], [11n, ...expected(1)], [12n, "new, 3"], [13n, ...expected(3)], [13n]]);
  expect(server.clock.nowMs - startMs).toBeLessThan(2 * READ_MS);
  cold.expectNothingBlockedOrHeld();
});

test("a large watch response is completed from the disk if a compaction removes its values", async () => {
  const cold = await Cold.start(50);
  const watch = cold.server.stream(Watch.method.watch);
  watch.send({ requestUnion: { case: "createRequest", value: { ...ALL, prevKv: true } } });
  await cold.run(watch.receive());
  const response = watch.receive();
  const { header } = await cold.call(KV.method.deleteRange, ALL);
  await cold.call(KV.method.compact, { revision: header!.revision, physical: true });
  expect(namesOf((await cold.run(response))!.events.map(({ prevKv }) => prevKv!))).toEqual(expected(...upTo(50)));
  cold.expectNothingBlockedOrHeld();
});

test("a cold list of everything holds one window at a time, and evicts no hot key", async () => {
  const cold = await Cold.start(100, 200_000);
  const { server, store } = cold;
  const hot = [30, 50, 70];
  await cold.warm(hot);
  const { cached } = store.sizes();
  let loadedMax = 0;
  let usedMax = 0;
  const timer = server.clock.every(10, () => {
    loadedMax = Math.max(loadedMax, store.loadedSize);
    usedMax = Math.max(usedMax, server.budget.used);
  });
  expect(namesOf((await cold.call(KV.method.range, ALL)).kvs)).toEqual(expected(...upTo(100)));
  timer.cancel();
  expect(loadedMax).toBeWithin(VALUE_WINDOW_SIZE / 2, VALUE_WINDOW_SIZE);
  expect(usedMax).toBeWithin(loadedMax, 2 * VALUE_WINDOW_SIZE);
  expect(store.sizes().cached).toBe(cached);
  expect((await cold.timed(Promise.all(hot.map((i) => cold.get(i)))))[1]).toBe(0);
  cold.expectNothingBlockedOrHeld();
});

test("a sort by value that begins within the first step of a small range waits for its values", async () => {
  const cold = await Cold.start(1, 0, { k1: "x" });
  expect(namesOf((await cold.call(KV.method.range, { ...ALL, ...BY_VALUE })).kvs)).toEqual(["x, 1", ...expected(0)]);
  cold.expectNothingBlockedOrHeld();
});

test("sorts, range comparisons, streams, histories and searches wait for their values", async () => {
  const cold = await Cold.start(30);
  const { server } = cold;
  expect(namesOf((await cold.call(KV.method.range, { ...ALL, ...BY_VALUE })).kvs))
    .toEqual(expected(...upTo(30)).sort().reverse());
  for (const [text, holds] of [["value", true], ["value 001", false]] as const) {
    const targetUnion = { case: "value", value: utf8(text) } as const;
    const compare = [{
      ...ALL,
      target: Compare_CompareTarget.VALUE,
      result: Compare_CompareResult.GREATER,
      targetUnion,
    }];
    const success = [{ request: { case: "requestPut", value: { key: utf8("other") } } }] as const;
    expect((await cold.call(KV.method.txn, { compare })).succeeded).toBe(holds);
    expect((await cold.call(KV.method.txn, { compare, success: [...success] })).succeeded).toBe(holds);
  }
  const stream = server.stream(KV.method.rangeStream, ALL);
  const streamed = [];
  for (let chunk = await cold.run(stream.receive()); chunk; chunk = await cold.run(stream.receive())) {
    streamed.push(...chunk.rangeResponse!.kvs);
  }
  expect(namesOf(streamed)).toEqual(expected(...upTo(30)));
  const { changes } = await cold.call(Inspect.method.history, { key: keyOf(3) });
  expect(namesOf(changes.map(({ kv }) => kv!))).toEqual(expected(3));
  const search = server.stream(Inspect.method.search, { text: utf8(" of 28."), inValues: true });
  const found = [];
  for (let part = await cold.run(search.receive()); part; part = await cold.run(search.receive())) {
    found.push(...part.matches);
  }
  expect(found.map(({ key }) => key!.key)).toEqual([keyOf(28)]);
  cold.expectNothingBlockedOrHeld();
});

test("hashes do not depend on what is in memory", async () => {
  const hashes = [];
  for (const cold of [await Cold.start(30), await Cold.start(30, Infinity)]) {
    hashes.push([await cold.call(Maintenance.method.hash, {}), await cold.call(Maintenance.method.hashKV, {})]);
    cold.expectNothingBlockedOrHeld();
  }
  expect(hashes[0]).toEqual(hashes[1]);
});

test("a namespace definition that is on the disk limits the first request after a start", async () => {
  const definition = JSON.stringify({ prefix: "k", keys: 1, note: "x".repeat(2000) });
  const cold = await Cold.start(1, 0, { "__keelson/namespaces/a": definition });
  expect(await cold.server.errorOf(KV.method.put, { key: keyOf(1) })).toContain("quota");
  cold.expectNothingBlockedOrHeld();
});

test.each([
  ["a get", (cold: Cold) => cold.get(1)],
  [
    "a put with prev_kv",
    ({ server }: Cold) => server.startCall(KV.method.put, { key: keyOf(1), prevKv: true }).response,
  ],
  ["a comparison", ({ server }: Cold) => server.startCall(KV.method.txn, { compare: swapOf(1).compare }).response],
  ["a sort", ({ server }: Cold) => server.startCall(KV.method.range, { ...ALL, ...BY_VALUE }).response],
  ["HashKV", ({ server }: Cold) => server.startCall(Maintenance.method.hashKV, {}).response],
  ["Hash", ({ server }: Cold) => server.startCall(Maintenance.method.hash, {}).response],
  ["a watch", async ({ server }: Cold) => {
    const watch = server.stream(Watch.method.watch);
    watch.send({ requestUnion: { case: "createRequest", value: { ...ALL, startRevision: 2n } } });
    await watch.receive();
    return await watch.receive();
  }],
])("%s that meets a damaged value fails with UNAVAILABLE", async (_, request) => {
  const cold = await Cold.start(3);
  await cold.damage(1);
  await expect(cold.run<unknown>(request(cold))).rejects.toMatchObject({ code: Code.UNAVAILABLE });
});

test("an entry that compares a damaged value is not applied, and the member ends", async () => {
  const cold = await Cold.start(3);
  await cold.damage(1);
  cold.swap(1);
  await cold.run(cold.server.failure);
  expect(cold.store.revision).toBe(4);
});

test("clients that leave during their reads leave nothing behind", async () => {
  const cold = await Cold.start(30);
  const { server } = cold;
  const targetUnion = { case: "value", value: valueOf(1) } as const;
  const calls = [
    server.startCall(KV.method.range, { key: keyOf(0) }),
    server.startCall(KV.method.range, { ...ALL, sortTarget: RangeRequest_SortTarget.VALUE }),
    server.startCall(KV.method.txn, { compare: [{ ...ALL, target: Compare_CompareTarget.VALUE, targetUnion }] }),
    server.startCall(KV.method.put, { key: keyOf(2), prevKv: true }),
    server.startCall(Maintenance.method.hashKV, {}),
  ];
  await server.clock.advance(READ_MS / 2);
  expect(cold.store.loadedSize).toBeGreaterThan(0);
  for (const { call } of calls) call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  await server.clock.advance(2 * READ_MS);
  cold.expectNothingBlockedOrHeld();
});
