import { expect, test } from "bun:test";
import { zstdCompressSync } from "node:zlib";
import { backgroundZstd } from "../../../src/io/system/zstd.ts";
import { fieldValue } from "../../../src/cluster/peer/http/mod.ts";
import {
  compressedFrames,
  decompressedBlocks,
  SNAPSHOT_FRAME_BLOCK_SIZE,
} from "../../../src/cluster/peer/snapshots/encoding.ts";
import { simulatedZstd } from "../../harness/simulated_zstd.ts";
import { databaseOf, Machine, requestHead, snapshotMessage, World } from "./world.ts";

const A = 0xan;
const B = 0xbn;
const zstd = backgroundZstd!;
const SIZE = 3 * SNAPSHOT_FRAME_BLOCK_SIZE + 77;
const large = databaseOf(SIZE);

function pair(senderHasZstd: boolean, receiverHasZstd: boolean): { world: World; a: Machine; b: Machine } {
  const world = new World();
  const compression = simulatedZstd(world.clock);
  const b = new Machine(world, "b", B, receiverHasZstd ? { compression } : {}).start();
  return { world, b, a: new Machine(world, "a", A, senderHasZstd ? { compression } : {}).start().know(b) };
}

test.each([[true, true], [true, false], [false, true]])(
  "a snapshot is compressed only if both have zstd (sender %p, receiver %p)",
  async (sender, receiver) => {
    const { world, a, b } = pair(sender, receiver);
    const message = snapshotMessage(A, B);
    expect(await world.wait(a.transport.sendSnapshot(message, large.view))).toBe(true);
    expect(b.handler.snapshots).toEqual([{ message, size: SIZE, hash: large.hash }]);
    const wireSize = a.transport.statistics.of(B).snapshotWireBytesSent;
    expect(b.transport.statistics.of(A).snapshotWireBytesReceived).toBe(wireSize);
    if (sender && receiver) expect(wireSize).toBeLessThan(SIZE / 3);
    else expect(wireSize).toBeGreaterThan(SIZE);
  },
);

test("a peer that ignores the offer gets etcd's request", async () => {
  const { world, a } = pair(true, true);
  const posts: unknown[] = [];
  const { url } = world.impostor("etcd", (exchange) => {
    const { method, path, headers } = exchange;
    const own = headers.filter(([name]) => /keelson|encoding/.test(name));
    if (method === "POST") posts.push([path, own, Number(fieldValue(headers, "content-length")) > 1000]);
    exchange.onData(() => {});
    exchange.onEnd(() => (exchange.respond(204, []), exchange.end()));
  });
  a.know({ id: 0xen, url });
  expect(await world.wait(a.transport.sendSnapshot(snapshotMessage(A, 0xen), databaseOf(1000).view))).toBe(true);
  expect(posts).toEqual([["/raft/snapshot", [], true]]);
});

test("a member without zstd refuses a compressed snapshot, and none offers it unasked", async () => {
  const { world, a, b } = pair(true, false);
  const post = requestHead("POST /raft/snapshot/zstd", A, { "Content-Length": "0" });
  expect(await world.exchange(a.host, b, post)).toStartWith("HTTP/1.1 404");
  expect(await world.exchange(b.host, a, requestHead("GET /raft/probing", B))).not.toContain("zstd");
});

test("a database that cannot be read to its end fails a compressed transfer", async () => {
  const { world, a, b } = pair(true, true);
  const read = (target: Uint8Array, position: number) =>
    position < SIZE - 100 ? large.view.read(target, position) : Promise.reject(new Error("a page is damaged"));
  expect(await world.wait(a.transport.sendSnapshot(snapshotMessage(A, B), { ...large.view, read }))).toBe(false);
  await world.clock.advance(100);
  expect(b.handler.snapshotFailures).toEqual(["the connection was lost"]);
});

async function decoded(bytes: Uint8Array, pieceSize = bytes.length): Promise<Uint8Array> {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += pieceSize) yield bytes.subarray(at, at + pieceSize);
  }
  return Buffer.concat(await Array.fromAsync(decompressedBlocks(pieces(), zstd)));
}

function frame(size: number, data: Uint8Array, dataSize = data.length): Uint8Array {
  const head = Buffer.alloc(8);
  head.writeUInt32BE(size);
  head.writeUInt32BE(dataSize, 4);
  return Buffer.concat([head, data]);
}

test("frames are decoded however they are cut, and no damage or missing end gives other bytes", async () => {
  const { view } = databaseOf(600);
  const original = Buffer.alloc(view.size);
  await view.read(original, 0);
  const bytes = Buffer.concat(await Array.fromAsync(compressedFrames(view, zstd)));
  for (const pieceSize of [1, 7, 8, 9]) expect(await decoded(bytes, pieceSize)).toEqual(original);
  for (let at = 1; at < bytes.length; at += 3) {
    await expect(decoded(bytes.subarray(0, at))).rejects.toThrow("ends inside a compressed block");
    const damaged = Uint8Array.from(bytes);
    damaged[at] ^= 1 << at % 8;
    expect(await decoded(damaged).catch(() => original)).toEqual(original);
  }
});

test("a frame cannot expand beyond its block", async () => {
  const zeros = zstdCompressSync(new Uint8Array(4 * SNAPSHOT_FRAME_BLOCK_SIZE));
  await expect(decoded(frame(4 * SNAPSHOT_FRAME_BLOCK_SIZE, zeros))).rejects.toThrow("invalid sizes");
  await expect(decoded(frame(1000, zeros, 2 ** 31))).rejects.toThrow("invalid sizes");
  await expect(decoded(frame(SNAPSHOT_FRAME_BLOCK_SIZE, zeros))).rejects.toThrow("is damaged");
  await expect(decoded(frame(1000, zstdCompressSync(new Uint8Array(999))))).rejects.toThrow(
    "999 bytes instead of 1000",
  );
});
