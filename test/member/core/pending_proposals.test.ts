import { expect, test } from "bun:test";
import { PendingProposals } from "../../../src/member/core/pending_proposals.ts";
import { RequestIds } from "../../../src/member/core/request_ids.ts";
import { Statistics } from "../../../src/member/core/statistics.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";

const TIMEOUT_MS = 7000;

test("proposals that have timed out leave the queue, also while there is no leader", () => {
  const statistics = new Statistics(), keyspace = { auth: { revision: 1 } } as never;
  const proposals = new PendingProposals({
    ids: new RequestIds(1n, 0),
    keyspace,
    statistics,
    options: { requestSizeMax: Infinity, tickMs: 100 },
    nowMs: () => 0,
  });
  const errors: unknown[] = [];
  const add = (size: number, nowMs: number): void =>
    proposals.add(RaftOperation.PUT, new Uint8Array(size), nowMs, (_, error) => errors.push(error));
  add(1000, 0);
  add(1000, 1);
  add(3, 2);
  proposals.expire(TIMEOUT_MS + 1, TIMEOUT_MS, () => "timeout");
  expect([errors, statistics.failedProposalCount]).toEqual([["not_taken", "not_taken"], 2]);

  const { queuedSize, pendingSize } = proposals, sizes: number[] = [];
  proposals.drain(TIMEOUT_MS + 1, 1, true, (data) => sizes.push(data.length) > 0);
  expect([sizes, pendingSize, proposals.pendingCount]).toEqual([[queuedSize], queuedSize, 1]);
  expect(queuedSize).toBeLessThan(100);
});
