/**
 * Tests responses whose records stay pinned in the MVCC store until their client reads them. Each must release them
 * whatever its client does, and none may hold more than its connection's share. harness/held.ts checks after every test
 * that nothing is still held.
 */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { describe, expect, test } from "bun:test";
import { concatBytes, utf8 } from "../../src/base/bytes.ts";
import { PIN_LOOK_INTERVAL_MS } from "../../src/state/mvcc/pin.ts";
import { KV, RangeRequestSchema, TxnRequestSchema, TxnResponseSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Code, type MessageBody, RpcError } from "../../src/transport/rpc/call/call.ts";
import { type LocalUnaryCall, startUnary, type UnaryMethod } from "../../src/transport/rpc/call/local.ts";
import { CompactedError } from "../../src/state/mvcc/mod.ts";
import { TestMember, type TestMemberOptions } from "../harness/member.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";

const ALL = { key: utf8("key/"), rangeEnd: utf8("key0") };

function numbered(i: number): Uint8Array {
  return utf8(`key/${String(i).padStart(6, "0")}`);
}

/** A member with that many keys, more than one step visits. */
async function withKeys(count: number, options: TestMemberOptions = {}): Promise<TestMember> {
  const server = await TestMember.start({ txnOperationsMax: 10_000, ...options });
  for (let first = 0; first < count; first += 5000) {
    const success = Array.from({ length: Math.min(5000, count - first) }, (_, i) => ({
      request: { case: "requestPut" as const, value: { key: numbered(first + i), value: utf8("x".repeat(50)) } },
    }));
    await server.call(KV.method.txn, { success });
  }
  return server;
}

/** Compacts everything, and resolves when the deletions are done. */
async function compact(server: TestMember): Promise<void> {
  const { header } = await server.call(KV.method.put, { key: utf8("other") });
  await server.call(KV.method.compact, { revision: header!.revision, physical: true });
}

test("a deletion that times out while it is applied lets go of what it was to answer", async () => {
  const first = await withKeys(10_000);
  await first.stop();
  // Each clock reading takes so long that the request times out long before its entry is applied.
  const clock = new SimulatedClock({ readingMs: 300 });
  const server = await TestMember.start({ disk: first.disk.kill({ seed: 1 }), clock });
  const error = await server.errorOf(KV.method.deleteRange, { ...ALL, prevKv: true });
  clock.readingMs = 0;
  await clock.settle();
  expect(error).toStartWith("14 etcdserver: request timed out");
  await compact(server);
  expect(server.member.keyspace.store.sizes().rowCount).toBe(1);
});

test("a client that leaves before the next chunk is read leaves nothing behind", async () => {
  const server = await withKeys(10_000);
  const stream = server.stream(KV.method.rangeStream, ALL);
  stream.call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  await compact(server);
  expect(server.member.keyspace.store.openRangeCount).toBe(0);
});

test("a compaction does not wait for clients that do not read", async () => {
  const server = await withKeys(10_000);
  const stream = server.stream(KV.method.rangeStream, ALL);
  const unread = await server.clock.run(startRange(server).response) as MessageBody;
  const { header } = await server.call(KV.method.deleteRange, ALL);
  let isDone = false;
  const compaction = server.startCall(KV.method.compact, { revision: header!.revision, physical: true });
  void compaction.response.then(() => isDone = true);
  await server.clock.advance(PIN_LOOK_INTERVAL_MS - 1000);
  expect(isDone).toBe(false);
  await server.clock.advance(PIN_LOOK_INTERVAL_MS);
  expect(isDone).toBe(true);
  expect(() => restOf(unread, 0)).toThrow(CompactedError);
  unread.close();
  stream.call.cancel(new RpcError(Code.CANCELED, "context canceled"));
});

test("a deletion's answer is whole, though its revision is compacted while it is read", async () => {
  const server = await withKeys(10_000);
  const request = { success: [{ request: { case: "requestPut" as const, value: { key: utf8("a") } } }, deletion(ALL)] };
  const bytes = toBinary(TxnRequestSchema, create(TxnRequestSchema, request));
  const body = await server.clock.run(startUnary(method(server, "Txn"), bytes).response) as MessageBody;
  const start = new Uint8Array(1000);
  expect(body.read(start)).toBe(1000);
  await server.call(KV.method.compact, { revision: BigInt(server.member.keyspace.store.revision) });
  await server.clock.advance(1000);
  const { responses } = fromBinary(TxnResponseSchema, concatBytes([start, restOf(body, 1000)]));
  const deleted = responses[1].response;
  expect(deleted.case === "responseDeleteRange" && deleted.value.prevKvs.length).toBe(10_000);
  await server.clock.advance(1000);
  // The tombstones of the deleted keys remain, because the compaction is at their revision.
  expect(server.member.keyspace.store.sizes().rowCount).toBe(10_001);
});

describe("what a transaction's answer holds is counted", () => {
  const BUDGET = 4 * 1024 * 1024;
  const range = { request: { case: "requestRange" as const, value: ALL } };

  test("so one that reads a range again and again is refused", async () => {
    const server = await withKeys(10_000, { budget: BUDGET });
    expect(await server.errorOf(KV.method.txn, { success: [range, range] })).toBe("no error");
    expect(server.budget.peak).toBeGreaterThan(2 * 10_000 * 8);
    const error = await server.errorOf(KV.method.txn, { success: Array(100).fill(range) });
    expect(error).toStartWith("8 keelson: the response would need more memory");
    const compare = { ...ALL, target: 0, result: 0, targetUnion: { case: "version" as const, value: 1n } };
    // Comparisons hold their keys only while they are evaluated.
    expect(await server.errorOf(KV.method.txn, { compare: Array(20).fill(compare), success: [range] })).toBe(
      "no error",
    );
    expect(server.budget.peak).toBeLessThanOrEqual(BUDGET);
  });

  test("and one that writes is refused before it is applied, or else gets its whole response", async () => {
    const server = await withKeys(10_000, { budget: BUDGET });
    const success = [...Array(100).fill(range), deletion(ALL)];
    expect(await server.errorOf(KV.method.txn, { success })).toStartWith("8 keelson: the response would need more");
    // This response exceeds one client's share of the budget.
    const { responses } = await server.call(KV.method.txn, { success: success.slice(-15) });
    expect(responses.at(-1)!.response.value).toMatchObject({ deleted: 10_000n, prevKvs: { length: 10_000 } });
    const { count } = await server.call(KV.method.range, ALL);
    expect(count).toBe(0n);
    expect(server.budget.peak).toBeLessThanOrEqual(BUDGET);
  });
});

test("the keys of a lease count as they are listed", async () => {
  const server = await TestMember.start({ txnOperationsMax: 10_000, budget: 4 * 1024 * 1024 });
  await server.call(Lease.method.leaseGrant, { ID: 5n, TTL: 60n });
  const list = () => server.errorOf(Lease.method.leaseTimeToLive, { ID: 5n, keys: true });
  for (let batch = 0; batch < 3; batch++) {
    expect(await list()).toBe("no error");
    const success = Array.from({ length: 500 }, (_, i) => ({
      request: { case: "requestPut" as const, value: { key: utf8(`${batch}/${i}/${"x".repeat(1000)}`), lease: 5n } },
    }));
    await server.call(KV.method.txn, { success });
  }
  expect(await list()).toBe("no error");
  expect(server.budget.peak).toBeGreaterThan(1500 * 1000);
});

function deletion(range: typeof ALL) {
  return { request: { case: "requestDeleteRange" as const, value: { ...range, prevKv: true } } };
}

function method(server: TestMember, name: string): UnaryMethod {
  return server.methods.get(`/etcdserverpb.KV/${name}`) as UnaryMethod;
}

function startRange(server: TestMember): LocalUnaryCall {
  return startUnary(method(server, "Range"), toBinary(RangeRequestSchema, create(RangeRequestSchema, ALL)));
}

/** Reads what is left after `from` bytes, and closes the message. */
function restOf(body: MessageBody, from: number): Uint8Array {
  const rest = new Uint8Array(body.size - from);
  for (let offset = 0; offset < rest.length;) offset += body.read(rest.subarray(offset));
  body.close();
  return rest;
}
