import { connect } from "node:http2";
import { gzipSync } from "node:zlib";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Code as ConnectCode, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { compressionGzip, createConnectTransport as createNodeTransport } from "@connectrpc/connect-node";
import { createConnectTransport, createGrpcWebTransport } from "@connectrpc/connect-web";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import { Reservation, Use } from "../../../../src/transport/admission/mod.ts";
import { KV, PutRequestSchema, RangeResponseSchema } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema, WatchResponseSchema } from "../../../../src/gen/etcdserverpb/watch_pb.ts";
import { StatusSchema } from "../../../../src/gen/google/rpc/status_pb.ts";
import {
  Watch as BrowserWatch,
  WatchResponseSchema as BrowserResponseSchema,
} from "../../../../src/gen/keelson/v1/watch_pb.ts";
import {
  Code,
  type MessageBody,
  type Method,
  RpcError,
  type StreamCall,
  type UnaryCall,
} from "../../../../src/transport/rpc/call/call.ts";
import { Budget } from "../../../../src/transport/admission/budget.ts";
import { askHttp2, RawConnection, startDoors, type TestServer } from "../../support.ts";
import { until } from "../../../harness/until.ts";

// What the handlers below do is set by each test.
let onPut: (call: UnaryCall, request: Uint8Array) => void | Promise<void>;
let onRange: (call: UnaryCall) => void;
let onBrowserWatch: (call: StreamCall) => void;

const METHODS: readonly Method[] = [
  { kind: "unary", path: "/etcdserverpb.KV/Put", handle: (call, request) => onPut(call, request) },
  { kind: "unary", path: "/etcdserverpb.KV/Range", handle: (call) => onRange(call) },
  { kind: "server_streaming", path: "/keelson.v1.Watch/Watch", handle: (call) => onBrowserWatch(call) },
  {
    kind: "bidi_streaming",
    path: "/etcdserverpb.Watch/Watch",
    handle: (call) => {
      call.onMessage((message) => {
        const { requestUnion } = fromBinary(WatchRequestSchema, message);
        if (requestUnion.case === "progressRequest") throw new RpcError(Code.ABORTED, "enough");
        const watchId = requestUnion.case === "createRequest" ? requestUnion.value.watchId : -1n;
        call.send(toBinary(WatchResponseSchema, create(WatchResponseSchema, { watchId })));
      });
      call.onHalfClose(() => call.end());
    },
  },
];

const BUDGET = 8 * 1024 * 1024;

let server: TestServer;
let transports: Record<string, Transport>;

beforeAll(async () => {
  server = await startDoors(METHODS, { budget: new Budget(BUDGET) });
  transports = {
    "Connect with JSON": createConnectTransport({ baseUrl: server.url }),
    "Connect with protobuf": createConnectTransport({ baseUrl: server.url, useBinaryFormat: true }),
    "gRPC-Web": createGrpcWebTransport({ baseUrl: server.url }),
    "Connect on HTTP/2": createNodeTransport({ baseUrl: server.url, httpVersion: "2" }),
  };
});
afterAll(() => server.stop());
beforeEach(() => {
  onPut = (call) => call.reply(new Uint8Array(0));
  onRange = (call) => call.reply(new Uint8Array(0));
  onBrowserWatch = (call) => call.end();
});

async function errorOf(promise: Promise<unknown>): Promise<ConnectError> {
  return await promise.then(() => Promise.reject(new Error("no error")), ConnectError.from);
}

function bodyOf(message: Uint8Array): MessageBody & { closed: number } {
  let offset = 0;
  return {
    size: message.length,
    closed: 0,
    read(target) {
      const part = message.subarray(offset, offset + Math.min(target.length, 70_000));
      target.set(part);
      offset += part.length;
      return part.length;
    },
    close() {
      this.closed++;
    },
  };
}

/** `count` keys with revisions from 0 on. */
function rangeResponse(count: number, valueSize: number): Uint8Array {
  const value = new Uint8Array(valueSize);
  const kvs = Array.from({ length: count }, (_, i) => ({ value, modRevision: BigInt(i) }));
  return toBinary(RangeResponseSchema, create(RangeResponseSchema, { kvs, count: BigInt(count) }));
}

for (const protocol of ["Connect with JSON", "Connect with protobuf", "gRPC-Web", "Connect on HTTP/2"]) {
  describe(protocol, () => {
    const kv = () => createClient(KV, transports[protocol]);

    test("a call reaches its method with metadata and peer, and the answer comes back", async () => {
      let seen: unknown;
      onPut = (call, request) => {
        const { key, lease } = fromBinary(PutRequestSchema, request);
        seen = [new TextDecoder().decode(key), lease, call.metadata.get("token"), call.peer.replace(/\d+$/, "port")];
        call.reply(request.subarray(0, 0));
      };
      const answer = await kv().put(
        { key: new TextEncoder().encode("k"), lease: -9223372036854775808n },
        { headers: { token: "secret" } },
      );
      expect(answer.header).toBeUndefined();
      expect(seen).toEqual(["k", -9223372036854775808n, "secret", "127.0.0.1:port"]);
    });

    test("an error keeps its code, its text and its details", async () => {
      const detail = { typeUrl: "type.googleapis.com/etcdserverpb.WatchResponse", value: Uint8Array.of(0x10, 5) };
      const details = toBinary(StatusSchema, create(StatusSchema, { details: [detail] }));
      onPut = () => {
        throw new RpcError(Code.OUT_OF_RANGE, "etcdserver: ünusual 100%", details);
      };
      const error = await errorOf(kv().put({}));
      expect([error.code, error.rawMessage]).toEqual([ConnectCode.OutOfRange, "etcdserver: ünusual 100%"]);
      expect(error.findDetails(WatchResponseSchema).map(({ watchId }) => watchId)).toEqual([5n]);
      onPut = () => Promise.reject(new Error("odd"));
      const odd = await errorOf(kv().put({}));
      expect([odd.code, odd.rawMessage]).toEqual([ConnectCode.Unknown, "odd"]);
    });

    test("a deadline reaches the handler, and ends the call for both", async () => {
      let cause: RpcError | undefined;
      let leftMs = Infinity;
      onPut = (call) => {
        leftMs = call.deadlineMs - performance.now();
        call.onCancel((reason) => cause = reason);
      };
      // On a busy machine a deadline can pass before the request has reached the handler.
      await until(async () => {
        expect((await errorOf(kv().put({}, { timeoutMs: 150 }))).code).toBe(ConnectCode.DeadlineExceeded);
        return leftMs !== Infinity;
      }, "a call reaches the handler");
      await until(() => cause !== undefined);
      expect(leftMs).toBeLessThanOrEqual(150);
      // The handler sees a deadline or a cancellation, depending on whose timer fires first.
      expect([Code.DEADLINE_EXCEEDED, Code.CANCELED] as Code[]).toContain(cause!.code);
    });

    test("a client that gives up cancels the handler", async () => {
      let call: UnaryCall | undefined;
      let cause: RpcError | undefined;
      onPut = (given) => {
        call = given;
        given.onCancel((reason) => cause = reason);
      };
      const stop = new AbortController();
      const error = errorOf(kv().put({}, { signal: stop.signal }));
      await until(() => call !== undefined);
      stop.abort();
      expect((await error).code).toBe(ConnectCode.Canceled);
      await until(() => cause !== undefined);
      expect([cause!.code, cause!.message, call!.isClosed]).toEqual([Code.CANCELED, "context canceled", true]);
    });

    test("a stream is sent as the client reads, and the handler is held back meanwhile", async () => {
      const message = toBinary(
        BrowserResponseSchema,
        create(BrowserResponseSchema, {
          message: { case: "response", value: { cancelReason: "x".repeat(100_000) } },
        }),
      );
      let sent = 0;
      let call!: StreamCall;
      onBrowserWatch = (given) => {
        call = given;
        const fill = () => {
          while (!given.isClosed && sent < 500) {
            sent++;
            if (!given.send(message)) return;
          }
          given.end();
        };
        given.onDrain(fill);
        fill();
      };
      let received = 0;
      for await (const { message: union } of createClient(BrowserWatch, transports[protocol]).watch({})) {
        expect(union.case).toBe("response");
        if (++received === 1) {
          await new Promise((resolve) => setTimeout(resolve, 100));
          expect(server.budget.used).toBeLessThan(1_000_000);
          // The sockets take up to 20 MB. The client on HTTP/2 takes all, whether it is read or not.
          if (protocol !== "Connect on HTTP/2") expect(sent).toBeLessThan(400);
        }
      }
      expect([received, sent, call.queuedSize]).toEqual([500, 500, 0]);
      expect(server.budget.used).toBeLessThan(100_000);
    });

    test("leaving a stream cancels its handler, though nothing is sent", async () => {
      let cause: RpcError | undefined;
      onBrowserWatch = (call) => {
        call.send(new Uint8Array(0));
        call.onCancel((reason) => cause = reason);
      };
      const stop = new AbortController();
      const responses = createClient(BrowserWatch, transports[protocol]).watch({}, { signal: stop.signal });
      const read = errorOf((async () => {
        for await (const response of responses) {
          expect(response.message.case).toBeUndefined();
          stop.abort();
        }
      })());
      await read;
      await until(() => cause !== undefined);
      expect(cause!.code).toBe(Code.CANCELED);
    });

    test("an answer larger than all that may be buffered is sent as it is read, and closed", async () => {
      const count = 60_000;
      const body = bodyOf(rangeResponse(count, 256));
      expect(body.size).toBeGreaterThan(1.5 * BUDGET);
      onRange = (call) => call.replyBody(body);
      const response = await kv().range({});
      expect([response.count, response.kvs.length]).toEqual([BigInt(count), count]);
      expect(response.kvs.every(({ modRevision, value }, i) => modRevision === BigInt(i) && value.length === 256)).toBe(
        true,
      );
      await until(() => server.budget.used === 0 && body.closed > 0);
      expect(body.closed).toBe(1);
      expect(server.budget.peak).toBeLessThan(BUDGET);
    });

    test("a large response waits while others have all the room for its conversion", async () => {
      const release = takeAllRoom(Use.CONVERSION);
      onRange = (call) => call.replyBody(bodyOf(rangeResponse(1, 1_000_000)));
      const response = kv().range({});
      await until(() => server.budget.waitingCount === 1);
      release();
      expect((await response).kvs[0].value.length).toBe(1_000_000);
    });

    test("a large request waits while others have all the room, and holds nothing once its client has left", async () => {
      const release = takeAllRoom(Use.REQUEST);
      const leaving = new AbortController();
      const put = { key: Uint8Array.of(1), value: new Uint8Array(200_000) };
      const [first, second] = [kv().put(put), errorOf(kv().put(put, { signal: leaving.signal }))];
      await until(() => server.budget.waitingCount === 2);
      leaving.abort();
      await second;
      release();
      await first;
      await until(() => server.budget.used === 0);
    });

    test("a request that is refused while it waits learns why, and when to retry", async () => {
      const release = takeAllRoom(Use.REQUEST);
      const failure = errorOf(kv().put({ value: new Uint8Array(200_000) }));
      await until(() => server.budget.waitingCount === 1);
      const requests = server.budget.queues[Use.REQUEST];
      requests.endWaitersOf(requests.connections[0]);
      const error = await failure.finally(release);
      expect([error.code, error.metadata.get("retry-after")]).toEqual([ConnectCode.ResourceExhausted, "1"]);
    });

    test("a request that is too large is refused", async () => {
      const error = await errorOf(kv().put({ value: new Uint8Array(2_200_000) }));
      expect(error.code).toBe(ConnectCode.ResourceExhausted);
    });
  });
}

/** Takes the memory in transit, and the overdraft of one stage. Returns what releases them. */
function takeAllRoom(use: Use): () => void {
  const other = server.budget.share("other");
  const { limit } = server.budget.transitPool;
  other.addTransit(limit);
  const overdraft = new Reservation(other, use);
  overdraft.expect(100_000);
  return () => {
    overdraft.end();
    other.addTransit(-limit);
  };
}

test("a client that leaves in the middle of a large answer lets go of it", async () => {
  const body = bodyOf(rangeResponse(200_000, 256));
  onRange = (call) => call.replyBody(body);
  const connection = new RawConnection(server.port);
  connection.send("POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n");
  await connection.until((text) => text.length > 0);
  connection.socket.pause();
  await new Promise((resolve) => setTimeout(resolve, 100));
  expect(body.closed).toBe(0);
  connection.socket.destroy();
  await until(() => body.closed === 1);
});

test("fields that no definition names survive in both directions", async () => {
  // Field 1 (key) "k", and field 1000, a varint of 7.
  const message = Uint8Array.of(0x0a, 1, 0x6b, 0xc0, 0x3e, 7);
  let request: Uint8Array | undefined;
  onPut = (call, bytes) => {
    request = bytes.slice();
    call.reply(Uint8Array.of(0xc0, 0x3e, 8));
  };
  const answer = await fetch(`${server.url}/etcdserverpb.KV/Put`, {
    method: "POST",
    headers: { "content-type": "application/proto" },
    body: message,
  });
  expect(request).toEqual(message);
  expect(new Uint8Array(await answer.arrayBuffer())).toEqual(Uint8Array.of(0xc0, 0x3e, 8));
});

test("a bidirectional stream works on HTTP/2, ends with its last request, and fails with its handler", async () => {
  const watch = createClient(Watch, transports["Connect on HTTP/2"]);
  async function* requests(ids: bigint[]) {
    for (const watchId of ids) yield { requestUnion: { case: "createRequest" as const, value: { watchId } } };
  }
  const ids: bigint[] = [];
  for await (const { watchId } of watch.watch(requests([1n, 2n, 3n]))) ids.push(watchId);
  expect(ids).toEqual([1n, 2n, 3n]);
  async function* failing() {
    yield* requests([4n]);
    yield { requestUnion: { case: "progressRequest" as const, value: {} } };
  }
  const error = await errorOf((async () => {
    for await (const { watchId } of watch.watch(failing())) ids.push(watchId);
  })());
  expect([error.code, error.rawMessage]).toEqual([ConnectCode.Aborted, "enough"]);
});

test("a bidirectional stream is refused on HTTP/1.1, and native gRPC has another door", async () => {
  const connection = new RawConnection(server.port);
  const head = "POST /etcdserverpb.Watch/Watch HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n";
  connection.send(`${head}Content-Type: application/connect+proto\r\n\r\n`);
  expect(await connection.until((text) => text.includes("do not"))).toMatch(/^HTTP.1.1 505.*keelson.v1.Watch/s);
  const grpc = await fetch(`${server.url}/etcdserverpb.KV/Put`, {
    method: "POST",
    headers: { "content-type": "application/grpc" },
    body: new Uint8Array(5),
  });
  expect([grpc.status, await grpc.text()]).toEqual([415, expect.stringContaining("accepts application/proto, ")]);
});

test.each(["/etcdserverpb.KV/Put", "/keelson.v1.Watch/Watch"])("%s is served in gRPC-Web's text form", async (path) => {
  onPut = (call, request) => call.reply(request);
  onBrowserWatch = (call) => (call.send(Uint8Array.of(10, 0)), call.end());
  const ask = async (body: string) => {
    const headers = { "content-type": "application/grpc-web-text" };
    const response = await fetch(server.url + path, { method: "POST", headers, body });
    expect(response.headers.get("content-type")).toBe("application/grpc-web-text+proto");
    return (await response.text()).replace(/.{4}/g, atob);
  };
  // A sender may pad wherever it flushes.
  expect(await ask(btoa("\0\0\0\0\x02") + btoa("\n\0"))).toBe("\0\0\0\0\x02\n\0\x80\0\0\0\x10grpc-status: 0\r\n");
  for (const body of ["AAAAAA", "AAAA!AAA"]) expect(await ask(body)).toMatch(/not%20base64\r\ngrpc-status: 3/);
});

test.each([3, 5, 6])("an envelope that ends after %d of its 7 bytes is refused", async (size) => {
  const body = Uint8Array.of(0, 0, 0, 0, 2, 10, 0).slice(0, size);
  const headers = { "content-type": "application/grpc-web" };
  const response = await fetch(`${server.url}/etcdserverpb.KV/Put`, { method: "POST", headers, body });
  expect(await response.text()).toContain("incomplete%20envelope\r\ngrpc-status: 3");
});

test("a method that is defined but not served is not found", async () => {
  const error = await errorOf(createClient(KV, transports["Connect with JSON"]).compact({}));
  expect(error.code).toBe(ConnectCode.Unimplemented);
});

test("when the server stops, open streams end with what the stop says", async () => {
  const doors = await startDoors(METHODS);
  let isOpen = false;
  onBrowserWatch = (call) => {
    call.send(new Uint8Array(0));
    isOpen = true;
  };
  const read = errorOf((async () => {
    const transport = createConnectTransport({ baseUrl: doors.url });
    for await (const { message } of createClient(BrowserWatch, transport).watch({})) {
      expect(message.case).toBeUndefined();
    }
  })());
  await until(() => isOpen);
  await doors.server.stop(2000);
  const error = await read;
  expect([error.code, error.rawMessage]).toEqual([ConnectCode.Unavailable, "etcdserver: server stopped"]);
});

test("a request arrives whole in whatever pieces it comes", async () => {
  let key = "";
  onPut = (call, request) => {
    key = new TextDecoder().decode(fromBinary(PutRequestSchema, request).key);
    call.reply(new Uint8Array(0));
  };
  const sent = "0123456789".repeat(2000);
  let body = toBinary(PutRequestSchema, create(PutRequestSchema, { key: new TextEncoder().encode(sent) }));
  const connection = new RawConnection(server.port);
  connection.send(
    "POST /etcdserverpb.KV/Put HTTP/1.1\r\nHost: x\r\nContent-Type: application/proto\r\nTransfer-Encoding: chunked\r\n\r\n",
  );
  for (const sizes = [1, 1, 5000, 1, 4095, 1, 2]; body.length > 0;) {
    const piece = body.subarray(0, sizes.shift() ?? 1);
    body = body.subarray(piece.length);
    connection.send(`${piece.length.toString(16)}\r\n${Buffer.from(piece).toString("latin1")}\r\n`);
  }
  connection.send("0\r\n\r\n");
  expect(await connection.until((text) => text.includes("\r\n\r\n"))).toStartWith("HTTP/1.1 200");
  expect(key).toBe(sent);
  connection.socket.destroy();
});

test("a request in protobuf reaches its handler byte for byte, and a response that the library cannot decode reaches its client", async () => {
  // Fields out of order, one of them twice.
  const body = Uint8Array.of(0x12, 1, 7, 0x0a, 0, 0x0a, 0);
  onPut = (call, request) => call.reply(request);
  const headers = { "content-type": "application/proto" };
  const answer = await fetch(`${server.url}/etcdserverpb.KV/Put`, { method: "POST", headers, body });
  expect(await answer.bytes()).toEqual(body);
});

test("compressed requests are unpacked, alone and in a stream", async () => {
  const options = {
    baseUrl: server.url,
    httpVersion: "2",
    sendCompression: compressionGzip,
    compressMinBytes: 1,
  } as const;
  const transport = createNodeTransport(options);
  onPut = (call, request) => call.fail(Code.ABORTED, String(fromBinary(PutRequestSchema, request).value.length));
  expect((await errorOf(createClient(KV, transport).put({ value: new Uint8Array(9000) }))).rawMessage).toBe("9000");
  async function* requests() {
    for (const watchId of [1n, 2n]) yield { requestUnion: { case: "createRequest", value: { watchId } } } as const;
  }
  expect(await Array.fromAsync(createClient(Watch, transport).watch(requests()), ({ watchId }) => watchId)).toEqual([
    1n,
    2n,
  ]);
});

test("the compressed messages of a stream may together unpack to more than the budget", async () => {
  const options = { baseUrl: server.url, httpVersion: "2", sendCompression: compressionGzip } as const;
  const key = new Uint8Array(BUDGET / 8);
  async function* requests() {
    for (let i = 0; i < 10; i++) yield { requestUnion: { case: "createRequest", value: { key } } } as const;
  }
  expect(await Array.fromAsync(createClient(Watch, createNodeTransport(options)).watch(requests()))).toHaveLength(10);
});

test.each([
  ["/keelson.v1.Watch/Watch", "connect+proto", "connect-content-encoding", '"code":"invalid_argument"'],
  ["/keelson.v1.Watch/Watch", "grpc-web+proto", "grpc-encoding", "grpc-status: 3\r\n"],
  ["/etcdserverpb.Watch/Watch", "connect+proto", "connect-content-encoding", '"code":"invalid_argument"'],
])("truncated gzip in a request to %s as %s is an invalid argument", async (path, type, encoding, expected) => {
  const headers = { "content-type": `application/${type}`, [encoding]: "gzip" };
  const body = encodeEnvelope(1, gzipSync("a message").subarray(0, -10));
  expect((await askHttp2(server.url, path, { method: "POST", headers, body })).body).toContain(expected);
});

test("a message of a stream counts while it is not complete", async () => {
  const session = connect(server.url);
  const headers = {
    ":method": "POST",
    ":path": "/etcdserverpb.Watch/Watch",
    "content-type": "application/connect+proto",
  };
  // More than the stream's window, which the engine could hold; it announces 1,966,080 bytes.
  session.request(headers).on("error", () => {}).write(new Uint8Array(1_800_000).fill(30, 2, 3));
  await until(() => server.budget.used > 1_800_000);
  session.destroy();
  await until(() => server.budget.used < 100_000);
});

test("a body of unknown length counts for its size", async () => {
  let heldSize = 0;
  onPut = (call) => {
    heldSize = server.budget.transitPool.used;
    call.reply(new Uint8Array());
  };
  const session = connect(server.url);
  const body = toBinary(PutRequestSchema, create(PutRequestSchema, { value: new Uint8Array(200_000) }));
  const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Put", "content-type": "application/proto" };
  await new Promise((resolve) => session.request(headers).on("response", resolve).end(body));
  session.destroy();
  expect(heldSize).toBe(body.length);
});

test("what a request in JSON unpacks to counts in the budget", async () => {
  let heldSize = 0;
  onPut = (call) => {
    heldSize = server.budget.used;
    call.reply(new Uint8Array());
  };
  const response = await fetch(`${server.url}/etcdserverpb.KV/Put`, {
    method: "POST",
    headers: { "content-type": "application/json", "content-encoding": "gzip" },
    body: Bun.gzipSync(JSON.stringify({ value: "A".repeat(60_000) })),
  });
  expect(await response.json()).toEqual({});
  expect(heldSize).toBeGreaterThan(60_000);
});
