import { expect, test } from "bun:test";
import { concatBytes } from "../../../../src/base/bytes.ts";
import { Budget } from "../../../../src/transport/admission/mod.ts";
import { type MessageBody, startStream, type StreamMethod } from "../../../../src/transport/rpc/call/mod.ts";
import { relayTo } from "../../../harness/relay.ts";
import { ManualClock } from "../clock.ts";
import { bodyOf, pattern, stream } from "./support.ts";

/** Each half of the mirror holds three of these, which are too large to be taken whole. */
const TAIL_SIZE = 300_000;

function eventOf(size: number, isInMemory = true) {
  const bytes = pattern(size);
  const event = {
    bytes,
    copiedCount: 0,
    readSize: 0,
    bodyFor(head: Uint8Array): MessageBody {
      const body = bodyOf(concatBytes([head, bytes]));
      const tryCopyTo = (target: Uint8Array) => isInMemory && (target.set(bytes), ++event.copiedCount > 0);
      return {
        ...body,
        read(target) {
          const size = body.read(target);
          event.readSize += size;
          return size;
        },
        rewind: () => void (body.position = 0),
        tail: { identity: bytes, size, tryCopyTo },
      };
    },
  };
  return event;
}

function relay() {
  const clock = new ManualClock();
  let next: MessageBody;
  const methods = [stream((call) => void call.sendBody(next))];
  const front = relayTo(methods, { clock, budget: new Budget(), ringSize: 16_384, mirrorHalfSize: 1 << 20 });
  const share = new Budget().share("127.0.0.1:1");
  front.connect({ remoteAddress: "127.0.0.1:1", hold() {}, release() {} }, share);
  return {
    async pass(body: MessageBody): Promise<MessageBody> {
      next = body;
      const call = startStream(front.methods(methods)[0] as StreamMethod, undefined, { budget: share });
      await clock.settle();
      return await call.receive() as MessageBody;
    },
    async read(body: MessageBody, size: number): Promise<Uint8Array> {
      const bytes = new Uint8Array(size);
      for (let at = 0; at < size; await clock.settle()) at += body.read(bytes.subarray(at, at + 70_000));
      return bytes;
    },
  };
}

test.each([20_000, TAIL_SIZE])("an event of %d bytes is copied once for all watchers", async (size) => {
  const { pass, read } = relay();
  const event = eventOf(size);
  for (const head of [pattern(3), pattern(9), pattern(3)]) {
    const message = await pass(event.bodyFor(head));
    const bytes = message instanceof Uint8Array ? message : await read(message, message.size);
    expect(bytes).toEqual(concatBytes([head, event.bytes]));
  }
  expect([event.copiedCount, event.readSize]).toEqual([1, 15]);
});

test.each([0, 2, 5, 150_000])("a client that pauses after %d bytes gets its own event, twice", async (before) => {
  const { pass, read } = relay();
  const [head, event] = [pattern(5), eventOf(TAIL_SIZE)];
  const body = await pass(event.bodyFor(head));
  const start = await read(body, before);
  for (let i = 1; i <= 7; i++) await pass(eventOf(TAIL_SIZE + i).bodyFor(head));
  const expected = concatBytes([head, event.bytes]);
  expect(concatBytes([start, await read(body, body.size - before)])).toEqual(expected);
  body.rewind!();
  expect(await read(body, body.size)).toEqual(expected);
  expect(event.readSize).toBe(2 * body.size);
});

test.each([[TAIL_SIZE, false], [2 * TAIL_SIZE, true]])("an event on disk or too large is fetched", async (size, is) => {
  const { pass, read } = relay();
  const event = eventOf(size, is);
  const body = await pass(event.bodyFor(pattern(5)));
  expect(await read(body, body.size)).toEqual(concatBytes([pattern(5), event.bytes]));
  expect(event.copiedCount).toBe(0);
});
