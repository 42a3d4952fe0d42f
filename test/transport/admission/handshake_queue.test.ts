import { expect, spyOn, test } from "bun:test";
import {
  HANDSHAKE_IGNORED_MS,
  HANDSHAKE_OVERDUE_MS,
  HANDSHAKES_OVERDUE_MAX,
  HANDSHAKES_PER_ITERATION,
  HANDSHAKES_SCHEDULED_MAX,
} from "../../../src/transport/admission/handshake_queue.ts";
import { Budget, HandshakeQueue, HandshakeSource, Scheduler } from "../../../src/transport/admission/mod.ts";
import { ManualClock } from "../rpc/clock.ts";

/** A member that has the maximum number of overdue handshakes from 10.0.0.1. */
async function congested() {
  const clock = new ManualClock();
  const budget = new Budget();
  const begun: string[] = [];
  const ends: (() => void)[] = [];
  const connect = (name: string, host = "10.0.0.1"): void =>
    HandshakeQueue.of(clock).add(budget.handshakesOf(`${host}:1000`)!, (onEnd) => {
      begun.push(name);
      ends.push(onEnd);
    });
  for (let i = 0; i < HANDSHAKES_OVERDUE_MAX; i++) connect("slow");
  await clock.advance(HANDSHAKE_OVERDUE_MS);
  expect(begun.splice(0).length).toBe(HANDSHAKES_OVERDUE_MAX);
  return { clock, begun, ends, connect };
}

test("handshakes wait in order until an overdue one of their address ends", async () => {
  const { clock, begun, ends, connect } = await congested();
  connect("first");
  connect("second");
  connect("elsewhere", "10.0.0.2");
  await clock.settle();
  expect(begun).toEqual(["elsewhere"]);
  ends[0]();
  connect("third");
  await clock.settle();
  expect(begun).toEqual(["elsewhere", "first", "second", "third"]);
});

test("silent clients hold the others of their address back only briefly, and are forgotten once", async () => {
  const { clock, begun, ends, connect } = await congested();
  const silent = [...ends];
  for (let i = 0; i < HANDSHAKES_OVERDUE_MAX; i++) connect("next");
  await clock.advance(HANDSHAKE_IGNORED_MS - HANDSHAKE_OVERDUE_MS - 1);
  expect(begun).toEqual([]);
  await clock.advance(1);
  await clock.settle();
  expect(begun.splice(0).length).toBe(HANDSHAKES_OVERDUE_MAX);
  await clock.advance(HANDSHAKE_OVERDUE_MS);
  for (const end of silent) end();
  connect("last");
  await clock.settle();
  expect(begun).toEqual([]);
});

/** A thread on which 200 handshakes have just arrived, and have used this iteration's turns. */
function crowded(sourceOf = () => new HandshakeSource("clients")) {
  const clock = new ManualClock();
  const begun: (number | string)[] = [];
  const connect = (name: number | string, source = sourceOf()): void =>
    HandshakeQueue.of(clock).add(source, () => void begun.push(name));
  for (let i = 0; i < 200; i++) connect(i);
  expect(begun.splice(0)).toEqual([0, 1, 2, 3]);
  return { clock, begun, connect };
}

test("a crowd begins in order, a few in each iteration, and a probe after it does not wait", async () => {
  const { clock, begun, connect } = crowded();
  const order = [];
  connect("probe");
  while (await clock.turn()) {
    expect(begun.length).toBeLessThanOrEqual(HANDSHAKES_PER_ITERATION);
    order.push(...begun.splice(0));
  }
  expect(order).toEqual(["probe", ...Array.from({ length: 196 }, (_, i) => i + 4)]);
});

test("new arrivals in every iteration do not starve the oldest", async () => {
  const { clock, begun, connect } = crowded();
  for (let i = 0; i < 66; i++) {
    for (let j = 0; j < 10; j++) connect("later");
    await clock.turn();
  }
  expect(begun).toContain(199);
});

const flooder = new HandshakeSource("clients");
test.each(
  [
    { who: "a peer in a crowd of clients", lane: "others", crowd: () => new HandshakeSource("clients") },
    { who: "a service in a crowd of guests", lane: "clients", crowd: () => new HandshakeSource("guests") },
    { who: "a client in another address's flood", lane: "clients", crowd: () => flooder },
  ] as const,
)("$who begins in the next iteration", async ({ lane, crowd }) => {
  const { clock, begun, connect } = crowded(crowd);
  connect("other", new HandshakeSource(lane));
  connect("newest");
  await clock.turn();
  expect(begun).toContain("other");
});

test("a handshake that needs many reads slows the queue for one iteration, but does not stop it", async () => {
  const { clock, begun, connect } = crowded();
  let read: (() => void) | undefined;
  HandshakeQueue.of(clock).add(new HandshakeSource("clients"), (_onEnd, onRead) => read = onRead);
  await clock.turn();
  expect(begun.splice(0)).toEqual([4, 5, 6]);
  for (let i = 0; i < 100; i++) read!();
  connect("newest");
  await clock.turn();
  expect(begun.splice(0)).toEqual([7]);
  await clock.turn();
  expect(begun).toEqual([8, 9, 10, 11]);
});

test("while the runtime has a backlog of handshakes to continue, only one begins per iteration", async () => {
  const clock = new ManualClock();
  const reads: (() => void)[] = [];
  for (let i = 0; i < 100; i++) {
    HandshakeQueue.of(clock).add(new HandshakeSource("clients"), (_onEnd, onRead) => reads.push(onRead!));
  }
  await clock.turn();
  for (const read of reads.splice(0).slice(0, 5)) read();
  await clock.turn();
  expect(reads.length).toBe(1);
});

test("clients that have left take no turn", () => {
  const queue = HandshakeQueue.of(new ManualClock());
  let count = 0;
  for (let i = 0; i < 100; i++) queue.add(new HandshakeSource("clients"), (onEnd) => (count++, onEnd()));
  expect(count).toBe(100);
});

test("a crowd without CPU time neither fills the scheduler nor holds up another lane", async () => {
  const { clock, begun, connect } = crowded();
  const scheduler = Scheduler.of(clock);
  const peer = new HandshakeSource("others");
  const tasks: (() => void)[] = [];
  using _tryRun = spyOn(scheduler, "tryRun").mockImplementation((account) => account === peer.time);
  using _later = spyOn(scheduler, "later").mockImplementation((_account, task) => void tasks.push(task));
  await clock.settle();
  connect("peer", peer);
  expect([begun.splice(0), tasks.length]).toEqual([["peer"], HANDSHAKES_SCHEDULED_MAX]);
  for (const task of tasks) {
    task();
    await clock.settle();
  }
  expect(begun.length).toBe(196);
});
