/** Handles whose token function fails for a while, on a simulated clock. */

import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { KV, LeaseGrantResponse, PutResponse, WatchRequest, WatchResponse } from "../../src/client/messages/mod.ts";
import { Caller, type CallerOptions, EtcdError, type Transport } from "../../src/client/mod.ts";
import { Registration } from "../../src/client/registration.ts";
import type { CallListener } from "../../src/client/transport.ts";
import { readWithRetries, Watch } from "../../src/client/watch.ts";

const INVALID = new EtcdError("UNAUTHENTICATED", "etcdserver: invalid auth token");
const DENIED = new EtcdError("PERMISSION_DENIED", "etcdserver: permission denied");
const UNREACHABLE = new EtcdError("UNAVAILABLE", "connection refused", { isUnsent: true });
const RANGE = { key: Uint8Array.of(97), range_end: new Uint8Array(0) };
const RESPONSES: Record<string, Uint8Array> = {
  LeaseGrant: LeaseGrantResponse.encode({ ID: 1n, TTL: 5n }),
  Put: PutResponse.encode({ header: { revision: 1n } }),
};

/** A member that accepts one token. Each response takes a little longer than the previous one, up to 50 ms. */
class Member implements Transport {
  readonly endpoint = "member";
  readonly isBidirectional = true;
  readonly tellsUnsent = true;
  readonly mayRepeat = false;
  valid = "first";
  refusal = INVALID;
  isReachable = true;
  readonly streams = new Set<CallListener>();
  #count = 0;

  open(...[path, headers, listener]: Parameters<Transport["open"]>) {
    const token = headers.find(([name]) => name === "token")?.[1];
    let timer: ReturnType<typeof setTimeout> | undefined;
    const respond = (request: Uint8Array) => {
      if (!this.isReachable) return listener.onEnd(UNREACHABLE);
      const isRefused = token !== this.valid && !path.endsWith("Check");
      if (!path.endsWith("Watch")) {
        if (!isRefused) listener.onMessage(RESPONSES[path.split("/").at(-1)!] ?? new Uint8Array(0));
        return listener.onEnd(isRefused ? this.refusal : undefined);
      }
      const cancel_reason = `rpc error: code = Unauthenticated desc = ${this.refusal.message}`;
      if (isRefused) return listener.onMessage(WatchResponse.encode({ created: true, canceled: true, cancel_reason }));
      const watch_id = WatchRequest.decode(request).create_request?.watch_id;
      this.streams.add(listener);
      listener.onMessage(WatchResponse.encode({ header: { revision: 1n }, created: true, watch_id }));
    };
    return {
      send: (request: Uint8Array) => void (timer = setTimeout(() => respond(request), this.#count++ % 50)),
      cancel: () => (clearTimeout(timer), void this.streams.delete(listener)),
      ...{ end() {}, pause() {}, resume() {} },
    };
  }

  /** The token expires, and the connection breaks. */
  expire(): void {
    this.valid += "+";
    for (const stream of this.streams) stream.onEnd(new EtcdError("UNAVAILABLE", "the connection was lost"));
    this.streams.clear();
  }

  close(): void {}
}

let member: Member;
let caller: Caller;
let source: () => string | Promise<string>;
let callCount: number;

beforeEach(() => void jest.useFakeTimers());
afterEach(() => (caller.close(), void jest.useRealTimers()));

async function pass(ms: number): Promise<void> {
  for (const endMs = performance.now() + ms; performance.now() < endMs;) {
    jest.advanceTimersByTime(50);
    for (let turn = 0; turn < 60; turn++) await undefined;
  }
}

function stateOf(work: Promise<unknown>): { text: string } {
  const state = { text: "waits" };
  work.then(() => state.text = "done", ({ message }) => state.text = message);
  return state;
}

const healthy = () => member.valid;
const throwing = () => Promise.reject(new Error("signed out"));
const FAILED = "the token function failed: signed out";

/** Starts a watch, and returns the state of its loop once it has begun. */
async function begin(options: CallerOptions = { token: () => (callCount++, source()) }) {
  [member, source, callCount] = [new Member(), healthy, 0];
  caller = new Caller([member], options);
  const loop = stateOf(new Watch(caller, RANGE, {}).next());
  await pass(200);
  expect(member.streams.size).toBe(1);
  return loop;
}

const MISBEHAVIORS: [string, typeof source, string][] = [
  ["throws", throwing, FAILED],
  ["throws after ten seconds", () => new Promise((resolve) => setTimeout(resolve, 10_000)).then(throwing), FAILED],
  ["returns a stale token", () => "first", INVALID.message],
  ["returns no token", () => "", "the token function failed: its result must be"],
];

test.each(MISBEHAVIORS)("handles outlast a function that %s, for a minute each time", async (_, misbehavior, text) => {
  const loop = await begin();
  for (const [waitMs, isFinal] of [[50_000, false], [50_000, false], [58_000, true]] as const) {
    source = misbehavior;
    member.expire();
    const read = stateOf(readWithRetries(caller, RANGE, {}));
    await pass(waitMs);
    expect([loop.text, read.text]).toEqual(["waits", "waits"]);
    if (!isFinal) source = healthy;
    await pass(25_000);
    if (isFinal) { for (const state of [loop, read]) expect(state.text).toStartWith(text); }
    else expect([member.streams.size, read.text]).toEqual([1, "done"]);
  }
});

test("the minute does not count while no member is reachable", async () => {
  const loop = await begin();
  source = throwing;
  member.expire();
  await pass(30_000);
  member.isReachable = false;
  await pass(300_000);
  member.isReachable = true;
  await pass(20_000);
  expect(loop.text).toBe("waits");
  await pass(25_000);
  expect(loop.text).toBe(FAILED);
});

test.each([["throws", throwing, 1], ["is stale", () => "first", 4]])(
  "fifty handles share their calls of a function that %s, and back off",
  async (_, misbehavior, callsPerRound) => {
    await begin();
    source = misbehavior;
    member.expire();
    for (let i = 0; i < 50; i++) stateOf(readWithRetries(caller, RANGE, {})), await pass(100);
    await pass(15_000);
    callCount = 0;
    await pass(20_000);
    // A pause lasts about 4 s. After it, a read renews a refused token twice, and a slow one may cause a further call.
    expect(callCount).toBeWithin(3, 6 * callsPerRound + 1);
  },
);

test("registrations share their calls of a function that throws, and never give up", async () => {
  await begin();
  const opening = Promise.all(
    Array.from({ length: 10 }, (_, i) => Registration.open(caller, Uint8Array.of(i), RANGE.key)),
  );
  await pass(500);
  const registrations = await opening;
  source = throwing;
  member.expire();
  await pass(80_000);
  callCount = 0;
  await pass(20_000);
  expect(callCount).toBeWithin(3, 8);
  source = healthy;
  let putCount = 0;
  const open = member.open.bind(member);
  member.open = (path, ...rest) => (putCount += Number(path.endsWith("/Put")), open(path, ...rest));
  await pass(5000);
  expect(putCount).toBeGreaterThanOrEqual(registrations.length);
});

test("meanwhile, a request and a new watch fail at once, and start at once when the function has recovered", async () => {
  const loop = await begin();
  source = throwing;
  member.expire();
  await pass(10_000);
  const failing = [caller.call(KV.range, RANGE), new Watch(caller, RANGE, { waitsForReady: true }).begun].map(stateOf);
  await pass(100);
  source = healthy;
  const later = stateOf(new Watch(caller, RANGE, {}).begun);
  await pass(200);
  expect([...failing, later, loop].map(({ text }) => text)).toEqual([FAILED, FAILED, "done", "waits"]);
});

test.each([
  ["a string token has expired", { token: "first" }, INVALID],
  ["its permission is denied", undefined, DENIED],
])("a watch fails at once if %s", async (_, options, refusal) => {
  const loop = await begin(options);
  member.refusal = refusal;
  member.expire();
  await pass(500);
  expect(loop.text).toBe(refusal.message);
});

const hanging = () => new Promise<string>(() => {});

test("a watch and a request continue after one call of the function that never settles", async () => {
  const loop = await begin();
  source = () => (source = healthy, hanging());
  member.expire();
  const request = stateOf(caller.call(KV.range, RANGE));
  await pass(14_000);
  expect([request.text, callCount]).toEqual(["waits", 2]);
  await pass(2000);
  expect([request.text, loop.text, member.streams.size, callCount]).toEqual(["done", "waits", 1, 3]);
});

test("a slow call still counts, although the function refuses other calls meanwhile", async () => {
  await begin();
  source = () => (source = throwing, new Promise((resolve) => setTimeout(() => resolve(member.valid), 50_000)));
  member.expire();
  const request = stateOf(caller.call(KV.range, RANGE));
  await pass(51_000);
  expect([request.text, member.streams.size, callCount]).toEqual(["done", 1, 4]);
});

test.each([["token", () => "first"], ["error", throwing]])("the late %s of a call changes nothing", async (_, late) => {
  await begin();
  source = () => (source = healthy, new Promise((resolve) => setTimeout(resolve, 20_000)).then(late));
  member.expire();
  await pass(21_000);
  const request = stateOf(caller.call(KV.range, RANGE));
  await pass(200);
  expect([request.text, callCount]).toEqual(["done", 3]);
});

test("a call that hangs is repeated only while a request waits", async () => {
  [member, source, callCount] = [new Member(), hanging, 0];
  caller = new Caller([member], { token: () => (callCount++, source()) });
  const abort = new AbortController();
  stateOf(caller.call(KV.range, RANGE, { signal: abort.signal }));
  await pass(1000);
  abort.abort();
  await pass(60_000);
  expect([callCount, jest.getTimerCount()]).toEqual([1, 0]);
  source = healthy;
  const request = stateOf(caller.call(KV.range, RANGE));
  await pass(200);
  expect([request.text, callCount]).toEqual(["done", 2]);
});
