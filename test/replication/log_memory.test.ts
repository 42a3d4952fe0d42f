import { expect, test } from "bun:test";
import type { LogHold } from "../../src/member/cluster/mod.ts";
import type { MemberOptions } from "../../src/member/common/mod.ts";
import { logRetentionOf } from "../../src/member/loop/log_retention.ts";
import { LogMemory } from "../../src/replication/log_memory.ts";
import type { DriverParts } from "../../src/replication/mod.ts";
import { append, startFollower } from "./follower.ts";

const CATCH_UP = 1000;
const ENTRIES = 5000;

/** The entries that are left of ENTRIES applied ones. */
async function keptBy(voters: bigint[], hold?: LogHold, entrySize = 10, limit = Infinity, durable = ENTRIES) {
  const data = new Uint8Array(entrySize);
  const options = { memoryLimit: () => limit, snapshotCatchUpEntries: CATCH_UP } as MemberOptions;
  const { raft, replica } = await startFollower({ voters });
  const retention = logRetentionOf({ options, raft, logHold: () => hold, onCompacting() {} });
  const memory = new LogMemory({ raft, replica, retention } as DriverParts);
  // The entries bypass the WAL, which would have to write a gigabyte.
  for (let index = 1; index <= ENTRIES; index++) {
    raft.step(append(index, index, { commit: index }, data));
    const { appendResponses } = raft.ready();
    if (index <= durable) raft.step(appendResponses.find(({ to }) => to === raft.id)!);
    replica.appliedIndex = index;
    raft.applied(index);
    memory.compact();
  }
  return raft.log.lastIndex - raft.log.offset;
}

test("applied entries stay in memory only for other members", async () => {
  expect(await keptBy([1n, 2n, 3n])).toBeWithin(CATCH_UP, CATCH_UP + 101);
  expect(await keptBy([1n])).toBeWithin(0, 101);
});

test("applied entries stay in memory until they are durable, however large they are", async () => {
  expect(await keptBy([1n, 2n, 3n], undefined, 200_000, 256 << 20, 100)).toBe(ENTRIES - 100);
});

test("large entries take at most a sixteenth of a small memory limit", async () => {
  const sizeAt = async (limit: number) => await keptBy([1n, 2n, 3n], undefined, 200_000, limit) * 200_000 / 2 ** 20;
  expect(await sizeAt(256 << 20)).toBeWithin(7, 16);
  expect(await sizeAt(Infinity)).toBeWithin(31, 64);
});

test("the entries behind a snapshot stay, and those before it do not", async () => {
  expect(await keptBy([1n], { index: 0, snapshotSize: 0 })).toBe(ENTRIES);
  expect(await keptBy([1n], { index: 2000, snapshotSize: 0 })).toBe(ENTRIES - 2000);
});

test("they stay until they are larger than their snapshot", async () => {
  const entrySize = 200_000;
  expect(await keptBy([1n, 2n, 3n], { index: 0, snapshotSize: 1.5e9 }, entrySize)).toBe(ENTRIES);
  expect(await keptBy([1n, 2n, 3n], { index: 0, snapshotSize: 0.4e9 }, entrySize) * entrySize).toBeLessThan(0.4e9);
});

test("they take at most an eighth of the memory limit", async () => {
  const sizeOf = async (snapshotSize: number) =>
    await keptBy([1n, 2n], { index: 0, snapshotSize }, 20_000, 256 << 20) * 20_000;
  expect(Math.max(await sizeOf(0), await sizeOf(1.5e9))).toBeLessThan(32 << 20);
});
