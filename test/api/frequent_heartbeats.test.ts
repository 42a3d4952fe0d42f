import { expect, test } from "bun:test";
import { FrequentHeartbeats } from "../../src/api/frequent_heartbeats.ts";
import { EMPTY_BYTES } from "../../src/base/bytes.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";

// Clients suspect a member half a second after a heartbeat was due.
test("a heartbeat whose read has failed is sent a tick later, and not an interval later", async () => {
  const clock = new SimulatedClock();
  let readCount = 0;
  let sentCount = 0;
  const read = () => ++readCount === 1 ? Promise.reject(new Error("the leader has changed")) : Promise.resolve();
  const stream = { isClosed: false, queuedSize: 0, send: () => ++sentCount > 0 };
  new FrequentHeartbeats(clock, read).add(stream as never, EMPTY_BYTES);
  await clock.advance(2050);
  expect([readCount, sentCount]).toEqual([1, 0]);
  await clock.advance(100);
  expect([readCount, sentCount]).toEqual([2, 1]);
});

test("etcd's Watch gets its first heartbeat at once, unless it is refused or has asked for none", async () => {
  const sentCountOf = async (asks: string, handle: () => void | Promise<void>) => {
    const frequent = new FrequentHeartbeats(new SimulatedClock(), () => Promise.resolve());
    const [watch] = frequent.offerIn([{ kind: "bidi_streaming", path: "/etcdserverpb.Watch/Watch", handle }]);
    let sentCount = 0;
    const call = { metadata: new Map([["keelson-heartbeats", asks]]), isClosed: false, send: () => ++sentCount > 0 };
    await Promise.allSettled([watch.handle(call as never, EMPTY_BYTES)]);
    return sentCount;
  };
  expect(await sentCountOf("true", () => {})).toBe(1);
  expect(await sentCountOf("true", () => Promise.reject(new Error("refused")))).toBe(0);
  expect(await sentCountOf("", () => {})).toBe(0);
});
