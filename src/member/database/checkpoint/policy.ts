/**
 * How large the database file may grow. Appending leaves compacted rows in it, and only a rewrite frees them. It is due at
 * the first of three limits:
 *
 *   twice the new file    so that a rewrite copies no more than has died since the last one
 *   90% of the quota      because etcd counts the file. Above QUOTA_COMPATIBLE_RATIO this limit grows with the data.
 *   half the capacity     so that the new file always fits beside the old one
 *
 * The nearer the data is to the last two, the more often it is copied: up to 16 times for what has died.
 */

import { DISK_SIZE_FACTOR, QUOTA_COMPATIBLE_RATIO } from "../../../base/thresholds.ts";

/** The rest of the quota takes the checkpoints that pass the rewrite. */
const QUOTA_SHARE = 0.9;
/** A rewrite has to free this share of what it writes, unless it is the last one that fits. */
const DEAD_SHARE_MIN = 1 / 16;
/** Dead bytes that are not worth a rewrite. Near the quota or the capacity, DEAD_SHARE_MIN of them are. */
const DEAD_SIZE_MIN = 1 << 20;
/** Estimated sizes may be too low by this factor. */
export const MARGIN = 1.05;

/** Bytes. */
export interface FileSizes {
  readonly size: number;
  /** What an append would add, about. */
  readonly pendingSize: number;
  /** The file after a rewrite, about. */
  readonly freshSize: number;
  /** What counts against the quota. */
  readonly usedSize: number;
  readonly quotaSize: number;
  /** What database files can take on their disk: its free space, the present files, and the index file. */
  readonly capacity: number;
  /** See storage/free_space.ts. */
  readonly reserveSize: number;
}

export function isRewriteDue(sizes: FileSizes): boolean {
  const { size, pendingSize, freshSize, usedSize, quotaSize, capacity } = sizes;
  const grownSize = size + pendingSize;
  const deadSize = grownSize - freshSize;
  if (deadSize > freshSize + DEAD_SIZE_MIN) return true;
  if (deadSize < DEAD_SHARE_MIN * DEAD_SIZE_MIN) return false;
  if (grownSize + MARGIN * freshSize > capacity) return true;
  const allowedSize = Math.max(quotaSize, usedSize / QUOTA_COMPATIBLE_RATIO);
  return deadSize >= DEAD_SHARE_MIN * freshSize && isNearLimit({ ...sizes, quotaSize: allowedSize });
}

export function isNearLimit({ size, pendingSize, quotaSize, capacity }: FileSizes): boolean {
  return size + pendingSize > Math.min(QUOTA_SHARE * quotaSize, capacity / 2);
}

/** Whether an append would take the file beyond the quota, although the data allows it to stay below. */
export function exceedsQuota({ size, pendingSize, usedSize, quotaSize }: FileSizes): boolean {
  return usedSize < QUOTA_COMPATIBLE_RATIO * quotaSize && MARGIN * (size + pendingSize) > quotaSize;
}

/** Whether an append leaves the space that a running rewrite needs. */
export function fitsBesideRewrite({ size, pendingSize, freshSize, capacity }: FileSizes): boolean {
  return size + MARGIN * (pendingSize + freshSize) <= capacity;
}

/** The capacity with which this much data can be updated indefinitely. */
export function neededCapacity({ size, freshSize, usedSize, reserveSize }: FileSizes): number {
  return Math.max(DISK_SIZE_FACTOR * usedSize, size + Math.max(freshSize, reserveSize));
}

/** Whether the next checkpoint would take from the reserve, and rewrites cannot be relied on to give it back. */
export function isFull({ size, pendingSize, freshSize, usedSize, capacity, reserveSize }: FileSizes): boolean {
  return size + pendingSize + reserveSize > capacity &&
    capacity < Math.max(DISK_SIZE_FACTOR * usedSize, size + freshSize);
}
