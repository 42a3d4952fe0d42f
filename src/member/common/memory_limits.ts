/**
 * How a member divides its memory. Sizes are in bytes. Unevictable data is the part of the state that must stay in
 * memory, such as the keys.
 *
 * The memory limit has two parts. One is reserved for the runtime, the Raft log and the backlog (`backlogSizeMax`). The
 * other is the state's memory: it holds the unevictable data, and the value cache, which shrinks as that data grows.
 *
 * The state's memory also leaves space to delete every key, since each delete adds a tombstone to memory. That lowers
 * `unevictableSizeMax` only if the keys are long and have little history, and by at most a quarter.
 */

import { SEGMENT_SIZE } from "../../storage/wal/mod.ts";
import type { MemberOptions } from "./options.ts";

/** The memory that is reserved for everything but the state, under load. It is capped at half of the memory limit. */
const RESERVE_SIZE = 300e6;
/** The part of RESERVE_SIZE that an idle member needs. It has the same cap. */
export const RUNTIME_SIZE = 100e6;
/**
 * Unevictable data may take this share of the state's memory. The rest is for the value cache, and for the copies that
 * a rewrite and a compaction make.
 */
const UNEVICTABLE_SHARE = 2 / 3;
const UNEVICTABLE_PEAK_FACTOR = 1.25;
const CACHE_SHARE_MIN = 1 / 16;
/**
 * The default of `backlogSizeMax`: twice what a bulk load keeps in memory as long as checkpoints succeed, but at most
 * BACKLOG_SHARE_MAX of the memory limit.
 */
const BACKLOG_SIZE = 256 << 20;
const BACKLOG_SHARE_MAX = 1 / 8;
/** Applied entries that are kept for followers may take this share of the memory limit, clamped to these sizes. */
const LOG_MEMORY = { share: 1 / 16, sizeMin: 8 << 20, sizeMax: 64 << 20 };

export interface MemorySizes {
  readonly limit: number;
  readonly unevictableSize: number;
  /** Bytes that deleting every key would add to `unevictableSize`. */
  readonly tombstonesSize: number;
}

/** The part of a memory limit that is for the state. */
export function stateSize(limit: number, reserveSize: number = RESERVE_SIZE): number {
  return Math.max(limit - reserveSize, limit / 2);
}

export function memoryLimitOf({ memoryLimit }: MemberOptions): number {
  return memoryLimit?.() ?? Infinity;
}

/**
 * Returns how many bytes of unevictable data, such as the key index, make memory count as full. The limit leaves space
 * for the tombstones of deleting every key.
 */
export function unevictableSizeMax({ limit, tombstonesSize }: MemorySizes): number {
  return Math.floor(Math.max(0, Math.min(UNEVICTABLE_SHARE * stateSize(limit), stateSize(limit) - tombstonesSize)));
}

/** The `unevictableSize` at which loading a database is given up. */
export function loadableSizeMax(options: MemberOptions): number {
  return stateSize(memoryLimitOf(options), RUNTIME_SIZE);
}

/** Returns a memory limit with which a member that holds `unevictableSize` bytes still accepts puts. */
export function neededMemory(unevictableSize: number): number {
  return RESERVE_SIZE + 2 * unevictableSize;
}

/**
 * Returns the bytes that the value cache can give up even if the unevictable data is at its maximum. Threads that take
 * no more than this do not lower the number of keys that a member can hold.
 */
export function spareSize(limit: number): number {
  return Math.max(0, limit - RESERVE_SIZE) * (1 - UNEVICTABLE_PEAK_FACTOR * UNEVICTABLE_SHARE - CACHE_SHARE_MIN);
}

/**
 * Returns the memory limit of the value cache, if the rest of the state takes `otherSize` bytes.
 *
 * It leaves `tombstonesSize` bytes free, since a single delete of all keys can add that much before the cache shrinks.
 * Under a small process memory limit, the state including the cache gets only a third of that limit, because a busy
 * leader then needs more than half of it for other purposes.
 */
export function cacheSizeMax(options: MemberOptions, otherSize: number, tombstonesSize: number): number {
  const limit = memoryLimitOf(options);
  const sizeMax = Math.max(limit - RESERVE_SIZE, UNEVICTABLE_SHARE * stateSize(limit));
  const peakSize = Math.max(UNEVICTABLE_PEAK_FACTOR * otherSize, otherSize + tombstonesSize);
  const freeSize = Math.max(sizeMax - peakSize - (options.threadsSize?.() ?? 0), stateSize(limit) * CACHE_SHARE_MIN);
  return Math.min(options.valueCacheSize ?? Infinity, freeSize);
}

/**
 * Returns the memory limit of the backlog. It applies separately to the values that wait for a checkpoint, and to the
 * entries that wait to be applied.
 */
export function backlogSizeMax(options: MemberOptions): number {
  const { valueCacheSize = Infinity } = options;
  const size = Math.max(BACKLOG_SIZE, Number.isFinite(valueCacheSize) ? valueCacheSize / 2 : 0);
  return options.backlogSizeMax ?? Math.min(size, memoryLimitOf(options) * BACKLOG_SHARE_MAX);
}

/**
 * Returns the memory limit for entries that are not in the WAL yet. It is below `backlogSizeMax`, so that a stalled
 * disk reaches this limit first, although the values of the same entries wait for a checkpoint.
 */
export function walBacklogSizeMax(options: MemberOptions): number {
  return backlogSizeMax(options) / 2;
}

/** Returns the memory limit for applied Raft entries. It applies in addition to the limit on their count. */
export function logMemorySizeMax(options: MemberOptions): number {
  return Math.max(LOG_MEMORY.sizeMin, Math.min(LOG_MEMORY.sizeMax, LOG_MEMORY.share * memoryLimitOf(options)));
}

/**
 * Returns the memory limit for entries kept for a peer that is receiving a snapshot. Once the entries are larger than
 * the snapshot, sending another snapshot is cheaper.
 */
export function heldLogSizeMax(options: MemberOptions, snapshotSize: number): number {
  return Math.min(Math.max(BACKLOG_SIZE, snapshotSize), memoryLimitOf(options) * BACKLOG_SHARE_MAX);
}

/**
 * Returns how many segments the WAL may add during a rewrite. It may grow from one segment to the `walsMax` that are
 * retained, or by BACKLOG_SIZE bytes if that is more.
 */
export function walGrowthCount(walsMax: number): number {
  return Math.max(walsMax - 1, Math.floor(BACKLOG_SIZE / SEGMENT_SIZE));
}
