import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { calledBy, implement } from "../../src/api/mod.ts";
import { utf8 } from "../../src/base/bytes.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Watch, WatchRequestSchema, WatchResponseSchema } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { Lock, LockRequestSchema, LockResponseSchema } from "../../src/gen/v3lockpb/lock_pb.ts";
import { ANONYMOUS } from "../../src/member/mod.ts";
import {
  callUnary,
  CANCELED,
  startStream,
  type StreamMethod,
  type UnaryMethod,
} from "../../src/transport/rpc/call/mod.ts";
import { TestMember } from "../harness/member.ts";
import { wholeMessage } from "../harness/whole_message.ts";

const OPEN = { access: "open", effect: "none" } as const;
const noParts = () => ({});
const nextIteration = () => new Promise((resolve) => setImmediate(resolve));

test("a method without a handler is a type error, and is named when its service loads", () => {
  // @ts-expect-error: unlock is missing.
  const load = () => implement(Lock, noParts, { lock: { ...OPEN, handle: () => ({}) } });
  expect(load).toThrow("/v3lockpb.Lock/Unlock has no handler");
});

test("a handler keeps its request after the transport has reused the buffer", async () => {
  const [lock] = implement(Lock, noParts, {
    lock: { ...OPEN, handle: ({ name }) => nextIteration().then(() => ({ header: {}, key: name })) },
    unlock: { ...OPEN, handle: () => ({}) },
  }).methods(undefined);
  const buffer = toBinary(LockRequestSchema, create(LockRequestSchema, { name: utf8("mine") }));
  const response = callUnary(calledBy(ANONYMOUS, lock) as UnaryMethod, buffer);
  buffer.fill(0);
  expect(fromBinary(LockResponseSchema, await response).key).toEqual(utf8("mine"));
});

test("a response with a misspelled field, or without the header that it must pass on, is an error", async () => {
  const [lock, unlock] = implement(Lock, noParts, {
    // @ts-expect-error: the field is `key`.
    lock: { ...OPEN, handle: ({ name }) => ({ header: {}, keys: name }) },
    unlock: { ...OPEN, handle: () => ({}) },
  }).methods(undefined).map((method) => calledBy(ANONYMOUS, method) as UnaryMethod);
  await expect(callUnary(lock, utf8(""))).rejects.toThrow('has no field "keys"');
  await expect(callUnary(unlock, utf8(""))).rejects.toThrow("must return field v3lockpb.UnlockResponse.header");
});

// The compiler also finds a misspelled field in a promise, a nested message and a stream.
implement(Lock, noParts, {
  // @ts-expect-error: the field is `key`.
  lock: { ...OPEN, handle: ({ name }) => Promise.resolve({ header: {}, keys: name }) },
  // @ts-expect-error: the field is `raftTerm`.
  unlock: { ...OPEN, handle: () => ({ header: { revision: 1n, term: 1n } }) },
});
implement(Watch, noParts, {
  // @ts-expect-error: the field is `prevKv`.
  watch: {
    ...OPEN,
    async *handle() {
      yield { events: [{ kv: {}, previous: {} }] };
    },
  },
});

/** A stream with 100 requests, each of which gets a response of 64 KiB. */
function startEcho() {
  const handler = { takenCount: 0, hasEnded: false };
  const [watch] = implement(Watch, noParts, {
    watch: {
      ...OPEN,
      async *handle(requests) {
        try {
          for await (const { requestUnion: request } of requests) {
            handler.takenCount++;
            if (request.case === "cancelRequest") {
              yield { header: {}, watchId: request.value.watchId, cancelReason: "x".repeat(65536) };
            }
          }
        } finally {
          handler.hasEnded = true;
        }
      },
    },
  }).methods(undefined);
  const call = startStream(calledBy(ANONYMOUS, watch) as StreamMethod, undefined);
  for (let watchId = 0n; watchId < 100n; watchId++) {
    const requestUnion = { case: "cancelRequest", value: { watchId } } as const;
    call.write(toBinary(WatchRequestSchema, create(WatchRequestSchema, { requestUnion })));
  }
  call.halfClose();
  return { call, handler };
}

test("a stream takes requests no faster than its client reads, and ends after the last", async () => {
  const { call, handler } = startEcho();
  await nextIteration();
  expect(handler.takenCount).toBe(2);
  for (let id = 0n; id < 100n; id++) {
    expect(fromBinary(WatchResponseSchema, wholeMessage((await call.receive())!)).watchId).toBe(id);
  }
  expect(await call.receive()).toBeUndefined();
});

test("canceling a blocked stream ends its handler", async () => {
  const { call, handler } = startEcho();
  await nextIteration();
  call.cancel(CANCELED);
  await nextIteration();
  expect(handler).toEqual({ takenCount: 2, hasEnded: true });
});

test("writes of both forms keep their order, and each header has the revision of its own operation", async () => {
  const member = await TestMember.start();
  const responses = await Promise.all([
    member.call(Lease.method.leaseGrant, { ID: 7n, TTL: 60n }),
    member.call(KV.method.put, { key: utf8("a"), lease: 7n }),
    member.call(KV.method.compact, { revision: 2n }),
    member.call(Lease.method.leaseRevoke, { ID: 7n }),
    member.call(KV.method.put, { key: utf8("b") }),
  ]);
  expect(responses.map(({ header }) => header!.revision)).toEqual([1n, 2n, 2n, 3n, 4n]);
  await member.stop();
});
