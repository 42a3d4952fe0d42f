import { expect, test } from "bun:test";
import { HandshakeQueue } from "../../../src/io/system/handshake_queue.ts";

test("handshakes begin in order, a millisecond of them in each turn", () => {
  let nowMs = 0;
  const deferred: (() => void)[] = [];
  const queue = new HandshakeQueue({ monotonicMs: () => nowMs, defer: (callback) => void deferred.push(callback) });
  const begun: number[] = [];
  const begin = (id: number, costMs: number) =>
    queue.run(() => {
      begun.push(id);
      nowMs += costMs;
    });
  for (let id = 0; id < 5; id++) begin(id, 0.6);
  expect(begun).toEqual([0, 1]);
  begin(5, 9);
  deferred.shift()!();
  expect(begun).toEqual([0, 1, 2, 3]);
  deferred.shift()!();
  expect(begun).toEqual([0, 1, 2, 3, 4, 5]);
  deferred.shift()!();
  expect(deferred).toEqual([]);
  begin(6, 2);
  expect(begun.at(-1)).toBe(6);
});
