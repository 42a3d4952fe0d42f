/** Requests for which there is no memory are held back by flow control. */
import { gzipSync } from "node:zlib";
import { expect, test } from "bun:test";
import { Budget, Reservation, STALL_MS, Use } from "../../../../src/transport/admission/mod.ts";
import { Code, type Method, type UnaryCall } from "../../../../src/transport/rpc/call/mod.ts";
import { ErrorCode, Flag, FrameType, Setting } from "../../../../src/transport/rpc/common/mod.ts";
import { HTTP2_STREAM_WINDOW_SIZE } from "../../../../src/transport/rpc/http2/mod.ts";
import { frame } from "../peer.ts";
import { GrpcPeer, message, serve } from "./peer.ts";

const MIB = 1 << 20;
const PATH = "/test.Service/Hold";

/** A client that obeys flow control and sends its requests a frame each in turn, as grpc-go does. */
class Uploader {
  readonly peer: GrpcPeer;
  initialWindow = HTTP2_STREAM_WINDOW_SIZE;
  /** As HAProxy, which reads its client's frames in order: a stream without window blocks all others. */
  isProxy = false;
  #window: number;
  readonly #uploads = new Map<number, { rest: Uint8Array; window: number }>();

  /** The peer has read the server's greeting, which grants `budget.unreservedSizeMax` for the connection. */
  constructor(peer: GrpcPeer, budget: Budget) {
    this.#window = budget.unreservedSizeMax;
    this.peer = peer;
  }

  add(framed: Uint8Array): number {
    const id = this.peer.open(PATH);
    this.#uploads.set(id, { rest: framed, window: this.initialWindow });
    return id;
  }

  /** Sends until no window is open. The streams send in round-robin order. */
  async send(): Promise<void> {
    for (let hasSent = true; hasSent;) {
      hasSent = false;
      for (const { type, flags, id, payload } of await this.peer.settled()) this.#take(type, flags, id, payload);
      for (const [id, upload] of [...this.#uploads]) {
        const part = upload.rest.subarray(0, Math.max(0, Math.min(16_384, upload.window, this.#window)));
        if (part.length === 0 && this.isProxy) break;
        if (part.length === 0) continue;
        this.#uploads.delete(id);
        if (part.length < upload.rest.length) this.#uploads.set(id, upload);
        upload.rest = upload.rest.subarray(part.length);
        upload.window -= part.length;
        this.#window -= part.length;
        this.peer.data(id, part, upload.rest.length === 0);
        hasSent = true;
      }
    }
  }

  #take(type: number, flags: number, id: number, payload: Uint8Array): void {
    const view = new DataView(payload.buffer, payload.byteOffset);
    const upload = this.#uploads.get(id);
    if (type === FrameType.RST_STREAM) this.#uploads.delete(id);
    if (type === FrameType.WINDOW_UPDATE && upload !== undefined) upload.window += view.getUint32(0);
    if (type === FrameType.WINDOW_UPDATE && id === 0) this.#window += view.getUint32(0);
    if (type !== FrameType.SETTINGS || flags === Flag.ACK) return;
    if (view.getUint16(0) === Setting.INITIAL_WINDOW_SIZE) {
      for (const upload of this.#uploads.values()) upload.window += view.getUint32(2) - this.initialWindow;
      this.initialWindow = view.getUint32(2);
    }
    this.peer.send(frame(FrameType.SETTINGS, Flag.ACK, 0));
  }
}

function start(mayBlock?: true) {
  const budget = new Budget(16 * MIB);
  const open: UnaryCall[] = [];
  const sizes: number[] = [];
  const handle = (call: UnaryCall, request: Uint8Array): void => void (open.push(call), sizes.push(request.length));
  const method: Method = { kind: "unary", path: PATH, mayBlock, handle };
  const served = serve([method], { budget });
  const replyToAll = (): void => open.splice(0).forEach((call) => call.reply(new Uint8Array(0)));
  return { ...served, budget, open, sizes, replyToAll, client: new Uploader(served.peer, budget) };
}

test("requests of many times the budget are all served, and a small one does not wait for them", async () => {
  const { budget, open, sizes, replyToAll, client, clock } = start();
  const count = 300;
  const framed = message(new Uint8Array(150_000));
  for (let i = 0; i < count; i++) client.add(framed);
  await client.send();
  expect(open.length).toBeLessThan(60);
  expect(client.initialWindow).toBe(1024);
  client.add(message(new Uint8Array(5000)));
  await client.send();
  expect(sizes.at(-1)).toBe(5000);
  while (open.length > 0) {
    replyToAll();
    await client.send();
  }
  expect([sizes.length, budget.refusals.bytes, budget.used]).toEqual([count + 1, 0, 0]);
  await clock.advance(1000);
  await client.send();
  expect(client.initialWindow).toBe(HTTP2_STREAM_WINDOW_SIZE);
});

test("the admitted requests of a burst leave its connection space for the first bytes of those that wait", async () => {
  const { budget, open, sizes, replyToAll, client } = start();
  const count = 1500;
  const framed = message(new Uint8Array(70_000));
  for (let i = 0; i < count; i++) client.add(framed);
  for (await client.send(); open.length > 0; await client.send()) replyToAll();
  expect([sizes.length, budget.refusals.bytes, budget.used]).toEqual([count, 0, 0]);
});

/** Adds `count` requests of 200 KB. Of a budget of 16 MiB, 12 fit into the transit pool and 29 into the client's share. */
function proxiedBurst(client: Uploader, count: number): number[] {
  client.isProxy = true;
  return Array.from({ length: count }, () => client.add(message(new Uint8Array(200_000))));
}

test("a burst through a proxy whose streams block each other is served without a wait", async () => {
  const { budget, sizes, replyToAll, client } = start();
  proxiedBurst(client, 28);
  await client.send();
  replyToAll();
  expect([sizes.length, budget.refusals.bytes, budget.used]).toEqual([28, 0, 0]);
});

test("a proxied connection that waits its turn is not taken for stalled, however long that takes", async () => {
  const { budget, sizes, replyToAll, client, server, clock } = start();
  const second = new Uploader(new GrpcPeer(server), budget);
  for (const each of [client, second]) {
    proxiedBurst(each, 25);
    await each.send();
  }
  await clock.advance(3 * STALL_MS);
  expect(sizes.length).toBe(25);
  replyToAll();
  await second.send();
  replyToAll();
  expect([sizes.length, budget.refusals.bytes, budget.used]).toEqual([50, 0, 0]);
});

test("of a proxied burst beyond the client's share, the admitted requests are served and the others may be repeated", async () => {
  const { budget, sizes, replyToAll, client, peer, clock } = start();
  const ids = proxiedBurst(client, 45);
  await client.send();
  await clock.advance(STALL_MS - 2000);
  await client.send();
  replyToAll();
  const resets = [];
  for (const id of ids) resets.push((await peer.answer(id)).reset);
  expect(resets).toEqual([...Array(29).fill(undefined), ...Array(16).fill(ErrorCode.REFUSED_STREAM)]);
  expect([sizes.length, budget.used]).toEqual([29, 0]);
});

test("the same holds if the proxy sends each request of the burst on a connection of its own", async () => {
  const { budget, sizes, replyToAll, server, clock } = start();
  const framed = message(new Uint8Array(1_000_000));
  const head = framed.subarray(0, 100);
  const uploads = Array.from({ length: 12 }, () => new GrpcPeer(server)).map((peer) => ({ peer, id: peer.open(PATH) }));
  for (const { peer, id } of uploads) peer.data(id, head);
  await clock.advance(STALL_MS - 2000);
  const resets = [];
  for (const { peer, id } of uploads) {
    const { reset } = await peer.answer(id);
    resets.push(reset);
    if (reset !== undefined) continue;
    for (let at = head.length; at < framed.length; at += 16_384) {
      peer.data(id, framed.subarray(at, at + 16_384), at + 16_384 >= framed.length);
      await peer.settled();
    }
  }
  replyToAll();
  expect(resets).toEqual([...Array(6).fill(undefined), ...Array(6).fill(ErrorCode.REFUSED_STREAM)]);
  expect([sizes.length, budget.used]).toEqual([6, 0]);
});

test("stalled requests on a connection each only delay the burst of another connection of their address", async () => {
  const { budget, open, sizes, replyToAll, client, server, clock } = start();
  const framed = message(new Uint8Array(1_000_000));
  for (let i = 0; i < 6; i++) {
    const peer = new GrpcPeer(server);
    peer.data(peer.open(PATH), framed.subarray(0, 100));
    await peer.settled();
  }
  for (let i = 0; i < 8; i++) client.add(framed);
  await client.send();
  await clock.advance(STALL_MS + 2000);
  for (await client.send(); open.length > 0; await client.send()) replyToAll();
  expect([sizes.length, budget.used]).toEqual([8, 0]);
});

test("requests that wait do not protect a client that stalls in the admitted ones", async () => {
  const { budget, peer, clock } = start();
  const begin = (): number => {
    const id = peer.open(PATH);
    peer.data(id, message(new Uint8Array(3 * MIB)).subarray(0, 100));
    return id;
  };
  const [stalled] = [begin(), begin(), begin(), begin()];
  for (let ms = 0; ms < 2 * STALL_MS; ms += 1000) {
    begin();
    await clock.advance(1000);
  }
  expect((await peer.status(stalled))[0]).toBe(Code.RESOURCE_EXHAUSTED);
  expect(budget.peak).toBeLessThan(budget.limit);
  peer.stream.listener!.onClose();
});

test("compressed requests wait in their compressed form", async () => {
  const { budget, open, sizes, replyToAll, peer } = start();
  const packed = message(gzipSync(new Uint8Array(MIB)), 1);
  for (let i = 0; i < 20; i++) peer.data(peer.open(PATH, [["grpc-encoding", "gzip"]]), packed, true);
  for (await peer.settled(); open.length > 0; await peer.settled()) replyToAll();
  expect(sizes).toEqual(Array(20).fill(MIB));
  expect(budget.peak).toBeLessThan(9 * MIB);
});

test("a call that waits for a lock keeps no other request waiting", async () => {
  const { open, replyToAll, client } = start(true);
  for (let i = 0; i < 8; i++) client.add(message(new Uint8Array(MIB)));
  await client.send();
  expect(open.length).toBe(8);
  replyToAll();
});

test("a client that stalls in a request is refused only once others wait for its memory", async () => {
  const { budget, sizes, replyToAll, peer, server, clock } = start();
  const refused: string[] = [];
  budget.onBytesRefused = (address) => refused.push(address);
  const framed = message(new Uint8Array(3 * MIB));
  const stalled = peer.open(PATH);
  peer.data(stalled, framed.subarray(0, 100));
  await clock.advance(3 * STALL_MS);
  expect(refused).toEqual([]);
  // What is left of the client's share is too little for the other request.
  const watchers = new Reservation(budget.share("127.0.0.1:1"), Use.LASTING);
  watchers.tryHold(6 * MIB);
  const other = new Uploader(new GrpcPeer(server), budget);
  other.add(framed);
  await other.send();
  await clock.advance(STALL_MS + 2000);
  await other.send();
  expect([sizes, refused]).toEqual([[3 * MIB], ["127.0.0.1"]]);
  expect(await peer.status(stalled)).toEqual([
    Code.RESOURCE_EXHAUSTED,
    expect.stringContaining("--max-buffered-bytes"),
  ]);
  watchers.end();
  replyToAll();
});

test("a client that ignores the narrow window is refused in the way that lets it repeat the call", async () => {
  const { budget, peer } = start();
  const part = message(new Uint8Array(MIB)).subarray(0, 16_384);
  const ids: number[] = [];
  for (let i = 0; i < 400; i++) {
    const id = ids[i] = peer.open(PATH);
    for (let j = 0; j < 3; j++) peer.data(id, part);
    await peer.settled();
  }
  expect((await peer.answer(ids[100])).reset).toBe(ErrorCode.REFUSED_STREAM);
  expect(budget.peak).toBeLessThan(budget.limit);
  peer.stream.listener!.onClose();
});

test("each frame of a large request is acknowledged, so a client with Nagle's algorithm never waits", async () => {
  const { peer } = start();
  const framed = message(new Uint8Array(90_000));
  const id = peer.open(PATH);
  for (let at = 0; at + 16_384 < framed.length; at += 16_384) {
    peer.data(id, framed.subarray(at, at + 16_384));
    expect((await peer.settled()).some((one) => one.type === FrameType.WINDOW_UPDATE && one.id === id)).toBe(true);
  }
});
