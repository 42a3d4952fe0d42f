import { expect, test } from "bun:test";
import { type MemberError, PendingProposals, PROPOSALS_SIZE_MAX } from "../../../src/member/core/pending_proposals.ts";
import { RequestIds } from "../../../src/member/core/request_ids.ts";
import { Statistics } from "../../../src/member/core/statistics.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";

const TIMEOUT_MS = 7000;
const LARGE = new Uint8Array(PROPOSALS_SIZE_MAX / 4);

test("what was given up leaves its room to what comes, also while there is no leader", () => {
  const statistics = new Statistics();
  const proposals = new PendingProposals(new RequestIds(1n, 0), Infinity, statistics);
  const errors: (MemberError | undefined)[] = [];
  const add = (body: Uint8Array, nowMs: number): void =>
    proposals.add(RaftOperation.PUT, body, 0, nowMs, (_, error) => errors.push(error));
  for (let i = 0; i < 5; i++) add(LARGE, i);
  expect(errors).toEqual(["too_many_requests"]);
  proposals.expire(TIMEOUT_MS + 3, TIMEOUT_MS, () => "timeout");
  expect(errors.splice(0)).toEqual(["too_many_requests", "not_taken", "not_taken", "not_taken", "not_taken"]);
  expect(statistics.failedProposalCount).toBe(4);

  add(new Uint8Array(3), TIMEOUT_MS + 4);
  expect(errors).toEqual([]);
  const sizes: number[] = [];
  proposals.drain((data) => sizes.push(data.length) > 0);
  expect(sizes).toHaveLength(1);
  expect(proposals.pendingCount).toBe(1);
});
