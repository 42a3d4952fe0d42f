import { expect, test } from "bun:test";
import { Barrier } from "../../src/replication/barrier.ts";
import type { LeaderLink, StagedProposal } from "../../src/replication/stages.ts";
import { seededEntropy } from "../harness/member.ts";

/** One attempt that was made at time 0 in term 2. `review` returns how many barriers were sent so far. */
function setUp(seed = 1) {
  const options = { entropy: seededEntropy(seed), tickMs: 100, electionTicks: 10 };
  let lastId = 0;
  const newBarrier = () => ({ id: ++lastId, data: Uint8Array.of(lastId) });
  const barrier = new Barrier({ newBarrier, options });
  const sent: { id: number; epoch: number }[] = [];
  const proposal = { stage: "fenced", term: 2, attempt: 1, attemptMs: 0 } as StagedProposal;
  const propose: LeaderLink["propose"] = (data, fence) => sent.push({ id: data[0], epoch: fence!.epoch }) > 0;
  const review = (nowMs: number, wasInterrupted = false, term = 2) => {
    barrier.review(nowMs, { term, isFenced: true, propose } as LeaderLink, [proposal], wasInterrupted);
    return sent.length;
  };
  return { barrier, proposal, sent, review };
}

test("an attempt that stays unseen gets a barrier, which is repeated in the same epoch until one is applied", () => {
  const { barrier, proposal, sent, review } = setUp();
  expect([999, 1000, 1499, 1500].map((ms) => review(ms))).toEqual([0, 1, 1, 2]);
  expect([sent.map(({ epoch }) => epoch), barrier.holdsWrites, barrier.onApplied(99)]).toEqual([[2, 2], false, []]);
  expect([barrier.onApplied(sent[0].id), barrier.holdsWrites, barrier.onApplied(sent[1].id)]).toEqual([
    [proposal],
    false,
    [],
  ]);
});

test("an interruption brings a barrier at once, and at most one per tick", () => {
  const { review } = setUp();
  expect([10, 11, 109, 110].map((ms) => review(ms, true))).toEqual([1, 1, 1, 2]);
});

test("the barrier of an earlier epoch proves nothing about later attempts", () => {
  const { barrier, proposal, sent, review } = setUp();
  review(10, true);
  review(600);
  barrier.onApplied(sent[0].id);
  review(700, true);
  expect([barrier.onApplied(sent[1].id), sent[2].epoch, barrier.onApplied(sent[2].id)]).toEqual([[], 3, [proposal]]);
});

test("newer writes stop waiting once no suspect is left, and a later term needs no barrier", () => {
  const { barrier, proposal, review } = setUp();
  expect([review(10, true), review(2000, true, 3), barrier.holdsWrites]).toEqual([1, 1, true]);
  proposal.stage = "applied";
  expect(barrier.holdsWrites).toBe(false);
});

test("each process has a run of its own", () => {
  expect(setUp(1).barrier.fenceIn(2).run).not.toBe(setUp(2).barrier.fenceIn(2).run);
});

test("an interruption raises the epoch again if newer writes did not wait for the pending barrier", () => {
  const { barrier, sent, review } = setUp();
  review(1000);
  review(1010, true);
  expect([sent.map(({ epoch }) => epoch), barrier.onApplied(sent[0].id), barrier.holdsWrites]).toEqual([
    [2, 3],
    [],
    true,
  ]);
});

test("a barrier proves nothing about a later attempt of the same proposal", () => {
  const { barrier, proposal, sent, review } = setUp();
  review(1000);
  proposal.attempt++;
  expect(barrier.onApplied(sent[0].id)).toEqual([]);
});
