import { expect, test } from "bun:test";
import {
  HANDSHAKE_IGNORED_MS,
  HANDSHAKE_OVERDUE_MS,
  HANDSHAKES_OVERDUE_MAX,
} from "../../../src/transport/admission/handshake_queue.ts";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { ManualClock } from "../rpc/clock.ts";

/** A member on which as many handshakes of 10.0.0.1 are overdue as may be. */
async function congested() {
  const clock = new ManualClock(), budget = new Budget();
  const begun: string[] = [], ends: (() => void)[] = [];
  const connect = (name: string, host = "10.0.0.1"): void =>
    budget.handshakesOf(`${host}:1000`, clock)?.add((onEnd) => {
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
