import { expect, test } from "bun:test";
import { Budget } from "../../src/transport/admission/budget.ts";
import { HTTP_READ_SIZE } from "../../src/http/limits.ts";
import { Scheduler } from "../../src/transport/admission/scheduler.ts";
import { systemClock } from "../../src/io/system/mod.ts";
import { SocketDuplex } from "../../src/http/duplex.ts";
import { Http1Socket } from "../../src/http/socket.ts";
import type { ByteStream, ByteStreamListener } from "../../src/io/net.ts";

/** A client of which the test plays the part. */
class TestStream implements ByteStream {
  readonly remoteAddress = "127.0.0.1:1";
  listener!: ByteStreamListener;
  isPaused = false;

  listen(listener: ByteStreamListener): void {
    this.listener = listener;
  }
  write(): boolean {
    return true;
  }
  end(): void {}
  destroy(): void {}
  pause(): void {
    this.isPaused = true;
  }
  resume(): void {
    this.isPaused = false;
  }
}

function opened() {
  const stream = new TestStream();
  const socket = new Http1Socket(stream, new Budget().share(stream.remoteAddress), Scheduler.of(systemClock), () => {});
  return { stream, socket, duplex: new SocketDuplex(socket) };
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

const INPUT = new Uint8Array(128 * HTTP_READ_SIZE).map((_, index) => index % 251);

test("input that is much work leaves others their turns, and arrives whole", async () => {
  const { stream, duplex } = opened();
  const received: Uint8Array[] = [];
  duplex.on("data", (bytes: Uint8Array) => {
    received.push(bytes);
    const untilMs = performance.now() + 1;
    while (performance.now() < untilMs);
  });
  let isOver = false;
  duplex.on("end", () => isOver = true);
  stream.listener.onData(INPUT);
  stream.listener.onEnd();
  let turns = 0;
  while (!isOver) {
    const before = received.length;
    await nextTurn();
    turns++;
    expect(received.length - before).toBeLessThan(10);
  }
  expect(turns).toBeGreaterThan(12);
  expect(Buffer.compare(Buffer.concat(received), INPUT)).toBe(0);
});

test("input that is held stays with the client, beside what is there already", async () => {
  const { stream, socket, duplex } = opened();
  let size = 0;
  duplex.on("data", (bytes: Uint8Array) => {
    size += bytes.length;
    socket.holdInput();
  });
  stream.listener.onData(INPUT);
  for (let i = 0; i < 5; i++) await nextTurn();
  expect(size).toBeLessThanOrEqual(2 * HTTP_READ_SIZE);
  expect(stream.isPaused).toBe(true);
  while (size < INPUT.length) {
    socket.releaseInput();
    await nextTurn();
  }
  socket.releaseInput();
  expect([size, stream.isPaused]).toEqual([INPUT.length, false]);
});
