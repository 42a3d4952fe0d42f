/** The value cache, and the memory that the MVCC store needs beside it. */

import { memoryLimit } from "../../io/system/mod.ts";
import type { Member } from "../../member/mod.ts";
import { counter, gauge, type Metric } from "../prometheus/mod.ts";

export function valueMetrics(member: Member): Metric[] {
  const { values, unevictableSize } = member.facade.usage;
  return [
    gauge("keelson_memory_limit_bytes", "Memory limit of the cgroup, or else the physical memory.", memoryLimit()),
    gauge(
      "keelson_unevictable_bytes",
      "Memory of the MVCC store outside the value cache: keys, revisions, the index and values below 1 KiB.",
      unevictableSize,
    ),
    gauge("keelson_value_cache_bytes", "Bytes in the value cache.", values.cachedSize),
    gauge("keelson_value_cache_limit_bytes", "Limit of the value cache (--value-cache-bytes).", member.valueCacheSize),
    counter("keelson_value_cache_hits_total", "Number of large values served from the value cache.", values.hits),
    counter("keelson_value_cache_misses_total", "Number of large values read from the database file.", values.misses),
    counter(
      "keelson_value_blocking_reads_total",
      "Number of value reads that blocked the member's main loop. It should stay 0.",
      values.blockingReads,
    ),
    gauge("keelson_value_loaded_bytes", "Bytes of large values that requests in progress hold.", values.loadedSize),
    gauge(
      "keelson_value_uncheckpointed_bytes",
      "Bytes of large values that stay in memory until a checkpoint has written them.",
      values.unplacedSize,
    ),
  ];
}
