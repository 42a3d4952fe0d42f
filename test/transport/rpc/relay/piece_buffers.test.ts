import { expect, test } from "bun:test";
import { Budget } from "../../../../src/transport/admission/mod.ts";
import { type MessageBody, startStream, type StreamMethod } from "../../../../src/transport/rpc/call/mod.ts";
import { relayTo } from "../../../harness/relay.ts";
import { ManualClock } from "../clock.ts";
import { bodyOf, pattern, stream } from "./support.ts";

const SIZE = 1_000_000;

/** Each response has a connection of its own. The ring is so small that a piece needs many wake-ups to pass it. */
function relay() {
  const clock = new ManualClock();
  let next: MessageBody;
  const methods = [stream((call) => void call.sendBody(next))];
  const front = relayTo(methods, { clock, budget: new Budget(), ringSize: 4096 });
  const budget = new Budget();
  return {
    async open(size: number, body: MessageBody = bodyOf(pattern(size))) {
      const remoteAddress = `127.0.0.1:${size % 60_000}`;
      const share = budget.share(remoteAddress);
      const lane = front.connect({ remoteAddress, hold() {}, release() {} }, share);
      next = body;
      const call = startStream(front.methods(methods)[0] as StreamMethod, undefined, { budget: share });
      await clock.settle();
      const received = await call.receive() as MessageBody;
      const bytes = new Uint8Array(size);
      let at = 0;
      let ringSize = 0;
      const receive = lane.receive.bind(lane);
      lane.receive = (bytes, view, start, end) => (ringSize += end - start, receive(bytes, view, start, end));
      return {
        lane,
        async readTo(end: number): Promise<void> {
          for (; at < end; await clock.settle()) at += received.read(bytes.subarray(at, Math.min(end, at + 70_000)));
        },
        /** Reads the rest, and returns whether the response was right and whether it crossed the ring. */
        async finish() {
          await this.readTo(size);
          received.close();
          await clock.settle();
          return { isRight: Buffer.from(bytes).equals(pattern(size)), crossedRing: ringSize > 100_000 };
        },
      };
    },
  };
}

test("a large response bypasses the ring, also if it has to wait for the disk", async () => {
  const body = bodyOf(pattern(SIZE));
  let readCount = 0;
  const read = (target: Uint8Array) => ++readCount % 3 === 0 ? 0 : body.read(target.subarray(0, 50_000));
  const response = await relay().open(SIZE, { ...body, read, whenReadable: () => Promise.resolve() });
  expect(await response.finish()).toEqual({ isRight: true, crossedRing: false });
});

test("paused clients keep their own bytes while others are served, and the ring takes the surplus", async () => {
  const { open } = relay();
  const paused = [];
  for (let i = 0; i < 10; i++) {
    paused.push(await open(SIZE + i));
    await paused[i].readTo(1000 * i + 1);
  }
  const results = [];
  for (const response of paused.reverse()) results.push(await response.finish());
  expect(results.map(({ isRight }) => isRight)).not.toContain(false);
  expect(results.filter(({ crossedRing }) => crossedRing).length).toBe(2);
});

test("the buffers of a lost connection serve the next one", async () => {
  const { open } = relay();
  for (let i = 0; i < 10; i++) {
    const lost = await open(SIZE + i);
    await lost.readTo(300_000);
    lost.lane.close();
  }
  expect(await (await open(SIZE + 10)).finish()).toEqual({ isRight: true, crossedRing: false });
});
