/** Calls that wait in the queue of a slow link, on a simulated clock. */

import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { Endpoints } from "../../src/client/failover/mod.ts";
import { KV } from "../../src/client/messages/mod.ts";
import { callUnary, type Transport } from "../../src/client/transport.ts";

const STEP_MS = 100;
const END_MS = 60_000;

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

/** Sends 40 writes at once. Probes wait behind them, except in a pool or on a new connection. */
async function burst(isSpread: boolean, size: number, latencyMs: (index: number) => number) {
  const link = (): Transport => {
    let count = 0;
    let freeMs = 0;
    return {
      endpoint: "member",
      isBidirectional: !isSpread,
      tellsUnsent: true,
      mayRepeat: false,
      isSpread,
      another: link,
      close() {},
      open(path, _, listener) {
        const ms = path === KV.put.path ? latencyMs(count++) : isSpread ? 1 : Math.max(1, freeMs - performance.now());
        freeMs = Math.max(freeMs, performance.now() + ms);
        const timer = setTimeout(() => {
          listener.onMessage(new Uint8Array(0));
          listener.onEnd(undefined);
        }, ms);
        return { send() {}, end() {}, pause() {}, resume() {}, cancel: () => clearTimeout(timer) };
      },
    };
  };
  const endpoints = new Endpoints([link()]);
  const counts = { completed: 0, failed: 0 };
  for (let i = 0; i < 40; i++) {
    callUnary(endpoints.transport, KV.put.path, new Uint8Array(size), [], undefined)
      .then(() => counts.completed++, () => counts.failed++);
  }
  for (let ms = 0; ms < END_MS; ms += STEP_MS) {
    jest.advanceTimersByTime(STEP_MS);
    for (let turn = 0; turn < 50; turn++) await undefined;
  }
  endpoints.close();
  return counts;
}

for (const [name, isSpread] of [["a connection", false], ["a pool", true]] as const) {
  test(`writes on ${name} wait while others complete`, async () => {
    expect(await burst(isSpread, 10, (index) => 1000 * (index + 1))).toEqual({ completed: 40, failed: 0 });
  });

  test(`writes on ${name} that share an uplink may all complete late`, async () => {
    expect(await burst(isSpread, 50_000, () => 40_000)).toEqual({ completed: 40, failed: 0 });
  });

  test(`writes on ${name} fail once their queue stands still`, async () => {
    const latencyMs = (index: number) => index < 25 ? 1000 * (index + 1) : 2 * END_MS;
    expect(await burst(isSpread, 10, latencyMs)).toEqual({ completed: 25, failed: 15 });
  });
}
