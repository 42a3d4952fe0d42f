/** The size of the value cache: `--value-cache-bytes`, or else a share of the memory limit. */

import { formatSize } from "../base/text/size.ts";
import { VALUE_CACHE_WARNING_RATIO } from "../base/thresholds.ts";
import type { Logger } from "../io/log.ts";

/**
 * The default cache size, as a fraction of the memory limit. A member holds two caches while it installs a snapshot,
 * and the other half of its memory is for keys, client buffers and the page cache.
 */
const DEFAULT_MEMORY_SHARE = 1 / 4;
/** A `--value-cache-bytes` below this draws a warning, since the operator probably meant megabytes. */
const PLAUSIBLE_SIZE_MIN = 1_000_000;

export interface ValueCacheSettings {
  /** 0 if the flag is not set. */
  readonly valueCacheBytes: number;
  readonly memoryMlock: boolean;
}

/** Returns and logs the cache size in bytes. It is Infinity if every value is to stay in memory. */
export function chooseValueCacheSize(
  { valueCacheBytes, memoryMlock }: ValueCacheSettings,
  memoryLimit: number,
  log: Logger,
): number {
  const size = valueCacheBytes || (memoryMlock ? Infinity : Math.floor(memoryLimit * DEFAULT_MEMORY_SHARE));
  const fields = {
    "size": size === Infinity ? "unlimited" : formatSize(size),
    "memory-limit": formatSize(memoryLimit),
  };
  if (valueCacheBytes > memoryLimit * VALUE_CACHE_WARNING_RATIO) {
    log.warn("--value-cache-bytes exceeds half of the memory limit; the member may run out of memory", fields);
  } else if (valueCacheBytes > 0 && valueCacheBytes < PLAUSIBLE_SIZE_MIN) {
    log.warn("--value-cache-bytes is very small; most values will be read from the disk", fields);
  } else log.info("sized the value cache", fields);
  return size;
}
