import { expect, test } from "bun:test";
import { Budget } from "../../../../src/transport/admission/budget.ts";
import { Reservation } from "../../../../src/transport/admission/reservation.ts";
import { systemClock } from "../../../../src/io/system/mod.ts";
import type { ByteStreamListener } from "../../../../src/io/net.ts";
import { CLIENT_RULES, Http1Server } from "../../../../src/transport/http1/mod.ts";
import { until } from "../../../harness/until.ts";
import { WebSocketConnection } from "../../../../src/http/routes/websocket/connection.ts";
import { CloseCode, FrameReader } from "../../../../src/http/routes/websocket/frames.ts";

const MASK = [1, 2, 3, 4];

/** A client's frame with a length of 64 bits. */
function longFrame(opcode: number, payload: Uint8Array, announced = payload.length): Uint8Array {
  const bytes = new Uint8Array(14 + payload.length);
  bytes[0] = 0x80 | opcode;
  bytes[1] = 0x80 | 127;
  new DataView(bytes.buffer).setBigUint64(2, BigInt(announced));
  bytes.set(MASK, 10);
  payload.forEach((byte, index) => bytes[14 + index] = byte ^ MASK[index & 3]);
  return bytes;
}

function reader(budget: Budget) {
  const share = budget.share("127.0.0.1:1");
  const heard: { messages: Uint8Array[]; closes: number[] } = { messages: [], closes: [] };
  const frames = new FrameReader({
    message: (payload) => void heard.messages.push(payload),
    ping: () => {},
    close: (code) => void heard.closes.push(code),
  }, new Reservation(share));
  return { frames, heard, share };
}

// If each byte were concatenated with the earlier ones, this message would take hours.
test("a message that comes byte by byte costs no more than one that comes at once", () => {
  const payload = new Uint8Array(2 * 1024 * 1024).map((_, index) => index % 251);
  const { frames, heard, share } = reader(new Budget());
  const bytes = longFrame(2, payload);
  for (let i = 0; i < bytes.length; i++) frames.feed(bytes.subarray(i, i + 1));
  expect(heard.messages.length).toBe(1);
  expect(Buffer.compare(heard.messages[0], payload)).toBe(0);
  expect(share.used).toBeLessThanOrEqual(2 * payload.length);
});

test("a message counts what has arrived of it, whatever length it announces", () => {
  const { frames, heard, share } = reader(new Budget());
  frames.feed(longFrame(2, new Uint8Array(10), 16 * 1024 * 1024));
  expect(share.used).toBeLessThanOrEqual(1024);
  expect(heard).toEqual({ messages: [], closes: [] });
});

test("a message that its connection has no room for is the last", () => {
  const { frames, heard, share } = reader(new Budget(1024 * 1024));
  const piece = new Uint8Array(64 * 1024);
  frames.feed(longFrame(2, piece, 16 * 1024 * 1024));
  for (let i = 0; i < 100; i++) frames.feed(piece);
  expect(heard).toEqual({ messages: [], closes: [CloseCode.TRY_AGAIN_LATER] });
  expect(share.used).toBeLessThan(1024 * 1024);
});

/** A client that reads nothing, so no write to its socket ever completes. */
function deafClient() {
  const budget = new Budget();
  let listener!: ByteStreamListener;
  let isPaused = false;
  const server = new Http1Server({
    clock: systemClock,
    budget,
    rules: CLIENT_RULES,
    handler(exchange, share) {
      exchange.beginStream();
      exchange.respond(101, []);
      new WebSocketConnection(exchange, share!);
    },
  });
  server.serve({
    remoteAddress: "127.0.0.1:1",
    listen: (given) => listener = given,
    write: () => false,
    end() {},
    destroy() {},
    pause: () => isPaused = true,
    resume: () => isPaused = false,
  }, Buffer.from("GET / HTTP/1.1\r\nHost: a\r\n\r\n"));
  const send = async (bytes: Uint8Array) => {
    listener.onData(bytes);
    await until(() => !isPaused);
  };
  return { budget, send, [Symbol.asyncDispose]: () => server.stop(0) };
}

test("nothing piles up for a client that pings and never reads", async () => {
  await using client = deafClient();
  const ping = new Uint8Array(6 + 125);
  ping.set([0x89, 0x80 | 125, ...MASK]);
  await client.send(Buffer.concat(Array(10_000).fill(ping)));
  expect(client.budget.used).toBeWithin(1, 65 * 1024);
});

test("a client that breaks the protocol has nothing held for it, even if it stays", async () => {
  await using client = deafClient();
  const part = longFrame(1, new Uint8Array(100_000));
  part[0] = 1;
  await client.send(part);
  await until(() => client.budget.used - client.budget.unsent.size.used >= 100_000);
  await client.send(longFrame(1, new Uint8Array(1)));
  await until(() => client.budget.pooledSize === 0);
});
