/**
 * A client that costs far less than the server: it sends prepared frames, and counts the messages that come back. Go's
 * clients take five times the server's CPU time, so on a small machine they never saturate it.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { concatBytes, EMPTY_BYTES, utf8 } from "../../src/base/bytes.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  PutRequestSchema,
  RangeRequestSchema,
  TxnRequestSchema,
} from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease, LeaseKeepAliveRequestSchema } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { WatchRequestSchema } from "../../src/gen/etcdserverpb/watch_pb.ts";
import type { ByteStream, ByteStreamListener, TlsClient } from "../../src/io/net.ts";
import { systemNetwork } from "../../src/io/system/mod.ts";
import { pathOf } from "../../src/transport/rpc/call/paths.ts";
import { CLIENT_PREFACE, Flag, FRAME_HEADER_SIZE, FrameType, Setting } from "../../src/transport/rpc/common/mod.ts";
import { frame, headerBlock, requestFields, setting, uint32 } from "../processes/connection.ts";

const CONNECTIONS = 8;
/** Calls that each connection keeps open, by default. */
const CALLS = 64;
/** Puts of a watched key at once. The next ones follow when all watchers have their events. */
const WATCHED_PUTS = 4;
const KEYS = 10_000;
const VALUE = new Uint8Array(256);
/** No run receives this many bytes on one connection, so the windows are opened only once. */
const WINDOW_MAX = 0x7fff_ffff;
/** HPACK: a field that enters the table, and the newest entry of the table. */
const INDEXING = 0x40;
const NEWEST_ENTRY = 0x80 | 62;
const ANY_SERVER: TlsClient = {
  skipsVerification: true,
  settings: () => ({ versionMin: "1.2", versionMax: "1.3" }),
  admit() {},
};

export interface LightTarget {
  readonly port: number;
  readonly isTls: boolean;
}

const keys = Array.from({ length: KEYS }, (_, i) => utf8(`key${String(i * 7919 % KEYS).padStart(5, "0")}`));
const REQUESTS = {
  Range: keys.map((key) => toBinary(RangeRequestSchema, create(RangeRequestSchema, { key }))),
  Put: keys.map(putRequest),
  Txn: keys.map(updateRequest),
};

export type LightMethod = keyof typeof REQUESTS;

export interface LightCalls {
  /** Messages of one size, sent in turn. Default: for 10,000 keys with values of 256 bytes. */
  readonly requests?: readonly Uint8Array[];
  /** Calls that each connection keeps open. */
  readonly openMax?: number;
}

export function putRequest(key: Uint8Array): Uint8Array {
  return toBinary(PutRequestSchema, create(PutRequestSchema, { key, value: VALUE }));
}

/** Has the shape of an update by Kubernetes, with a condition that holds for every existing key. */
function updateRequest(key: Uint8Array): Uint8Array {
  const request = create(TxnRequestSchema, {
    compare: [{
      key,
      target: Compare_CompareTarget.MOD,
      result: Compare_CompareResult.GREATER,
      targetUnion: { case: "modRevision", value: 0n },
    }],
    success: [{ request: { case: "requestPut", value: { key, value: VALUE } } }],
    failure: [{ request: { case: "requestRange", value: { key } } }],
  });
  return toBinary(TxnRequestSchema, request);
}

/** Makes `total` calls, a multiple of CONNECTIONS. Rejects if one fails. */
export async function callLightly(
  target: LightTarget,
  method: LightMethod,
  total: number,
  { requests = REQUESTS[method], openMax = CALLS }: LightCalls = {},
): Promise<void> {
  const share = requests.length / CONNECTIONS;
  await Promise.all(Array.from({ length: CONNECTIONS }, async (_, i) => {
    const connection = await LightConnection.open(target, `/etcdserverpb.KV/${method}`);
    await connection.call(requests.slice(i * share, (i + 1) * share), total / CONNECTIONS, openMax);
    connection.close();
  }));
}

/** Creates watchers of one key. The returned function puts that key a given number of times. */
export async function watchLightly(
  target: LightTarget,
  watcherCount: number,
): Promise<(putCount: number) => Promise<void>> {
  const requestUnion = { case: "createRequest", value: { key: keys[0] } } as const;
  const request = toBinary(WatchRequestSchema, create(WatchRequestSchema, { requestUnion }));
  const writer = await LightConnection.open(target, "/etcdserverpb.KV/Put");
  const each = watcherCount / CONNECTIONS;
  const streams = await Promise.all(Array.from({ length: CONNECTIONS }, async () => {
    const connection = await LightConnection.open(target, "/etcdserverpb.Watch/Watch");
    connection.stream(request, each);
    await connection.receive(each);
    return connection;
  }));
  return async (putCount) => {
    for (let i = 0; i < putCount; i += WATCHED_PUTS) {
      await Promise.all([
        ...streams.map((stream) => stream.receive(each * WATCHED_PUTS)),
        writer.call([REQUESTS.Put[0]], WATCHED_PUTS, WATCHED_PUTS),
      ]);
    }
  };
}

/** Renews each lease `roundCount` times. Each connection has one stream, and sends its part of the leases in one write. */
export async function renewLightly(target: LightTarget, ids: readonly bigint[], roundCount: number): Promise<void> {
  const requests = ids.map((ID) => toBinary(LeaseKeepAliveRequestSchema, create(LeaseKeepAliveRequestSchema, { ID })));
  await Promise.all(Array.from({ length: CONNECTIONS }, async (_, i) => {
    const connection = await LightConnection.open(target, pathOf(Lease.method.leaseKeepAlive));
    await connection.exchange(requests.filter((_, at) => at % CONNECTIONS === i), roundCount);
    connection.close();
  }));
}

class LightConnection implements ByteStreamListener {
  readonly #socket: ByteStream;
  /** The header block of the first call, and that of all others, which only refers to it. */
  readonly #firstBlock: Uint8Array;
  readonly #block: Uint8Array;
  #nextId = 1;
  #rest = EMPTY_BYTES;
  /** The number of prefix bytes of the current message that were read, and the number of its bytes that remain. */
  #prefixSize = 0;
  #leftSize = 0;
  #messageCount = 0;
  #endedCount = 0;
  #onProgress = () => {};
  #onFailure = (_reason: Error) => {};

  static async open({ port, isTls }: LightTarget, path: string): Promise<LightConnection> {
    return new LightConnection(
      await systemNetwork.connect({ host: "127.0.0.1", port }, 5000, isTls ? ANY_SERVER : undefined),
      path,
    );
  }

  private constructor(socket: ByteStream, path: string) {
    const fields = requestFields(path, [["content-type", "application/grpc"], ["te", "trailers"], [
      "client-api-version",
      "3.7",
    ]]);
    this.#socket = socket;
    this.#firstBlock = concatBytes(fields.map((field) => headerBlock([field]).fill(INDEXING, 0, 1)));
    this.#block = Uint8Array.from(fields, (_, i) => NEWEST_ENTRY + fields.length - 1 - i);
    socket.listen(this);
    this.#write(concatBytes([
      CLIENT_PREFACE,
      frame(FrameType.SETTINGS, 0, 0, setting(Setting.INITIAL_WINDOW_SIZE, WINDOW_MAX)),
      frame(FrameType.WINDOW_UPDATE, 0, 0, uint32(WINDOW_MAX - 65_535)),
    ]));
  }

  /** Sends `total` of the requests, in turn, and has at most `openMax` calls open. */
  call(requests: readonly Uint8Array[], total: number, openMax: number): Promise<void> {
    const frames = requests.map((request) => dataFrame(request, Flag.END_STREAM));
    const [first, other] = [this.#firstBlock, this.#block].map((block) =>
      frame(FrameType.HEADERS, Flag.END_HEADERS, 1, block)
    );
    const out = new Uint8Array(openMax * (first.length + frames[0].length));
    const view = new DataView(out.buffer);
    const add = (bytes: Uint8Array, at: number): number => {
      out.set(bytes, at);
      view.setUint32(at + 5, this.#nextId);
      return at + bytes.length;
    };
    let sent = 0;
    return this.#until(() => {
      let size = 0;
      for (; sent < Math.min(total, this.#endedCount + openMax); sent++, this.#nextId += 2) {
        size = add(frames[sent % frames.length], add(this.#nextId === 1 ? first : other, size));
      }
      if (size > 0) this.#write(out.subarray(0, size));
      return this.#endedCount === total;
    });
  }

  /** Opens one stream, and sends the request `count` times. */
  stream(request: Uint8Array, count: number): void {
    const headers = frame(FrameType.HEADERS, Flag.END_HEADERS, 1, this.#firstBlock);
    this.#write(concatBytes([headers, ...new Array(count).fill(dataFrame(request, 0))]));
  }

  /** Opens one stream. Each round sends all requests, and waits for their responses. */
  async exchange(requests: readonly Uint8Array[], roundCount: number): Promise<void> {
    const frames = concatBytes(requests.map((request) => dataFrame(request, 0)));
    this.#write(frame(FrameType.HEADERS, Flag.END_HEADERS, 1, this.#firstBlock));
    for (let round = 0; round < roundCount; round++) {
      this.#write(frames);
      await this.receive(requests.length);
    }
  }

  receive(count: number): Promise<void> {
    return this.#until(() => this.#messageCount === count);
  }

  close(): void {
    this.#socket.destroy();
  }

  onData(received: Uint8Array): void {
    const bytes = this.#rest.length === 0 ? received : concatBytes([this.#rest, received]);
    let at = 0;
    while (at + FRAME_HEADER_SIZE <= bytes.length) {
      const end = at + FRAME_HEADER_SIZE + (bytes[at + 1] << 8 | bytes[at + 2]);
      const type = bytes[at + 3];
      if (end > bytes.length) break;
      if (type === FrameType.DATA) this.#countMessages(bytes, at + FRAME_HEADER_SIZE, end);
      else if (type === FrameType.HEADERS && bytes[at + 4] & Flag.END_STREAM) this.#endedCount++;
      else if (type === FrameType.RST_STREAM) this.#endedCount++;
      at = end;
    }
    this.#rest = bytes.slice(at);
    if (this.#endedCount > this.#messageCount) this.#onFailure(new Error("a call has ended without an answer"));
    else this.#onProgress();
  }

  onEnd(): void {
    this.close();
  }

  onDrain(): void {}

  onClose(): void {
    this.#onFailure(new Error("the connection was lost"));
  }

  /** Only a stream of watchers has messages that span frames, and it is alone on its connection. */
  #countMessages(bytes: Uint8Array, at: number, end: number): void {
    while (at < end) {
      for (; this.#prefixSize < 5 && at < end; this.#prefixSize++) this.#leftSize = this.#leftSize << 8 | bytes[at++];
      const size = Math.min(this.#leftSize, end - at);
      this.#leftSize -= size;
      at += size;
      if (this.#prefixSize < 5 || this.#leftSize > 0) return;
      this.#prefixSize = 0;
      this.#messageCount++;
    }
  }

  /** Counts from 0, and calls `isDone` now and after each read. */
  #until(isDone: () => boolean): Promise<void> {
    this.#messageCount = this.#endedCount = 0;
    return new Promise((resolve, reject) => {
      this.#onFailure = reject;
      this.#onProgress = () => isDone() && resolve();
      this.#onProgress();
    });
  }

  #write(bytes: Uint8Array): void {
    if (!this.#socket.write(bytes)) throw new Error("the socket does not take the few requests that are open");
  }
}

function dataFrame(request: Uint8Array, flags: number): Uint8Array {
  return frame(FrameType.DATA, flags, 1, concatBytes([Uint8Array.of(0), uint32(request.length), request]));
}
