/**
 * The capacity model: pure functions from what a member has measured to its state and its next action. All thresholds
 * are here, or in base/thresholds.ts if the commands and alerts need them too. Sizes are in bytes.
 *
 *     level      disk                              memory                       the member
 *     low        no space for a second copy        75% of its part              warns
 *     full       a checkpoint takes the reserve    100%                         leaves puts to a quorum that has space
 *     exhausted  a checkpoint takes half of it     a tenth more, by puts        takes no puts from its leader
 *
 * The memory limit is divided like this, and the cache shrinks as the rest of the state grows:
 *
 *     | reserve: runtime, Raft log, backlog | state: what cannot be evicted, then the value cache |
 *
 * The state's part also leaves space to delete every key, since each delete adds a tombstone to memory. That lowers it
 * only if the keys are long and have little history: by up to a quarter.
 */

import { assert } from "../../base/assert.ts";
import {
  DISK_SIZE_FACTOR,
  MEMORY_WARNING_RATIO,
  QUOTA_COMPATIBLE_RATIO,
  QUOTA_WARNING_RATIO,
} from "../../base/thresholds.ts";
import { SEGMENT_SIZE } from "../../storage/wal/mod.ts";
import type { MemberOptions } from "./options.ts";

/** The memory reserve under load, and what of it an idle member needs. Neither takes more than half of the limit. */
const RESERVE_SIZE = 300e6;
const RUNTIME_SIZE = 100e6;
/** The rest of the state's part is for the cache, and for the copies that a rewrite and a compaction make. */
const UNEVICTABLE_SHARE = 2 / 3;
const UNEVICTABLE_PEAK_FACTOR = 1.25;
const CACHE_SHARE_MIN = 1 / 16;
/** Twice what a bulk load leaves in memory while checkpoints work, or this share of a smaller limit. */
const BACKLOG_SIZE = 256 << 20;
const BACKLOG_SHARE_MAX = 1 / 8;
/** Applied entries that stay in memory for followers take this share of the limit, within these sizes. */
const LOG_MEMORY = { share: 1 / 16, sizeMin: 8 << 20, sizeMax: 64 << 20 };
/** Estimates may be wrong by this share, and a level ends only this far below its threshold. */
export const MARGIN = 0.05;
/** What a limit leaves for the writes that arrive until the member has acted on it. */
const SLACK = 0.1;
/** A compaction drops this share of the history that fits. A rewrite has to free half as much of what it writes. */
const BATCH_SHARE = 1 / 8;
/** Of a small disk, at most this share is left for the WAL's growth. */
const WAL_GROWTH_SHARE_MAX = 1 / 4;
/** Dead bytes that are not worth a rewrite while no limit is near. */
const DEAD_SIZE_MIN = 1 << 20;
/** Parts of the quota: from which space is reserved for tenants, their shares are enforced, and all of them are refused. */
export const SHARE_RESERVE_RATIO = 0.3;
export const SHARE_START_RATIO = 0.85;
export const SHARE_END_RATIO = 0.97;

export const Level = { OK: 0, LOW: 1, FULL: 2, EXHAUSTED: 3 } as const;
export type Level = typeof Level[keyof typeof Level];

export interface FileSizes {
  readonly size: number;
  /** What an append would add, and the file after a rewrite, about. */
  readonly pendingSize: number;
  readonly freshSize: number;
  /** The retained rows and the leases. Unlike the quota, this counts tombstones. */
  readonly usedSize: number;
  readonly quotaSize: number;
  /** What database files can take on their disk: its free space, the present files, and the index file. */
  readonly capacity: number;
  /** See storage/free_space.ts. */
  readonly reserveSize: number;
  /** What the WAL may take of the capacity while a rewrite runs; 0 if it has a disk of its own. */
  readonly walGrowthSize: number;
}

export interface MemorySizes {
  readonly limit: number;
  readonly unevictableSize: number;
  /** What deleting every key would add to that. */
  readonly tombstonesSize: number;
}

export interface CapacityState {
  readonly disk: Level;
  readonly memory: Level;
  /** `unevictableSize + tombstonesSize` at which memory is exhausted. No delete changes that sum. */
  readonly exhaustedSize: number;
}

export const INITIAL_STATE: CapacityState = { disk: Level.OK, memory: Level.OK, exhaustedSize: Infinity };

/** What the sizes alone do not tell about the disk. */
export interface DiskEvidence {
  /** They count rows that a running compaction has yet to remove, so the disk is no fuller than before. */
  readonly isInflated?: boolean;
  /** The member waits for a snapshot that did not fit, so it can take nothing from its leader. */
  readonly lacksSnapshot?: boolean;
}

export function assess(
  file: FileSizes,
  memory: MemorySizes,
  before: CapacityState,
  evidence: DiskEvidence = {},
): CapacityState {
  const { usedSize, capacity, reserveSize } = file, freeSize = freeSizeAfterAppend(file);
  const isLow = capacity < neededCapacity(file);
  const lacksRewrite = !fitsRewrite(file) || capacity < DISK_SIZE_FACTOR * usedSize;
  assert(isLow || !lacksRewrite, "a disk is low before it is full");
  // A rewrite gives the reserve back, if it fits now and will fit again. That is an estimate, so a full disk awaits it.
  const isFull = before.disk >= Level.FULL
    ? lacksReserve(file) && (lacksRewrite || isRewriteDue(file))
    : freeSize < reserveSize && lacksRewrite;
  const measured = levelOf(isLow, isFull, freeSize < reserveSize / 2);
  const disk = evidence.isInflated && measured > before.disk ? before.disk : measured;

  const sizeMax = unevictableSizeMax(memory), totalSize = memory.unevictableSize + memory.tombstonesSize;
  const isPast = (ratio: number, level: Level): boolean =>
    memory.unevictableSize >= (ratio - (before.memory >= level ? MARGIN : 0)) * sizeMax;
  const exhaustedSize = before.memory >= Level.FULL ? before.exhaustedSize : totalSize + SLACK * sizeMax;
  // Whatever it takes until then must still load after every key has been deleted.
  const loadableSize = Math.min((1 + SLACK) * stateSize(memory.limit), stateSize(memory.limit, RUNTIME_SIZE));
  const isExhausted = totalSize >= Math.min(exhaustedSize, loadableSize);
  return {
    disk: evidence.lacksSnapshot ? Level.EXHAUSTED : disk,
    memory: levelOf(isPast(MEMORY_WARNING_RATIO, Level.LOW), isPast(1, Level.FULL), isExhausted),
    exhaustedSize,
  };
}

function levelOf(isLow: boolean, isFull: boolean, isExhausted: boolean): Level {
  if (isFull) return isExhausted ? Level.EXHAUSTED : Level.FULL;
  return isLow ? Level.LOW : Level.OK;
}

// --- memory

function stateSize(limit: number, reserveSize: number = RESERVE_SIZE): number {
  return Math.max(limit - reserveSize, limit / 2);
}

export function memoryLimitOf({ memoryLimit }: MemberOptions): number {
  return memoryLimit?.() ?? Infinity;
}

/** The `unevictableSize` at which memory is full. It leaves space to delete every key. */
export function unevictableSizeMax({ limit, tombstonesSize }: MemorySizes): number {
  return Math.floor(Math.max(0, Math.min(UNEVICTABLE_SHARE * stateSize(limit), stateSize(limit) - tombstonesSize)));
}

/** The `unevictableSize` at which loading a database is given up. */
export function loadableSizeMax(options: MemberOptions): number {
  return stateSize(memoryLimitOf(options), RUNTIME_SIZE);
}

/** A memory limit with which a member accepts puts beside so much that cannot be evicted. */
export function neededMemory(unevictableSize: number): number {
  return RESERVE_SIZE + 2 * unevictableSize;
}

/**
 * What the value cache may take beside `otherSize` bytes of state. One delete can add all tombstones before it shrinks.
 * Half of a small limit is less than a busy leader needs besides its state, so there the cache leaves it two thirds.
 */
export function cacheSizeMax(options: MemberOptions, otherSize: number, tombstonesSize: number): number {
  const limit = memoryLimitOf(options), sizeMax = Math.max(limit - RESERVE_SIZE, UNEVICTABLE_SHARE * stateSize(limit));
  const peakSize = Math.max(UNEVICTABLE_PEAK_FACTOR * otherSize, otherSize + tombstonesSize);
  const freeSize = Math.max(sizeMax - peakSize, stateSize(limit) * CACHE_SHARE_MIN);
  return Math.min(options.valueCacheSize ?? Infinity, freeSize);
}

/** The backlog is values that wait for a checkpoint, or entries that wait to be applied. Each may have this size. */
export function backlogSizeMax(options: MemberOptions): number {
  const { valueCacheSize = Infinity } = options;
  const size = Math.max(BACKLOG_SIZE, Number.isFinite(valueCacheSize) ? valueCacheSize / 2 : 0);
  return options.backlogSizeMax ?? Math.min(size, memoryLimitOf(options) * BACKLOG_SHARE_MAX);
}

/** Older entries leave memory even before their count is reached. */
export function logMemorySizeMax(options: MemberOptions): number {
  return Math.max(LOG_MEMORY.sizeMin, Math.min(LOG_MEMORY.sizeMax, LOG_MEMORY.share * memoryLimitOf(options)));
}

/** Entries that stay in memory for the receiver of a snapshot, like a backlog. Beyond its size, another one is cheaper. */
export function heldLogSizeMax(options: MemberOptions, snapshotSize: number): number {
  return Math.min(Math.max(BACKLOG_SIZE, snapshotSize), memoryLimitOf(options) * BACKLOG_SHARE_MAX);
}

// --- rewrites

export function withMargin(size: number): number {
  return (1 + MARGIN) * size;
}

function freeSizeAfterAppend({ size, pendingSize, capacity }: FileSizes): number {
  return capacity - size - pendingSize;
}

/** Whether an append leaves less than a full disk needs to accept puts again. */
export function lacksReserve(sizes: FileSizes): boolean {
  return freeSizeAfterAppend(sizes) < withMargin(sizes.reserveSize);
}

export function fitsRewrite({ size, freshSize, capacity }: FileSizes): boolean {
  return size + freshSize <= capacity;
}

/** The capacity with which this much data can be updated indefinitely. */
export function neededCapacity({ size, freshSize, usedSize, reserveSize }: FileSizes): number {
  return Math.max(DISK_SIZE_FACTOR * usedSize, size + Math.max(freshSize, reserveSize));
}

/** The segments that the WAL may add during a rewrite: those that are kept besides the last one, or a full backlog. */
export function walGrowthCount(walsMax: number): number {
  return Math.max(walsMax - 1, Math.floor(BACKLOG_SIZE / SEGMENT_SIZE));
}

/** The capacity that a rewrite can count on. One that runs out of space may have been the last that fitted. */
export function rewriteCapacity({ capacity, walGrowthSize }: FileSizes): number {
  return Math.max(capacity - walGrowthSize, (1 - WAL_GROWTH_SHARE_MAX) * capacity);
}

/**
 * Appending leaves compacted rows in the file, and only a rewrite frees them. It is due when half of the file is dead, so
 * that it copies no more than has died; and near a limit, where the data may be copied 16 times for that.
 */
export function isRewriteDue(sizes: FileSizes): boolean {
  const { size, pendingSize, freshSize } = sizes;
  const deadSize = size + pendingSize - freshSize;
  if (deadSize > freshSize + DEAD_SIZE_MIN) return true;
  return deadSize >= BATCH_SHARE / 2 * Math.max(freshSize, DEAD_SIZE_MIN) && isNearLimit(sizes);
}

/** Beyond half of the capacity, the new file might not fit beside the old one. */
export function isNearLimit(sizes: FileSizes): boolean {
  return sizes.size + sizes.pendingSize > Math.min((1 - SLACK) * fileSizeMax(sizes), rewriteCapacity(sizes) / 2);
}

/** etcd's quota and alerts count the file. It stays below 80% of the quota up to 60% of data, and below 100% up to 75%. */
function fileSizeMax({ usedSize, quotaSize }: FileSizes): number {
  return Math.max(QUOTA_WARNING_RATIO * quotaSize, usedSize / QUOTA_COMPATIBLE_RATIO);
}

/** Whether an append would break that promise. */
export function exceedsQuota(sizes: FileSizes): boolean {
  const { size, pendingSize, usedSize, quotaSize } = sizes;
  return usedSize < QUOTA_COMPATIBLE_RATIO * quotaSize && withMargin(size + pendingSize) > fileSizeMax(sizes);
}

/** Whether an append leaves the space that a running rewrite needs. */
export function fitsBesideRewrite(sizes: FileSizes): boolean {
  return sizes.size + withMargin(sizes.pendingSize + sizes.freshSize) <= rewriteCapacity(sizes);
}

/** The backlog whose WAL would take the space that a due rewrite needs. Segments come whole, so it gets only half. */
export function rewriteBacklogSize(sizes: FileSizes): number {
  const spareSize = sizes.capacity - sizes.size - sizes.freshSize;
  return sizes.walGrowthSize > 0 && spareSize > 0 && isRewriteDue(sizes) ? spareSize / 2 : Infinity;
}

// --- tenants

/** The space that tenants share. Where keys outside all namespaces fill the cluster, they still get half of what is left. */
export function tenantsSpace(quotaSize: number, outsideSize: number): number {
  return Math.max(SHARE_START_RATIO * quotaSize - outsideSize, (SHARE_END_RATIO * quotaSize - outsideSize) / 2, 0);
}

/** What the tenants' byte limits can claim of it. The rest is divided equally, so a small tenant has a history too. */
export function claimableSize(space: number): number {
  return (1 - SLACK) * space;
}

/** The excess over its share at which a tenant is refused: the largest at the start, and any from halfway to the end. */
export function refusedExcess(excessMax: number, usedRatio: number): number {
  return excessMax * (1 - 2 * (usedRatio - SHARE_START_RATIO) / (SHARE_END_RATIO - SHARE_START_RATIO));
}

// --- compaction

/** A resource as a compaction sees it. */
export interface Use {
  readonly used: number;
  /** Ascending: the values of `used` at which writes begin to fail. */
  readonly limits: readonly number[];
}

/** In retained bytes, up to those whose rewrite is sure to fit. Beyond that, up to those whose rewrite may still fit. */
export function diskUse(sizes: FileSizes): Use {
  const { freshSize, usedSize, capacity } = sizes;
  const limitOf = (space: number): number =>
    usedSize + Math.min(space / 2, freeSizeAfterAppend(sizes)) / (1 + MARGIN) - freshSize;
  const limit = limitOf(rewriteCapacity(sizes));
  return { used: usedSize, limits: usedSize < limit ? [limit] : [limit, limitOf(capacity)] };
}

export function quotaUse(used: number, quotaSize: number, hasTenants: boolean): Use {
  return { used, limits: (hasTenants ? [SHARE_START_RATIO, SHARE_END_RATIO, 1] : [1]).map((one) => one * quotaSize) };
}

export function memoryUse(memory: MemorySizes): Use {
  return { used: memory.unevictableSize, limits: [(1 - MARGIN) * unevictableSizeMax(memory)] };
}

/** Whether a resource is so full that it is compacted for regularly. */
export function isTight(use: Use): boolean {
  return use.used >= (1 - BATCH_SHARE - MARGIN) * triggerOf(use, 0);
}

/** History is compacted from 75% on, or from halfway between the live keys and the next limit, so that some is always kept. */
export function triggerOf({ limits }: Use, liveSize: number): number {
  const last = limits.at(-1)!, limit = limits.find((size) => size > liveSize) ?? last;
  return Math.max(QUOTA_COMPATIBLE_RATIO * last, (Math.min(liveSize, limit) + limit) / 2);
}

/**
 * What a compaction should free now; 0 if none is due, or if even the live keys exceed the resource. Until writes are about
 * to fail, the live keys count with their `peakSize` in the retained history, or a mistaken delete would compact itself away.
 */
export function sizeToReclaim(use: Use, liveSize: number, peakSize: number, isAwaited: boolean): number {
  assert(peakSize >= liveSize, "the present is part of the retained history");
  const last = use.limits.at(-1)!;
  const baseSize = isAwaited || use.used >= last ? liveSize : Math.min(peakSize, last);
  const trigger = triggerOf(use, baseSize);
  return liveSize >= last || use.used < trigger ? 0 : use.used - trigger + BATCH_SHARE * (trigger - baseSize);
}
