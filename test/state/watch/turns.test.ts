/** No client behavior makes one turn long, or delays the watchers that have little work. */

import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../../src/base/limits.ts";
import { WATCH_FOUND_MAX } from "../../../src/state/watch/limits.ts";
import { type Client, World, type Write } from "./world.ts";

const BUDGET = 100;

function puts(prefix: string, count: number): Write[] {
  return Array.from({ length: count }, (_, i) => ({ put: `${prefix}${i}` }));
}

/** Commits and publishes, and leaves everything else to be done. */
function publish(world: World, ...writes: Write[]): void {
  const transaction = world.store.beginWrite();
  for (const write of writes) if ("put" in write) transaction.put(utf8(write.put), utf8("v"), 0n);
  const { firstRow, endRow } = transaction;
  transaction.commit();
  world.hub.publish(firstRow, endRow, BUDGET);
}

function eventCount(client: Client): number {
  return client.responses.reduce((count, response) => count + response.events.length, 0);
}

test("a watcher that is a little behind does not wait for one that is far behind", () => {
  const world = new World();
  for (let i = 0; i < 20; i++) world.write(...puts("a", 5000));
  const far = world.client();
  far.watch("z", { startRevision: 2 });
  world.hub.step(BUDGET);
  world.put("b");
  const near = world.client();
  near.watch("b", { startRevision: world.store.revision });
  let steps = 0;
  for (; eventCount(near) === 0; steps++) {
    world.hub.step(BUDGET);
    world.flush();
  }
  expect(steps).toBeLessThan(5);
  expect(far.stream.behindCount).toBe(1);
});

test("a large transaction does not concern those who watch nothing of it", () => {
  const world = new World();
  const client = world.client();
  client.watch("b");
  const { revision } = world.store;
  publish(world, ...puts("a", 5000));
  expect(world.hub.slowWatcherCount).toBe(0);
  // What comes after it waits until its rows are looked at, and no longer.
  publish(world, { put: "b" });
  let steps = 0;
  for (; world.hub.step(BUDGET); steps++);
  expect(steps).toBeGreaterThan(50);
  expect(steps).toBeLessThan(200);
  world.flush();
  expect(eventCount(client)).toBe(1);
  expect(client.responses.at(-1)!.header!.revision).toBe(BigInt(revision + 2));
});

test("an event for very many watchers is queued in steps, in the order of revisions for each", () => {
  const world = new World();
  const clients = Array.from({ length: 10 }, () => world.client());
  for (const client of clients) for (let i = 0; i < 500; i++) client.watch("a");
  for (const client of clients) client.take();
  publish(world, { put: "a" });
  const queuedSize = world.hub.queuedSize;
  publish(world, { put: "a" });
  // Watchers are created and canceled while the first revision is being delivered.
  clients[0].watch("a");
  clients[0].cancel(499);
  clients[9].cancel(0);
  let steps = 0;
  for (; world.hub.step(BUDGET); steps++);
  expect(steps).toBeGreaterThan(2 * 5000 / BUDGET / 2);
  expect(queuedSize).toBeLessThan(world.hub.queuedSize / 50);
  world.flush();
  for (const client of clients) {
    const revisions = new Map<bigint, bigint[]>();
    for (const { watchId, events } of client.responses) {
      for (const { kv } of events) revisions.set(watchId, [...(revisions.get(watchId) ?? []), kv!.modRevision]);
    }
    const complete = [...revisions.values()].filter((seen) => seen.join() === "2,3").length;
    expect(complete).toBeGreaterThanOrEqual(499);
    expect(revisions.size).toBeLessThanOrEqual(500);
  }
});

test("a key inside very many ranges is looked up in steps, and each range gets its event once", () => {
  const world = new World();
  const client = world.client();
  const count = 3 * WATCH_FOUND_MAX + 10;
  for (let i = 0; i < count; i++) client.watch("a", { end: `n${i}` });
  client.watch("m");
  client.take();
  const { revision } = world.store;
  publish(world, { put: "m" });
  expect(world.hub.queuedSize).toBe(0);
  world.settle(BUDGET);
  expect(client.responses.map(({ watchId }) => Number(watchId)).sort((a, b) => a - b)).toEqual(
    Array.from({ length: count + 1 }, (_, i) => i),
  );
  // The same must hold for watchers that catch up.
  const late = world.client();
  for (let i = 0; i < count; i++) late.watch("a", { end: `n${i}`, startRevision: revision + 1 });
  late.take();
  world.settle(BUDGET);
  expect(new Set(late.responses.map(({ watchId }) => watchId)).size).toBe(count);
  expect(eventCount(late)).toBe(count);
});

test("compaction leaves the rows that are still being published", () => {
  const world = new World();
  const client = world.client();
  client.watch("a", { end: "b", prevKv: true });
  world.write(...puts("a", 1000));
  publish(world, ...puts("a", 1000));
  world.compact(world.store.revision);
  expect(world.store.isCompacting).toBe(true);
  world.settle();
  world.settle();
  expect(world.store.isCompacting).toBe(false);
  expect(eventCount(client)).toBe(2000);
});

test("when a snapshot replaces the store, very many watchers go on in steps, and none misses a revision", () => {
  const world = new World();
  const client = world.client();
  for (let i = 0; i < 5000; i++) client.watch(`a${i}`);
  client.take();
  world.restore();
  expect(client.stream.behindCount).toBeLessThan(2000);
  world.write(...puts("a", 5000));
  client.requestProgress();
  expect(client.responses.some(({ watchId }) => watchId === -1n)).toBe(false);
  world.settle(BUDGET);
  expect(eventCount(client)).toBe(5000);
  expect(client.stream.behindCount).toBe(0);
});

test("a stream with very many watchers is closed in steps", () => {
  const world = new World();
  const client = world.client();
  for (let i = 0; i < 5000; i++) client.watch(`a${i}`);
  client.stream.close();
  expect(world.hub.streamCount).toBe(0);
  expect(world.hub.watcherCount).toBeGreaterThan(3000);
  world.write(...puts("a", 10));
  expect(client.take().length).toBe(5000);
  world.settle(JOB_STEP_BUDGET);
  expect([world.hub.watcherCount, world.hub.slowWatcherCount, world.hub.queuedSize]).toEqual([0, 0, 0]);
});

test("a user catches up while a crowd of guests still waits for an event", () => {
  const world = new World();
  const user = world.client();
  const guests = Array.from({ length: 5000 }, () => world.client({ isGuest: true }));
  for (const guest of guests) guest.watch("a");
  world.settle();
  world.flush = () => {};
  user.watch("a", { startRevision: world.put("a") });
  for (let turn = 0; turn < 5; turn++) {
    world.hub.step(1e6);
    world.hub.flush();
  }
  const hasEvent = ({ responses }: Client) => responses.some(({ events }) => events.length > 0);
  expect([hasEvent(user), guests.some(hasEvent), guests.every(hasEvent)]).toEqual([true, true, false]);
});

test("guests that do not read leave a user's outbox its size", () => {
  const world = new World();
  const user = world.client();
  for (const client of [...Array.from({ length: 200 }, () => world.client({ isGuest: true })), user]) {
    client.watch("a");
    client.room = 0;
  }
  for (let i = 0; i < 80; i++) world.put("a", "v".repeat(10_000));
  expect(world.hub.slowWatcherCount).toBe(200);
  expect(user.stream.queuedSize).toBeGreaterThan(800_000);
});
