import type { MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { SLICE_MS_MAX } from "../../../src/transport/admission/scheduler.ts";
import { TURN_MS_MAX } from "../../../src/member/common/turn_clock.ts";
import { TXN_OPERATION_COST } from "../../../src/api/services/kv_writes.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { TestMember } from "../../harness/member.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const KEY_COUNT = 200_000;
/**
 * The steps by which a turn may exceed its time: the step in which the time runs out, one step of a job, and the clock
 * readings of a tick, a response, its metric and a completed append.
 */
const STEPS_OVER_MAX = 6;
const ALL = { key: utf8("key"), rangeEnd: utf8("kez") };

function keyOf(number: number): Uint8Array {
  return utf8(`key${number.toString().padStart(7, "0")}`);
}

async function putKeys(server: TestMember, count: number): Promise<void> {
  const calls: Promise<unknown>[] = [];
  for (let first = 0; first < count; first += 100) {
    const success = Array.from({ length: 100 }, (_, i) => ({
      request: { case: "requestPut", value: { key: keyOf(first + i), value: utf8("v") } },
    } as const));
    calls.push(server.startCall(KV.method.txn, { success }).response);
    // This limits the number of entries that wait to be applied.
    if (calls.length === 500) await server.clock.run(Promise.all(calls.splice(0)));
  }
  await server.clock.run(Promise.all(calls));
}

/** Records whether a call has got its response. */
function watched<T>(promise: Promise<T>): { readonly hasResponded: () => boolean; readonly promise: Promise<T> } {
  let hasResponded = false;
  promise.then(() => hasResponded = true, () => hasResponded = true);
  return { hasResponded: () => hasResponded, promise };
}

test("while 200,000 keys are deleted in one request, time, appends and reads go on", async () => {
  // The member reads the clock after each step of work, so each step takes a millisecond.
  const clock = new SimulatedClock({ readingMs: 1 });
  const server = await TestMember.start({ clock, member: { tickMs: 10 } });
  const { member, disk } = server;
  await putKeys(server, KEY_COUNT);
  await server.call(Lease.method.leaseGrant, { ID: 7n, TTL: 1000n });
  await server.call(KV.method.put, { key: keyOf(5), lease: 7n });
  const { header } = await server.call(KV.method.range, { ...ALL, countOnly: true });
  const revision = header!.revision;

  const deletion = watched(server.startCall(KV.method.deleteRange, ALL).response);
  let turnCount = 0;
  const isApplying = () => member.headRevision !== 0;
  while (!isApplying()) await clock.turn();
  let tickCount = 0;
  clock.every(10, () => tickCount++);
  const operationCount = disk.operationCount;

  const put = watched(server.startCall(KV.method.put, { key: utf8("other") }).response);
  const reads = [
    // These read the newest complete revision and an older one. Most are small, and one takes many steps itself.
    server.startCall(KV.method.range, { ...ALL, countOnly: true }),
    server.startCall(KV.method.range, { ...ALL, limit: 3n, serializable: true }),
    server.startCall(KV.method.range, { ...ALL, limit: 1n, revision: revision - 1n }),
    server.startCall(KV.method.range, { ...ALL, keysOnly: true, revision: revision - 1n, limit: 30_000n }),
    server.startCall(KV.method.txn, {
      success: [{ request: { case: "requestRange", value: { ...ALL, countOnly: true } } }],
    }),
  ];
  const [count, first, older, large, txn] = reads.map(({ response }) => watched(response as Promise<unknown>));
  const timeToLive = watched(server.startCall(Lease.method.leaseTimeToLive, { ID: 7n, keys: true }).response);
  let appendedAfter = 0;
  let turnLongestMs = 0;
  while (isApplying()) {
    if (appendedAfter === 0 && disk.operationCount > operationCount) appendedAfter = turnCount;
    for (const read of [count, first, older, large, txn]) {
      if (read.hasResponded()) expect(deletion.hasResponded()).toBe(false);
    }
    turnCount++;
    const startMs = clock.nowMs;
    await clock.turn();
    turnLongestMs = Math.max(turnLongestMs, clock.nowMs - startMs);
  }

  expect(turnCount).toBeGreaterThan(10);
  expect(appendedAfter).toBeLessThan(turnCount / 2);
  // The member's turn after an append and the one it asked for may fall into one turn of the event loop, and the
  // queued reads then get their longest time slice.
  expect(turnLongestMs).toBeLessThanOrEqual(2 * (TURN_MS_MAX + STEPS_OVER_MAX) + SLICE_MS_MAX);
  expect(tickCount).toBeGreaterThan(2);
  expect([count, first, older, large, txn].every((read) => read.hasResponded())).toBe(true);
  expect(await count.promise).toMatchObject({ count: BigInt(KEY_COUNT), header: { revision } });
  expect(await first.promise).toMatchObject({ kvs: [{ key: keyOf(0) }, { key: keyOf(1) }, { key: keyOf(2) }] });
  expect(await older.promise).toMatchObject({ kvs: [{ key: keyOf(0), value: utf8("v") }] });
  expect(await txn.promise).toMatchObject({ responses: [{ response: { value: { count: BigInt(KEY_COUNT) } } }] });
  expect(((await large.promise) as { kvs: unknown[] }).kvs.length).toBe(30_000);

  // Reads of unversioned state wait for the deletion, and later proposals are applied after it.
  expect(await clock.run(deletion.promise)).toMatchObject({
    deleted: BigInt(KEY_COUNT),
    header: { revision: revision + 1n },
  });
  expect(await clock.run(put.promise)).toMatchObject({ header: { revision: revision + 2n } });
  expect(await clock.run(timeToLive.promise)).toMatchObject({ grantedTTL: 1000n, keys: [] });
  expect(server.budget.used).toBe(0);
  await server.stop();
}, 120_000);

test.each([
  ["sorted", {
    success: [{ request: { case: "requestRange", value: { ...ALL, limit: 1n, sortTarget: 4, sortOrder: 1 } } }],
  }],
  ["compared", { compare: [{ ...ALL, target: 3, targetUnion: { case: "value", value: new Uint8Array(1 << 20) } }] }],
] as [string, MessageInitShape<typeof KV.method.txn.input>][])(
  "large equal values are %s in many steps",
  async (_name, txn) => {
    const clock = new SimulatedClock({ readingMs: TURN_MS_MAX });
    const server = await TestMember.start({ clock });
    for (let i = 0; i < 30; i++) await server.call(KV.method.put, { key: keyOf(i), value: new Uint8Array(1 << 20) });
    const call = watched(server.startCall(KV.method.txn, txn).response);
    let turnCount = 0;
    for (; !call.hasResponded(); turnCount++) await clock.turn();
    expect([(await call.promise).succeeded, turnCount > 10]).toEqual([true, true]);
  },
);

test("a read-only transaction counts with all its operations from its first step on", async () => {
  const server = await TestMember.start();
  await putKeys(server, 10_000);
  const sorted = {
    request: { case: "requestRange", value: { ...ALL, limit: 1n, sortTarget: 4, sortOrder: 1 } },
  } as const;
  const heldWith = async (count: number) => {
    const { response } = server.startCall(KV.method.txn, { success: [sorted], failure: new Array(count).fill(sorted) });
    const { used } = server.budget;
    await server.clock.run(response);
    return used;
  };
  expect(await heldWith(100) - await heldWith(0)).toBe(100 * TXN_OPERATION_COST);
});
