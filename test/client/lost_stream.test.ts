/** A gRPC watch stream that a proxy has lost without ending it, on a simulated clock. The proxy sends no `server`. */

import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { Watch } from "../../src/client/messages/mod.ts";
import { Client, EtcdError, type Transport } from "../../src/client/mod.ts";

const TICK_MS = 50;
const HEARTBEAT_MS = 2000;
const NO_LEADER = new EtcdError("UNAVAILABLE", "etcdserver: no leader");
const CREATED = Watch.watch.response.encode({ header: { revision: 1n }, created: true, watch_id: 1n });

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

async function advance(ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += TICK_MS) {
    for (let turn = 0; turn < 50; turn++) await undefined;
    jest.advanceTimersByTime(TICK_MS);
  }
}

/** A client with one watch. Without a leader, the member refuses probes and sends no heartbeats. */
function start(urlCount: number, sendsHeartbeats = true) {
  const member = { streamCount: 0, lostCount: 0, leaderSinceMs: -Infinity, lagMs: 0 };
  const transport = (endpoint: string): Transport => ({
    ...{ endpoint, isBidirectional: true, isConnected: true, tellsUnsent: true, mayRepeat: false },
    another: () => transport(endpoint),
    close() {},
    open(path, _headers, listener) {
      const call = { end() {}, pause() {}, resume() {}, cancel() {} };
      if (path !== Watch.watch.path) {
        const respond = () => {
          if (performance.now() < member.leaderSinceMs) return listener.onEnd(NO_LEADER);
          listener.onMessage(new Uint8Array(0));
          listener.onEnd(undefined);
        };
        return { ...call, send: () => queueMicrotask(respond) };
      }
      const number = member.streamCount++;
      let dueMs = 0;
      // After an election, heartbeats resume a little later than probes succeed.
      const timer = setInterval(() => {
        const nowMs = performance.now();
        if (
          !sendsHeartbeats || number < member.lostCount || nowMs < Math.max(dueMs, member.leaderSinceMs + member.lagMs)
        ) {
          return;
        }
        dueMs = nowMs + HEARTBEAT_MS;
        listener.onMessage(new Uint8Array(0));
      }, TICK_MS);
      const send = () => queueMicrotask(() => listener.onMessage(CREATED));
      return { ...call, send, cancel: () => clearInterval(timer) };
    },
  });
  const etcd = new Client(Array.from({ length: urlCount }, (_, i) => transport(`m${i}`)), {});
  etcd.watch("key");
  return member;
}

test.each([1, 3])("with %d URLs, a stream is reopened once if it is silent while probes succeed", async (urlCount) => {
  const member = start(urlCount);
  await advance(500);
  member.lostCount = 1;
  await advance(7000);
  expect(member.streamCount).toBe(2);
  await advance(20_000);
  expect(member.streamCount).toBe(2);
});

test.each([[8000, 200], [2500, 1000]])(
  "elections of up to %d ms reopen no stream if heartbeats lag by %d ms",
  async (electionMsMax, lagMs) => {
    const member = Object.assign(start(1), { lagMs });
    for (let electionMs = 250; electionMs <= electionMsMax; electionMs += 250) {
      await advance(3000 + electionMs % 1750);
      member.leaderSinceMs = performance.now() + electionMs;
      await advance(electionMs);
    }
    expect(member.streamCount).toBe(1);
  },
);

test("a silent stream of etcd, which sends no heartbeats, stays open", async () => {
  const member = start(1, false);
  await advance(30_000);
  expect(member.streamCount).toBe(1);
});
