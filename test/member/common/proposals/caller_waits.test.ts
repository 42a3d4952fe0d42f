import { expect, test } from "bun:test";
import type { Read } from "../../../../src/member/common/mod.ts";
import { CallerWaits, TRUSTED_TOKENS_MS } from "../../../../src/member/common/proposals/caller_waits.ts";
import type { Proposal } from "../../../../src/member/common/proposals/proposal.ts";

function setUp() {
  const reads: Read[] = [];
  const pending: Proposal[] = [];
  const clock = { nowMs: 0 };
  const parts = {
    nowMs: () => clock.nowMs,
    wake() {},
    linearizableRead: (read: Read) => void reads.push(read),
    caughtUpMs: () => 0,
  };
  const waits = new CallerWaits(parts, { values: () => [...pending] });
  const add = (proof: string | undefined, checkedTerm: number) => {
    const proposal = { source: { caller: proof && { proof } }, checkedTerm, sinceMs: clock.nowMs } as Proposal;
    pending.push(proposal);
    waits.prepare(proposal, 2);
    return () => waits.holds(proposal, 2);
  };
  return { reads, clock, add };
}

test("a write from an earlier term waits for a read that began after its arrival", () => {
  const { reads, add } = setUp();
  const [first, second, current, own] = [add("none", 1), add("none", 0), add("none", 2), add(undefined, 0)];
  expect([first(), second(), current(), own(), reads.length]).toEqual([true, true, false, false, 1]);
  reads[0](undefined);
  expect([first(), second()]).toEqual([false, true]);
});

test("a read that fails releases no write", () => {
  const { reads, add } = setUp();
  const isHeld = add("none", 1);
  reads[0]("timeout");
  expect(isHeld()).toBe(true);
});

test("writes for simple tokens start a read before they would have to wait for one", () => {
  const { reads, clock, add } = setUp();
  clock.nowMs = 1000;
  expect([add("simple token", 2)(), reads.length]).toEqual([false, 0]);
  clock.nowMs = TRUSTED_TOKENS_MS;
  expect([add("simple token", 2)(), reads.length]).toEqual([false, 1]);
  clock.nowMs++;
  const isHeld = add("simple token", 2);
  expect([isHeld(), add("jwt", 2)()]).toEqual([true, false]);
  reads[0](undefined);
  expect(isHeld()).toBe(false);
});
