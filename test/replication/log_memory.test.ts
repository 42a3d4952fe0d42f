import { expect, test } from "bun:test";
import { heldLogSizeMax, logMemorySizeMax } from "../../src/member/common/memory_limits.ts";
import type { MemberOptions } from "../../src/member/common/mod.ts";
import { LogMemory } from "../../src/replication/log_memory.ts";
import type { DriverParts, LogHold } from "../../src/replication/parts.ts";
import { EMPTY_CONF_STATE, EntryType, Raft, RaftLog } from "../../src/cluster/raft/mod.ts";

const CATCH_UP = 1000;
const ENTRIES = 5000;

/** The entries that are left of ENTRIES applied ones. */
function keptBy(voters: bigint[], hold?: LogHold, entrySize = 10, limit = Infinity, durable = ENTRIES): number {
  const data = new Uint8Array(entrySize);
  const log = new RaftLog();
  const confState = { ...EMPTY_CONF_STATE, voters };
  const hardState = { term: 1, vote: 0n, commit: 0 };
  const raft = new Raft({
    ...{ id: 1n, log, hardState, confState, applied: 0 },
    ...{ random: () => 0, electionTicks: 10, committedSizeMax: 1 << 20 },
  });
  const replica = { appliedIndex: 0, applied: { index: 0, term: 1 } };
  Object.defineProperty(raft, "durableIndex", { value: durable });
  const parts = { raft, replica, snapshotCatchUpEntries: CATCH_UP, logHold: () => hold, onCompacting() {} };
  const options = { memoryLimit: () => limit } as MemberOptions, logSizeMax = () => logMemorySizeMax(options);
  const heldSizeMax = (snapshotSize: number) => heldLogSizeMax(options, snapshotSize);
  const memory = new LogMemory({ ...parts, logSizeMax, heldSizeMax } as unknown as DriverParts);
  for (let index = 1; index <= ENTRIES; index++) {
    log.append({ index, term: 1, type: EntryType.NORMAL, data });
    replica.appliedIndex = index;
    memory.compact();
  }
  return log.lastIndex - log.offset;
}

test("applied entries stay in memory only for other members", () => {
  expect(keptBy([1n, 2n, 3n])).toBeWithin(CATCH_UP, CATCH_UP + 101);
  expect(keptBy([1n])).toBeWithin(0, 101);
});

test("applied entries stay in memory until they are durable, however large they are", () => {
  expect(keptBy([1n, 2n, 3n], undefined, 200_000, 256 << 20, 100)).toBe(ENTRIES - 100);
});

test("large entries take at most a sixteenth of a small memory limit", () => {
  const sizeAt = (limit: number) => keptBy([1n, 2n, 3n], undefined, 200_000, limit) * 200_000 / 2 ** 20;
  expect(sizeAt(256 << 20)).toBeWithin(7, 16);
  expect(sizeAt(Infinity)).toBeWithin(31, 64);
});

test("the entries behind a snapshot stay, and those before it do not", () => {
  expect(keptBy([1n], { index: 0, snapshotSize: 0 })).toBe(ENTRIES);
  expect(keptBy([1n], { index: 2000, snapshotSize: 0 })).toBe(ENTRIES - 2000);
});

test("they stay until they are larger than their snapshot", () => {
  const entrySize = 200_000;
  expect(keptBy([1n, 2n, 3n], { index: 0, snapshotSize: 1.5e9 }, entrySize)).toBe(ENTRIES);
  expect(keptBy([1n, 2n, 3n], { index: 0, snapshotSize: 0.4e9 }, entrySize) * entrySize).toBeLessThan(0.4e9);
});

test("they take at most an eighth of the memory limit", () => {
  const sizeOf = (snapshotSize: number) => keptBy([1n, 2n], { index: 0, snapshotSize }, 20_000, 256 << 20) * 20_000;
  expect(Math.max(sizeOf(0), sizeOf(1.5e9))).toBeLessThan(32 << 20);
});
