/** The memory that stalled calls make the server hold: unfinished requests, waiting handlers and unread messages. */
import { heapStats } from "bun:jsc";
import { describe, expect, test } from "bun:test";
import { noBufferSpace } from "../../../../src/transport/rpc/call/mod.ts";
import { Budget } from "../../../../src/transport/admission/budget.ts";
import { concatBytes } from "../../../../src/base/bytes.ts";
import { GRPC_MESSAGES_PER_TURN } from "../../../../src/transport/rpc/grpc/call.ts";
import { GRPC_STREAM_COST } from "../../../../src/transport/rpc/grpc/stream_call.ts";
import { HTTP2_STREAM_COST } from "../../../../src/transport/rpc/http2/frame_handler.ts";
import type { Method, StreamCall, UnaryCall } from "../../../../src/transport/rpc/call/call.ts";
import { Setting } from "../../../../src/transport/rpc/common/mod.ts";
import { setting } from "../http2/plain.ts";
import { CALL_COST, type GrpcPeer, message, serve } from "./peer.ts";

const SIZE = 100_000;

/** Sends a message in frames, and not the end of the request. */
function begin(peer: GrpcPeer, path: string): number {
  const id = peer.open(path);
  const bytes = message(new Uint8Array(SIZE));
  for (let start = 0; start < bytes.length; start += 16_384) peer.data(id, bytes.subarray(start, start + 16_384));
  return id;
}

describe("a large request is counted", () => {
  const calls: UnaryCall[] = [];
  const methods: Method[] = [
    { kind: "server_streaming", path: "/t.T/List", handle: (call) => call.end() },
    { kind: "unary", path: "/t.T/Wait", handle: (call) => void calls.push(call) },
  ];

  test("while a server stream waits for the request's end", async () => {
    const { peer, server } = serve(methods);
    const ids = [1, 2, 3].map(() => begin(peer, "/t.T/List"));
    // Identical requests share their header fields.
    expect(server.budget.used).toBe(CALL_COST + 2 * HTTP2_STREAM_COST + 3 * (SIZE + GRPC_STREAM_COST));
    peer.data(ids[0], new Uint8Array(0), true);
    expect(await peer.status(ids[0])).toEqual([0, ""]);
    expect(server.budget.used).toBe(2 * (HTTP2_STREAM_COST + SIZE + GRPC_STREAM_COST));
    peer.stream.listener!.onClose();
    expect(server.budget.used).toBe(0);
  });

  test("until its handler has answered", () => {
    const { peer, server } = serve(methods);
    begin(peer, "/t.T/Wait");
    expect(server.budget.used).toBe(SIZE + CALL_COST);
    calls.pop()!.reply(new Uint8Array(0));
    expect(server.budget.used).toBe(0);
  });

  test("and refused if server streams whose requests do not end have used up the room", async () => {
    const { peer } = serve(methods, { budget: new Budget(10 * SIZE) });
    const ids = Array.from({ length: 10 }, () => begin(peer, "/t.T/List"));
    expect(await peer.status(ids[9])).toEqual([8, noBufferSpace({ refusedLimit: "share" }).message]);
  });
});

describe("thousands of tiny messages share blocks", () => {
  const COUNT = 50_000;

  function open(): { call: StreamCall; peer: GrpcPeer; id: number } {
    let call!: StreamCall;
    const { peer } = serve([{ kind: "bidi_streaming", path: "/t.T/Talk", handle: (opened) => void (call = opened) }]);
    peer.send(setting(Setting.INITIAL_WINDOW_SIZE, 0));
    const id = peer.open("/t.T/Talk");
    return { call, peer, id };
  }

  function arrayCount(): number {
    Bun.gc(true);
    return heapStats().objectTypeCounts.Uint8Array ?? 0;
  }

  test("that a handler has not taken", () => {
    const { call, peer, id } = open();
    call.pause();
    const before = arrayCount();
    for (let i = 0; i < COUNT; i++) peer.data(id, message(""));
    expect(arrayCount() - before).toBeLessThan(COUNT / 100);
  });

  test("that a client does not read", () => {
    const { call } = open();
    const before = arrayCount();
    for (let i = 0; i < COUNT; i++) call.send(new Uint8Array(0));
    expect(arrayCount() - before).toBeLessThan(COUNT / 100);
  });

  test("and are taken in several turns", async () => {
    let seen = 0;
    let isEnded = false;
    const { peer, clock } = serve([{
      kind: "bidi_streaming",
      path: "/t.T/Count",
      handle: (call) => {
        call.onMessage(() => seen++);
        call.onHalfClose(() => isEnded = true);
      },
    }]);
    const count = 3000;
    peer.data(peer.open("/t.T/Count"), concatBytes(new Array<Uint8Array>(count).fill(message(""))), true);
    expect(seen).toBe(GRPC_MESSAGES_PER_TURN);
    expect(isEnded).toBe(false);
    // From here on each step uses up a time slice.
    let nowMs = clock.monotonicMs();
    clock.monotonicMs = () => nowMs += 2;
    expect(await clock.settle()).toBe(Math.ceil(count / GRPC_MESSAGES_PER_TURN) - 1);
    expect(seen).toBe(count);
    expect(isEnded).toBe(true);
  });
});
