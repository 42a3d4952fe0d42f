import { expect, test } from "bun:test";
import { ANONYMOUS } from "../../../../src/member/common/caller.ts";
import { PendingProposals } from "../../../../src/member/common/proposals/pending_proposals.ts";
import { OWN_SOURCE } from "../../../../src/member/common/proposals/proposal.ts";
import { RequestIds } from "../../../../src/member/common/request_ids.ts";
import { Statistics } from "../../../../src/member/common/statistics.ts";
import { RaftOperation } from "../../../../src/transport/wire/mod.ts";
import { seededEntropy } from "../../../harness/member.ts";

const TIMEOUT_MS = 7000;

test("proposals that have timed out leave the queue, also while there is no leader", () => {
  const statistics = new Statistics();
  const keyspace = { auth: { revision: 1 } } as never;
  let nowMs = 0;
  const proposals = new PendingProposals({
    ids: new RequestIds(1n, 0),
    keyspace,
    statistics,
    options: { requestSizeMax: Infinity, tickMs: 100, entropy: seededEntropy(1) },
    nowMs: () => nowMs,
  } as never);
  const errors: unknown[] = [];
  const add = (size: number): void => {
    proposals.add(RaftOperation.PUT, new Uint8Array(size), (_, error) => errors.push(error), OWN_SOURCE, 1);
    nowMs++;
  };
  for (const size of [1000, 1000, 3]) add(size);
  proposals.expire(TIMEOUT_MS + 1, TIMEOUT_MS, () => "timeout");
  expect([errors, statistics.failedProposalCount]).toEqual([["not_taken", "not_taken"], 2]);

  const { queuedSize, pendingSize } = proposals;
  const sizes: number[] = [];
  proposals.drain(TIMEOUT_MS + 1, {
    term: 1,
    isFenced: true,
    isRemote: false,
    windowSize: Infinity,
    propose: (data) => sizes.push(data.length) > 0,
  });
  expect([sizes, pendingSize, proposals.pendingCount]).toEqual([[queuedSize], queuedSize, 1]);
  expect(queuedSize).toBeLessThan(100);
});

test("a proposal that grows when its caller is identified again leaves no bytes counted", () => {
  const auth = { revision: 1 };
  const proposals = new PendingProposals({
    ids: new RequestIds(1n, 0),
    keyspace: { auth },
    statistics: new Statistics(),
    options: { requestSizeMax: Infinity, tickMs: 100, entropy: seededEntropy(1) },
    nowMs: () => 0,
    identifyAgain: () => ({ username: "ann", authRevision: auth.revision }),
  } as never);
  const source = { ...OWN_SOURCE, caller: ANONYMOUS, requester: { username: "ann", authRevision: auth.revision } };
  proposals.add(RaftOperation.PUT, new Uint8Array(3), () => {}, source, 1);
  const firstSize = proposals.pendingSize;
  const sizes: number[] = [];
  // This revision takes one more byte in the entry.
  auth.revision = 128;
  proposals.drain(0, {
    term: 1,
    isFenced: true,
    isRemote: false,
    windowSize: Infinity,
    propose: (data) => sizes.push(data.length) > 0,
  });
  expect([sizes, proposals.pendingSize]).toEqual([[firstSize + 1], firstSize + 1]);
  proposals.stop();
  expect(proposals.pendingSize).toBe(0);
});
