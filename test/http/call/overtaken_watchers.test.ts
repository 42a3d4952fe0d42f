/** A compaction overtakes a watcher whose client has paused within a large message. */

import { Buffer } from "node:buffer";
import { connect as connectHttp2 } from "node:http2";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import type { Client } from "../../../src/client/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import * as etcd from "../../../src/gen/etcdserverpb/watch_pb.ts";
import * as keelson from "../../../src/gen/keelson/v1/watch_pb.ts";
import { until } from "../../harness/until.ts";
import { startServer, type TestServer } from "../support.ts";

const GRPC = "application/grpc";
const CONNECT = "application/connect+proto";
/** The message is too large for the mirror of the front threads. */
const VALUES = Array.from({ length: 6 }, (_, i) => `${i}`.repeat(1_000_000));
const COMPACT_REVISION = 2 + VALUES.length + 1;
const CREATES = [{ key: utf8("large"), startRevision: 2n }, { key: utf8("other"), watchId: 1n }];

/** A call over HTTP/2 whose client reads nothing until `resume`. */
class PausedCall {
  readonly messages: Buffer[] = [];
  /** The status, from gRPC's trailers or Connect's last envelope. */
  end: string | undefined;
  readonly #stream;

  constructor(session: ReturnType<typeof connectHttp2>, path: string, type: string, requests: Uint8Array[]) {
    this.#stream = session.request({ ":method": "POST", ":path": path, "content-type": type, te: "trailers" });
    this.#stream.on("trailers", (trailers) => this.end = decodeURIComponent(`${trailers["grpc-message"]}`));
    this.#stream.on("error", ({ message }) => this.end ??= message);
    this.#stream.end(Buffer.concat(requests.flatMap((bytes) => [Buffer.of(0, 0, 0, 0, bytes.length), bytes])));
  }

  get isWithinLargeMessage(): boolean {
    return this.#stream.readableLength > 10_000;
  }

  resume(): void {
    let unread = Buffer.alloc(0);
    this.#stream.on("data", (bytes: Buffer) => {
      unread = Buffer.concat([unread, bytes]);
      while (unread.length >= 5 && unread.length >= 5 + unread.readUInt32BE(1)) {
        const message = unread.subarray(5, 5 + unread.readUInt32BE(1));
        if (unread[0] === 0) this.messages.push(message);
        else this.end = JSON.parse(message.toString()).error.message;
        unread = unread.subarray(5 + message.length);
      }
    });
  }
}

describe.each([["the core thread", undefined], ["a front thread", 1 << 20]])("on %s", (_, ringSize) => {
  let server: TestServer;
  let client: Client;
  let session: ReturnType<typeof connectHttp2>;
  beforeEach(async () => {
    server = await startServer({ ringSize });
    client = connect(server.url);
    session = connectHttp2(server.url);
  });
  afterEach(async () => {
    session.destroy();
    client.close();
    await server.stop();
  });

  /** Starts a call that catches up on large values, and compacts those, and one more, while it is paused. */
  async function overtake(path: string, type: string, requests: Uint8Array[]): Promise<PausedCall> {
    for (const value of VALUES) await client.put("large", value);
    const call = new PausedCall(session, path, type, requests);
    await until(() => call.isWithinLargeMessage, "the start of the message");
    for (const value of [VALUES[0], "last"]) await client.put("large", value);
    await client.call(KV.compact, { revision: BigInt(COMPACT_REVISION), physical: true });
    call.resume();
    return call;
  }

  async function expectOnlyOneCanceled(call: PausedCall, decode: (bytes: Buffer) => etcd.WatchResponse | undefined) {
    const of = (id: bigint) => call.messages.flatMap((bytes) => decode(bytes) ?? []).filter((r) => r.watchId === id);
    await client.put("other", "value");
    const isDone = () => of(0n).at(-1)?.canceled === true && of(1n).at(-1)?.events.length === 1;
    await until(() => call.end !== undefined || isDone(), "the cancellation and the other watcher's event");
    expect(call.end).toBeUndefined();
    expect(of(0n).at(-1)!.compactRevision).toBe(BigInt(COMPACT_REVISION));
    expectFirstValues(of(0n).flatMap(({ events }) => events));
  }

  function expectFirstValues(events: etcd.WatchResponse["events"]): void {
    expect(events.length).toBeGreaterThan(0);
    expect(events.map(({ kv }, i) => Buffer.from(kv!.value).toString() === VALUES[i])).not.toContain(false);
  }

  test("etcd's Watch completes the message, and cancels only that watcher", async () => {
    const requests = CREATES.map((value) =>
      toBinary(
        etcd.WatchRequestSchema,
        create(etcd.WatchRequestSchema, { requestUnion: { case: "createRequest", value } }),
      )
    );
    const call = await overtake("/etcdserverpb.Watch/Watch", GRPC, requests);
    await expectOnlyOneCanceled(call, (bytes) => fromBinary(etcd.WatchResponseSchema, bytes));
  });

  test.each([GRPC, CONNECT])("keelson.v1.Watch does the same over %s", async (type) => {
    const request = toBinary(keelson.WatchRequestSchema, create(keelson.WatchRequestSchema, { creates: CREATES }));
    await expectOnlyOneCanceled(await overtake("/keelson.v1.Watch/Watch", type, [request]), (bytes) => {
      const { message } = fromBinary(keelson.WatchResponseSchema, bytes);
      return message.case === "response" ? message.value : undefined;
    });
  });

  test.each([GRPC, CONNECT])("Observe completes the message over %s, and then reports the compaction", async (type) => {
    const path = "/keelson.v1.Watch/Observe";
    const from = (position: string) => [
      toBinary(keelson.ObserveRequestSchema, create(keelson.ObserveRequestSchema, { key: utf8("large"), position })),
    ];
    const responsesOf = ({ messages }: PausedCall) =>
      messages.map((bytes) => fromBinary(keelson.ObserveResponseSchema, bytes));
    const first = new PausedCall(session, path, type, from(""));
    first.resume();
    await until(() => responsesOf(first).some(({ synced }) => synced), "a position");
    const call = await overtake(path, type, from(responsesOf(first).at(-1)!.position));
    await until(() => call.end !== undefined, "the end of the call");
    expect(call.end).toBe("etcdserver: mvcc: required revision has been compacted");
    const responses = responsesOf(call).filter(({ events }) => events.length > 0);
    expectFirstValues(responses.flatMap(({ events }) => events));
    for (const { revision, events } of responses) expect(revision).toBe(events.at(-1)!.kv!.modRevision);
  });
});
