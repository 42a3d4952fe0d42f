/**
 * The capacity model: pure functions from what a member has measured to its state and its next action. Sizes are in
 * bytes. The database's `Ledger` accounts for the disk, and common/memory_limits.ts divides the memory.
 *
 * The disk and the memory each have a `Level`. The disk's reserve is free space that should stay unused
 * (storage/free_space.ts). Unevictable data is the part of the state that must stay in memory, such as the keys.
 *
 * - LOW: the member warns.
 *   - Disk: it is below `neededCapacity`, with which the database can always be rewritten.
 *   - Memory: unevictable data has reached 75% of `unevictableSizeMax`.
 * - FULL: puts are accepted only while a quorum of other members has space.
 *   - Disk: in addition, the next checkpoint would leave less free space than the reserve.
 *   - Memory: unevictable data has reached `unevictableSizeMax`.
 * - EXHAUSTED: the member also drops the puts that its leader sends (see capacity.ts).
 *   - Disk: the next checkpoint would leave less than half of the reserve.
 *   - Memory: since it became full, puts have added another tenth of `unevictableSizeMax`.
 */

import { assert } from "../../base/assert.ts";
import { MEMORY_WARNING_RATIO, QUOTA_COMPATIBLE_RATIO } from "../../base/thresholds.ts";
import {
  BATCH_SHARE,
  MARGIN,
  type MemorySizes,
  RUNTIME_SIZE,
  SLACK,
  stateSize,
  unevictableSizeMax,
} from "../common/mod.ts";
import {
  freeSizeAfterAppend,
  isRewriteDue,
  lacksReserve,
  type Ledger,
  neededCapacity,
  rewriteCapacity,
} from "../database/mod.ts";

/** Once this fraction of the quota is used, space is reserved for the tenants' growth (see namespaces/shares.ts). */
export const SHARE_RESERVE_RATIO = 0.3;
/** Once this fraction of the quota is used, the tenants' shares of it are enforced. */
export const SHARE_START_RATIO = 0.85;
/** Once this fraction of the quota is used, the puts of all tenants are refused. */
export const SHARE_END_RATIO = 0.97;

export const Level = { OK: 0, LOW: 1, FULL: 2, EXHAUSTED: 3 } as const;
export type Level = typeof Level[keyof typeof Level];

export interface CapacityState {
  readonly disk: Level;
  readonly memory: Level;
  /**
   * Memory counts as exhausted when the unevictable data, plus the tombstones that deleting every key would add, reach
   * this many bytes. No delete changes that sum.
   */
  readonly exhaustedSize: number;
}

export const INITIAL_STATE: CapacityState = { disk: Level.OK, memory: Level.OK, exhaustedSize: Infinity };

/** Facts about the disk that its sizes do not show. */
export interface DiskEvidence {
  /** The sizes include rows that a running compaction has yet to remove, so they must not raise the disk's level. */
  readonly isInflated?: boolean;
  /**
   * Whether the member needs a snapshot that did not fit on its disk, so that it cannot accept the leader's entries.
   */
  readonly lacksSnapshot?: boolean;
}

export function assess(
  file: Ledger,
  memory: MemorySizes,
  before: CapacityState,
  evidence: DiskEvidence = {},
): CapacityState {
  const { capacity, reserveSize } = file;
  const freeSize = freeSizeAfterAppend(file);
  const isLow = capacity < neededCapacity(file);
  const isTooSmall = capacity < neededCapacity({ ...file, reserveSize: 0 });
  // An append may use the disk's reserve without making the disk full, provided that a rewrite fits now and later ones
  // will fit too: the rewrite frees the reserve again. But whether it fits is only an estimate, so a disk that is
  // already full stays full until the rewrite has happened.
  const isFull = before.disk >= Level.FULL
    ? lacksReserve(file) && (isTooSmall || isRewriteDue(file))
    : freeSize < reserveSize && isTooSmall;
  const measured = levelOf(isLow, isFull, freeSize < reserveSize / 2);
  const disk = evidence.isInflated && measured > before.disk ? before.disk : measured;

  const sizeMax = unevictableSizeMax(memory);
  const totalSize = memory.unevictableSize + memory.tombstonesSize;
  const isPast = (ratio: number, level: Level): boolean =>
    memory.unevictableSize >= (ratio - (before.memory >= level ? MARGIN : 0)) * sizeMax;
  const exhaustedSize = before.memory >= Level.FULL ? before.exhaustedSize : totalSize + SLACK * sizeMax;
  // The data accepted before memory is exhausted must still be loadable after every key has been deleted.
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

// --- tenants

/**
 * Returns the bytes of the quota that tenants share. `outsideSize` is the usage outside all namespaces. Tenants always
 * get at least half of the gap between `outsideSize` and SHARE_END_RATIO of the quota.
 */
export function tenantsSpace(quotaSize: number, outsideSize: number): number {
  return Math.max(SHARE_START_RATIO * quotaSize - outsideSize, (SHARE_END_RATIO * quotaSize - outsideSize) / 2, 0);
}

/**
 * Returns the part of the tenants' shared quota, `space`, that is distributed according to their configured byte
 * limits. The rest is divided equally, so that a small tenant can keep some history too.
 */
export function claimableSize(space: number): number {
  return (1 - SLACK) * space;
}

/**
 * Returns by how many bytes a tenant may exceed its share of the quota before its puts are refused. `usedRatio` is the
 * used fraction of the whole quota. The result is `excessMax` at SHARE_START_RATIO, and falls linearly to zero at the
 * midpoint between that ratio and SHARE_END_RATIO.
 */
export function refusedExcess(excessMax: number, usedRatio: number): number {
  return excessMax * (1 - 2 * (usedRatio - SHARE_START_RATIO) / (SHARE_END_RATIO - SHARE_START_RATIO));
}

// --- compaction

/** The usage of a resource that compaction can free: quota, disk or memory. */
export interface Use {
  readonly used: number;
  /** Ascending: the values of `used` at which writes begin to fail. */
  readonly limits: readonly number[];
}

/**
 * Returns the disk's usage and limits, measured in bytes of retained data (`usedSize`). Up to the first limit, a
 * rewrite fits on the disk even if the WAL grows meanwhile. Once that limit is reached, a second one is added, up to
 * which a rewrite fits if the WAL does not grow.
 */
export function diskUse(sizes: Ledger): Use {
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

/** Whether a resource is so full that it regularly triggers compactions. */
export function isTight(use: Use): boolean {
  return use.used >= (1 - BATCH_SHARE - MARGIN) * triggerOf(use, 0);
}

/**
 * Returns the usage that triggers a compaction: 75% of the last limit, or halfway between the size of the live keys and
 * the next limit if that is higher, so that some history is always kept.
 */
export function triggerOf({ limits }: Use, liveSize: number): number {
  const last = limits.at(-1)!;
  const limit = limits.find((size) => size > liveSize) ?? last;
  return Math.max(QUOTA_COMPATIBLE_RATIO * last, (Math.min(liveSize, limit) + limit) / 2);
}

/**
 * Returns the bytes that a compaction should free; 0 if none is due, or if even the live keys exceed the resource. The
 * trigger is normally based on `peakSize`, the largest size that the live keys had within the retained history.
 * Otherwise a mistaken delete would trigger the compaction of the history that could undo it. The current `liveSize` is
 * used only once the last limit is reached, or writes are blocked on the resource (`isAwaited`).
 */
export function sizeToReclaim(use: Use, liveSize: number, peakSize: number, isAwaited: boolean): number {
  assert(peakSize >= liveSize, "the present is part of the retained history");
  const last = use.limits.at(-1)!;
  const baseSize = isAwaited || use.used >= last ? liveSize : Math.min(peakSize, last);
  const trigger = triggerOf(use, baseSize);
  return liveSize >= last || use.used < trigger ? 0 : use.used - trigger + BATCH_SHARE * (trigger - baseSize);
}
