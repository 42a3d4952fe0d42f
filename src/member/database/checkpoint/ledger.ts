/**
 * The ledger of a member's disk lists everything that takes the database's space, and `planOf` decides from it what
 * the next checkpoint does. Sizes are in bytes.
 *
 *     | file | replaced files | index files | new file of a rewrite | growth of the WAL | free |   = capacity
 *
 * A checkpoint either adds the changes to the file (an append), or writes a new file (a rewrite). Only a rewrite frees
 * compacted rows, so no append may take the last space in which a rewrite fits. Replaced files and index files can give
 * way: the former are freed once their readers end, and the latter are only a cache. The exceptions are a replaced
 * file that a peer or the backup reads, and the copy that the backup uploads. Those transfers are never ended, so their
 * files join the capacity only when they are done.
 *
 * A new file's size is only an estimate, so there are two questions. `fitsRewrite` says whether a rewrite is worth a
 * try, once everything else has given way. `sizeBeside` is the cautious view: it counts clients' files and a margin,
 * and says how much others may take meanwhile.
 */

import { assert } from "../../../base/assert.ts";
import { DISK_SIZE_FACTOR, QUOTA_COMPATIBLE_RATIO, QUOTA_WARNING_RATIO } from "../../../base/thresholds.ts";
import { BATCH_SHARE, MARGIN, SLACK } from "../../common/mod.ts";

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
  /** The free space, plus that of the file, the index file, and the replaced files outside `keptSize`. */
  readonly capacity: number;
  /** The free disk space that should stay unused. See storage/free_space.ts. */
  readonly reserveSize: number;
  /** The free space that the archiver requires beside its copy. It is Infinity if no backup uses this disk. */
  readonly baseReserveSize: number;
  /** The size of the database file. */
  readonly size: number;
  /** Replaced files that a client still reads, or from which a running compaction has yet to release the store. */
  readonly heldSize: number;
  /** Replaced files that a peer or the backup still reads, and the backup's copy of the database. */
  readonly keptSize: number;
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
  /** The bytes that the checkpoint lacks because replaced files are still being read. */
  readonly missingSize: number;
  /** Whether the clients that read replaced files must be ended, which frees `missingSize`. */
  readonly endsReaders: boolean;
  /** The bytes that the index files may still take. It is negative if they must be removed. */
  readonly indexSpareSize: number;
  /** Whether puts must wait, so that they do not take the space of a rewrite that is running or planned. */
  readonly holdsPuts: boolean;
}

/** `mustRewrite` is true if the file cannot be appended to, or if an operator has asked for a rewrite. */
export function planOf(ledger: Ledger, mustRewrite: boolean = false): Plan {
  return ledger.rewrite === undefined ? planOfCheckpoint(ledger, mustRewrite) : planBeside(ledger.rewrite, ledger);
}

function planOfCheckpoint(ledger: Ledger, mustRewrite: boolean): Plan {
  const { capacity, reserveSize, heldSize, keptSize, freeingSize, pendingSize, freshSize } = ledger;
  const rewriteLack = -sizeBeside(freshSize, ledger);
  const besideRewrite = sizeBesideRewrite(freshSize, ledger);
  // An append may use the reserve only if a rewrite can free it again.
  const besideAppend = sizeBeside(pendingSize, ledger) - (besideRewrite < 0 ? reserveSize : 0);

  // A rewrite that does not fit beside a client's file is postponed for as long as that is safe.
  const isPostponed = heldSize > 0 && rewriteLack > 0 && besideAppend >= 0 && canPostpone(ledger);
  const isRewrite = mustRewrite || (wantsRewrite(ledger) && !isPostponed);
  const [leftSize, lack] = isRewrite ? [besideRewrite, rewriteLack] : [besideAppend, -besideAppend];

  // The same holds for the file of a peer or the backup. But then the puts must wait, since that reader is not ended.
  const later = { ...ledger, capacity: capacity + keptSize };
  const awaitsKept = keptSize > 0 && !fitsRewrite(ledger) &&
    (mustRewrite || (wantsRewrite(later) && !canPostpone(later)));
  const endsReaders = heldSize > 0 && lack > 0 && !awaitsKept;
  const missingSize = awaitsKept ? rewriteLack : endsReaders ? lack : 0;
  const mustWait = missingSize > 0 || (freeingSize > 0 && freeingSize + ledger.indexSize > leftSize);
  const action = mustWait ? "wait" : isRewrite ? "rewrite" : "append";
  assert(action !== "append" || !(wantsRewrite(ledger) && isLastChance(ledger)), "appends leave room to rewrite");

  const competes = ledger.walGrowthSize > 0 && action !== "append" && fitsRewrite(ledger);
  const holdsPuts = awaitsKept || (competes && crowds(freshSize, ledger));
  return { action, missingSize, endsReaders, indexSpareSize: indexSpareSizeOf(leftSize, ledger), holdsPuts };
}

function planBeside(rewrite: RunningRewrite, ledger: Ledger): Plan {
  const leftSize = sizeBesideRewrite(rewrite.size, ledger);
  const indexSpareSize = indexSpareSizeOf(leftSize, ledger);
  const action = withMargin(ledger.pendingSize) > leftSize ? "wait" : "append";
  const holdsPuts = (ledger.walGrowthSize > 0 || rewrite.isPassed) && crowds(rewrite.size, ledger);
  return { action, missingSize: 0, endsReaders: false, indexSpareSize, holdsPuts };
}

/** The exact size is known only once a rewrite has planned its pages, so it is tried whenever full pages would fit. */
function wantsRewrite(ledger: Ledger): boolean {
  return fitsRewrite(ledger, ledger.usedSize + ledger.overheadSize) && (isLastChance(ledger) || isRewriteDue(ledger));
}

/** Whether a rewrite is expected to fit now, but not after an append. */
function isLastChance(ledger: Ledger): boolean {
  return fitsRewrite(ledger) && !fitsRewrite(ledger, ledger.freshSize + ledger.pendingSize);
}

/** Whether a rewrite is sure to fit after an append, once the clients' replaced files are gone. */
function canPostpone(ledger: Ledger): boolean {
  return sizeBesideRewrite(ledger.freshSize + ledger.pendingSize, ledger) + ledger.heldSize >= 0;
}

/** Whether a new file of `newSize` bytes fits, once the index files and the clients' replaced files are gone. */
export function fitsRewrite(ledger: Ledger, newSize: number = ledger.freshSize): boolean {
  return ledger.size + newSize <= ledger.capacity;
}

/** Returns the bytes that stay free after a write whose estimated size is `addedSize`. The index files count as free. */
export function sizeBeside(addedSize: number, { capacity, size, heldSize }: Ledger): number {
  return capacity - size - heldSize - withMargin(addedSize);
}

/** Like `sizeBeside`, for a write that takes so long that the WAL may grow meanwhile. */
function sizeBesideRewrite(newSize: number, ledger: Ledger): number {
  return sizeBeside(newSize, { ...ledger, capacity: rewriteCapacity(ledger) });
}

/**
 * Whether the revisions that the file lacks endanger a new file of `newSize` bytes. They take space in a WAL on the
 * same disk, and in a new file that must catch up. The WAL grows by whole segments, so they may take only half of the
 * space that the rewrite leaves.
 */
function crowds(newSize: number, ledger: Ledger): boolean {
  return ledger.pendingRowsSize > Math.max(0, sizeBeside(newSize, ledger)) / 2;
}

/** The index files get what the checkpoint leaves, but never the reserve. */
function indexSpareSizeOf(leftSize: number, ledger: Ledger): number {
  return Math.min(leftSize, sizeBeside(0, ledger) - ledger.reserveSize) - ledger.indexSize;
}

/** Whether the backup cannot copy a file of `size` bytes, but could after a rewrite and with `freedSize` more bytes. */
export function blocksBase(size: number, ledger: Ledger, freedSize: number = 0): boolean {
  const { capacity, keptSize, indexSize, freshSize, baseReserveSize } = ledger;
  const sharedSize = capacity + keptSize - indexSize - baseReserveSize;
  return 2 * size > sharedSize && 2 * freshSize <= sharedSize + freedSize;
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

/** Whether the file nears `fileSizeMax`, or a size at which a rewrite or the backup's copy might not fit beside it. */
export function isNearLimit(ledger: Ledger): boolean {
  const size = ledger.size + ledger.pendingSize;
  return size > Math.min((1 - SLACK) * fileSizeMax(ledger), rewriteCapacity(ledger) / 2) || blocksBase(size, ledger);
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
