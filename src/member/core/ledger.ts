/**
 * The ledger of a member's disk lists everything that takes the database's space, and `planOf` decides from it what
 * the next checkpoint does. Sizes are in bytes.
 *
 *     | file | replaced files | index files | new file of a rewrite | growth of the WAL | free |   = capacity
 *
 * A checkpoint either adds the changes to the file (an append), or writes a new file (a rewrite). Only a rewrite frees
 * compacted rows, so no append may take the last space in which a rewrite fits. Replaced files and index files can give
 * way: the former are freed once their readers end, and the latter are only a cache.
 */

import { assert } from "../../base/assert.ts";
import { DISK_SIZE_FACTOR, QUOTA_COMPATIBLE_RATIO, QUOTA_WARNING_RATIO } from "../../base/thresholds.ts";
import { BATCH_SHARE, MARGIN, SLACK } from "./limits.ts";

/** At most this share of a disk is set aside for the WAL's growth, which matters on small disks. */
const WAL_GROWTH_SHARE_MAX = 1 / 4;
/**
 * This many obsolete bytes in the database file are not worth a rewrite, unless the quota or the disk is nearly full.
 */
const DEAD_SIZE_MIN = 1 << 20;

export interface RunningRewrite {
  /**
   * The estimated size of the new file if it catches up with the current state. It has the rows of its first capture
   * and all that were written since, even those that a compaction has meanwhile declared dead.
   */
  readonly size: number;
  /** Whether a checkpoint has begun to append to the old file meanwhile, so that the new file must catch up. */
  readonly isPassed: boolean;
}

export interface Ledger {
  /**
   * The free space, plus that of the file, the replaced files and the index file. A replaced file that a peer or the
   * backup reads is left out, like another program's file, because such a reader is never ended.
   */
  readonly capacity: number;
  /** The free disk space that should stay unused. See storage/free_space.ts. */
  readonly reserveSize: number;
  /** The size of the database file. */
  readonly size: number;
  /** Replaced files that a client still reads, or from which a running compaction has yet to release the store. */
  readonly heldSize: number;
  /** Replaced files that have no reader, and whose space is being freed. */
  readonly freeingSize: number;
  readonly indexSize: number;
  readonly rewrite?: RunningRewrite;
  /** Bytes of `capacity` that the WAL may take while a rewrite runs; 0 if it has a disk of its own. */
  readonly walGrowthSize: number;
  /** The estimated bytes that an append would add to the database file. */
  readonly pendingSize: number;
  /** The part of `pendingSize` that is new revisions. The rest is written again by every append. */
  readonly pendingRowsSize: number;
  /** The estimated size of the file after a rewrite. */
  readonly freshSize: number;
  /** The size of all retained revisions and of the leases. Unlike the quota, it includes tombstones. */
  readonly usedSize: number;
  /** The bytes by which a new file is known to exceed `usedSize`, because a rewrite has just run out of space. */
  readonly overheadSize: number;
  readonly quotaSize: number;
}

export interface Plan {
  /** During a rewrite, this says whether a checkpoint may append beside it. */
  readonly action: "append" | "rewrite" | "wait";
  /** The bytes that the checkpoint lacks because replaced files are held. Their readers must then end. */
  readonly missingSize: number;
  /** The bytes that the index files may still take. It is negative if they must be removed. */
  readonly indexSpareSize: number;
  /** Whether puts must wait, so that they do not take the space of a rewrite that is running or planned. */
  readonly holdsPuts: boolean;
}

/** `mustRewrite` is true if the file cannot be appended to, or if an operator has asked for a rewrite. */
export function planOf(ledger: Ledger, mustRewrite: boolean = false): Plan {
  const { capacity, reserveSize, size, heldSize, freeingSize, indexSize, rewrite, pendingSize } = ledger;
  const newSize = rewrite?.size ?? ledger.freshSize, freeSize = capacity - size - heldSize;
  // A rewrite is expected to leave `spareSize` if nothing else is in its way, and is sure to leave `besideRewrite`.
  const spareSize = capacity - size - newSize;
  const besideRewrite = rewriteCapacity(ledger) - size - heldSize - withMargin(newSize);
  // An append may use the reserve only if a rewrite can free it again.
  const besideAppend = freeSize - withMargin(pendingSize) - (besideRewrite < 0 ? reserveSize : 0);

  // The exact size is known only once a rewrite has planned its pages, so it is tried whenever full pages would fit.
  const mayFit = capacity - size - ledger.usedSize > ledger.overheadSize;
  const isLastChance = mayFit && spareSize >= 0 && pendingSize > spareSize;
  // A due rewrite waits for a reader only while it does not fit, and is sure to fit once that reader has ended.
  const isPostponed = withMargin(newSize) > freeSize && besideAppend >= 0 &&
    heldSize > 0 && besideRewrite + heldSize >= withMargin(pendingSize);
  const isRewrite = rewrite !== undefined || mustRewrite || isLastChance ||
    (mayFit && !isPostponed && isRewriteDue(ledger));
  const leftSize = isRewrite ? besideRewrite : besideAppend;
  // No reader is ended for the WAL's sake, since `holdsPuts` limits its growth.
  const lackedSize = isRewrite ? withMargin(newSize) - freeSize : -besideAppend;
  const missingSize = heldSize > 0 && rewrite === undefined ? Math.max(0, lackedSize) : 0;
  const mustWait = rewrite === undefined
    ? missingSize > 0 || (freeingSize > 0 && freeingSize + indexSize > leftSize)
    : withMargin(pendingSize) > leftSize;
  const action = mustWait ? "wait" : isRewrite && rewrite === undefined ? "rewrite" : "append";
  assert(action !== "append" || !isLastChance, "no append takes the last space in which a rewrite fits");

  // Revisions that the file lacks take space in a WAL on the same disk, and in a new file that must catch up. The WAL
  // grows by whole segments, so they may take only half of the space that the rewrite leaves.
  const competes = (ledger.walGrowthSize > 0 || rewrite?.isPassed === true) &&
    (rewrite !== undefined || (action !== "append" && spareSize > 0));
  const holdsPuts = competes && ledger.pendingRowsSize > Math.max(0, spareSize - heldSize) / 2;
  return { action, missingSize, indexSpareSize: Math.min(leftSize, freeSize - reserveSize) - indexSize, holdsPuts };
}

export function withMargin(size: number): number {
  return (1 + MARGIN) * size;
}

export function freeSizeAfterAppend({ size, pendingSize, capacity }: Ledger): number {
  return capacity - size - pendingSize;
}

/** Whether an append would leave less free space than a member with a full disk needs to accept puts again. */
export function lacksReserve(ledger: Ledger): boolean {
  return freeSizeAfterAppend(ledger) < withMargin(ledger.reserveSize);
}

/** Whether a rewrite is expected to fit, once the index files and the replaced files are gone. */
export function fitsRewrite({ size, freshSize, capacity }: Pick<Ledger, "size" | "freshSize" | "capacity">): boolean {
  return size + freshSize <= capacity;
}

/** Returns the disk space (`capacity`) with which this much data can be updated indefinitely. */
export function neededCapacity(
  { size, freshSize, usedSize, reserveSize }: Pick<Ledger, "size" | "freshSize" | "usedSize" | "reserveSize">,
): number {
  return Math.max(DISK_SIZE_FACTOR * usedSize, size + Math.max(freshSize, reserveSize));
}

/**
 * Returns the disk space that a rewrite can rely on: `capacity` minus the WAL's possible growth. The estimate is
 * cautious, because once a rewrite has run out of space, no later one may ever fit.
 */
export function rewriteCapacity({ capacity, walGrowthSize }: Ledger): number {
  return Math.max(capacity - walGrowthSize, (1 - WAL_GROWTH_SHARE_MAX) * capacity);
}

/**
 * Appending leaves compacted rows in the file, and only a rewrite frees them. A rewrite is due when half of the file is
 * dead, so that it copies no more than it frees. Near a limit it is due sooner, and may copy 16 times what it frees.
 */
export function isRewriteDue(ledger: Ledger): boolean {
  const { size, pendingSize, freshSize } = ledger;
  const deadSize = size + pendingSize - freshSize;
  if (deadSize > freshSize + DEAD_SIZE_MIN) return true;
  return deadSize >= BATCH_SHARE / 2 * Math.max(freshSize, DEAD_SIZE_MIN) && isNearLimit(ledger);
}

/** Whether the file nears `fileSizeMax`, or exceeds half of the capacity, beyond which a rewrite might not fit. */
export function isNearLimit(ledger: Ledger): boolean {
  return ledger.size + ledger.pendingSize > Math.min((1 - SLACK) * fileSizeMax(ledger), rewriteCapacity(ledger) / 2);
}

/**
 * Returns the largest acceptable file size, since etcd's quota and alerts count the file. The file stays below 80% of
 * the quota while the data is below 60%, and below 100% while the data is below 75%.
 */
function fileSizeMax({ usedSize, quotaSize }: Ledger): number {
  return Math.max(QUOTA_WARNING_RATIO * quotaSize, usedSize / QUOTA_COMPATIBLE_RATIO);
}

/** Whether an append would grow the file beyond `fileSizeMax` while the data is below 75% of the quota. */
export function exceedsQuota(ledger: Ledger): boolean {
  const { size, pendingSize, usedSize, quotaSize } = ledger;
  return usedSize < QUOTA_COMPATIBLE_RATIO * quotaSize && withMargin(size + pendingSize) > fileSizeMax(ledger);
}
