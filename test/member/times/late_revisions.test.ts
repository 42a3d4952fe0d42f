import { expect, test } from "bun:test";
import type { Clock } from "../../../src/io/clock.ts";
import { LateRevisions } from "../../../src/member/times/late_revisions.ts";

async function startMember() {
  const member = { revision: 1, ms: 0, isFollowing: true, reads: [] as ((hasCaughtUp: boolean) => void)[] };
  const late = new LateRevisions({
    clock: { monotonicMs: () => member.ms } as Clock,
    revision: () => member.revision,
    isFollowing: () => member.isFollowing,
    catchUp: (settle) => member.reads.push(settle),
  }, Promise.resolve());
  await Promise.resolve();
  /** Lets `ms` pass, in which the member applies `count` revisions. */
  const pass = (ms: number, count: number) => {
    member.ms += ms;
    member.revision += count;
    late.check();
  };
  return { member, late, pass };
}

test("a member that follows its leader has no late revision, and makes no read", async () => {
  const { member, late, pass } = await startMember();
  for (let i = 0; i < 5; i++) pass(1000, 3);
  expect([late.spans, member.reads]).toEqual([[], []]);
});

test("after a pause, revisions are late until a read shows that the member has caught up", async () => {
  const { member, late, pass } = await startMember();
  pass(1000, 1);
  pass(60_000, 0);
  pass(1000, 10);
  member.reads.shift()!(false);
  pass(1000, 10);
  expect(late.has(22)).toBe(true);
  member.reads.shift()!(true);
  pass(1000, 1);
  expect(late.spans).toEqual([{ afterRevision: 2, lastRevision: 22 }]);
  expect(member.reads).toEqual([]);
});

test("an election makes no revision late", async () => {
  const { member, late, pass } = await startMember();
  member.isFollowing = false;
  pass(1000, 0);
  member.isFollowing = true;
  pass(1000, 5);
  member.reads.shift()!(true);
  expect(late.spans).toEqual([]);
});

test("spans are bounded without dating a late revision, and end where the store's revisions do", async () => {
  const { member, late, pass } = await startMember();
  for (let i = 0; i < 200; i++) {
    pass(5000, 1);
    member.reads.shift()!(true);
    pass(1000, 1);
  }
  expect(late.spans.length).toBe(128);
  for (let revision = 2; revision <= 400; revision += 2) expect(late.has(revision)).toBe(true);
  expect(late.has(399)).toBe(false);
  pass(1000, 10 - member.revision);
  expect(late.spans).toEqual([{ afterRevision: 1, lastRevision: 10 }]);
});
