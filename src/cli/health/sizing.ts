/**
 * Checks that a member has the memory and the disk space that docs/sizing.md asks for.
 */

import { statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { FRONT_THREAD_SIZE, STAGE_THREAD_SIZE } from "../../base/limits.ts";
import { QUOTA_COMPATIBLE_RATIO, VALUE_CACHE_WARNING_RATIO } from "../../base/thresholds.ts";
import { DiskError } from "../../io/disk.ts";
import { memoryLimit, spaceOf, systemDisk } from "../../io/system/mod.ts";
import { neededCapacity, neededMemory, needsOf } from "../../member/mod.ts";
import { BoltDatabase, BoltError } from "../../storage/bolt/mod.ts";
import { metricOf, samplesOf, STAGE_SECONDS } from "./measure.ts";

/** With less data than this, the memory usage at a full quota cannot be extrapolated. */
const PROJECTED_DATA_SIZE_MIN = 50e6;

/** Checks by a member's metrics whether it has enough memory. Skips etcd, and a Keelson without a value cache. */
export function memoryConditions(page: string): Condition[] {
  const limitBytes = metricOf(page, "keelson_memory_limit_bytes");
  const unevictableBytes = metricOf(page, "keelson_unevictable_bytes");
  const cacheBytes = metricOf(page, "keelson_value_cache_limit_bytes");
  const dataBytes = metricOf(page, "keelson_quota_used_bytes");
  const quotaBytes = metricOf(page, "etcd_server_quota_backend_bytes");
  if ([limitBytes, unevictableBytes, cacheBytes, dataBytes, quotaBytes].some(Number.isNaN)) return [];
  // The memory for `scale` times the present data. A member holds two copies of its data while it installs a snapshot.
  const scaledMemory = (scale: number): number => {
    const cached = Math.min(cacheBytes, Math.max(0, dataBytes - unevictableBytes) * scale);
    return neededMemory(unevictableBytes * scale + cached) + threadsSizeOf(page);
  };
  const neededBytes = scaledMemory(1);
  const isProjected = dataBytes >= PROJECTED_DATA_SIZE_MIN && quotaBytes > dataBytes;
  const neededAtQuotaBytes = isProjected ? scaledMemory(quotaBytes / dataBytes) : undefined;
  const facts = { neededBytes, neededAtQuotaBytes, dataBytes, quotaBytes, limitBytes };
  if ((neededAtQuotaBytes ?? neededBytes) > limitBytes) return [condition("MEMORY_TOO_SMALL", facts)];
  // A cache that is too large does no harm until the data fills it. An unlimited cache is intended: --memory-mlock
  // requests it.
  const isCacheLarge = cacheBytes > limitBytes * VALUE_CACHE_WARNING_RATIO && cacheBytes !== Infinity;
  return [condition("MEMORY_SUFFICES", facts), ...isCacheLarge ? [condition("CACHE_TOO_LARGE", { cacheBytes })] : []];
}

/** States the disk space that a member needs, if it has that much. Otherwise the member itself reports DISK_LOW. */
export function diskSizeCondition(page: string): Condition | undefined {
  const neededBytes = metricOf(page, "keelson_disk_needed_bytes");
  const availableBytes = metricOf(page, "keelson_disk_capacity_bytes");
  if (!(Number.isFinite(availableBytes) && neededBytes <= availableBytes)) return undefined;
  return condition("DISK_SUFFICES", { neededBytes, availableBytes });
}

function threadsSizeOf(page: string): number {
  return samplesOf(page, "keelson_front_connections").size * FRONT_THREAD_SIZE +
    samplesOf(page, STAGE_SECONDS).size * STAGE_THREAD_SIZE;
}

/**
 * Warns if etcd would need a larger quota for this member's database. etcd counts the file size, which may exceed the
 * quota once the data takes three quarters of it. Members that run etcd are skipped.
 */
export function etcdQuotaConditions(page: string): Condition[] {
  const quota = metricOf(page, "etcd_server_quota_backend_bytes");
  const size = metricOf(page, "etcd_mvcc_db_total_size_in_bytes");
  const stored = metricOf(page, "keelson_quota_used_bytes") + metricOf(page, "keelson_tombstone_bytes");
  const needed = Math.max(stored / QUOTA_COMPATIBLE_RATIO, size + 1);
  if (!(quota > 0 && needed > quota)) return [];
  const neededQuota = Math.ceil(needed / 1e6) * 1e6;
  return [condition("QUOTA_TOO_SMALL_FOR_ETCD", { fileBytes: size, quotaBytes: quota, neededQuota })];
}

/** Checks the free space for a database rewrite, if `directory` is a readable data directory. */
export function rewriteConditions(directory: string): Condition[] {
  try {
    // A rewrite does not exceed the size of the file.
    const neededBytes = statSync(join(directory, "member/snap/db")).size;
    const freeBytes = spaceOf(statfsSync(directory), false).freeSize;
    const code = neededBytes <= freeBytes ? "REWRITE_FITS" : "REWRITE_TOO_LARGE";
    return freeBytes === Infinity ? [] : [condition(code, { neededBytes, freeBytes })];
  } catch {
    return [];
  }
}

/** Checks whether Keelson has enough memory and disk space to take over a database that etcd wrote in `directory`. */
export async function takeoverConditions(directory: string): Promise<Condition[]> {
  const file = await systemDisk.open(join(directory, "member/snap/db")).catch(() => undefined);
  if (file === undefined) return [];
  try {
    const database = await BoltDatabase.open(file);
    if (database.checksums !== "absent") return [];
    const { storedSize, memorySize } = await needsOf(database);
    const size = await file.size();
    const capacity = (await systemDisk.space(directory)).freeSize + size;
    const neededBytes = neededCapacity({ size, freshSize: storedSize, usedSize: storedSize, reserveSize: 0 });
    const memory = { resource: "memory", neededBytes: neededMemory(memorySize), availableBytes: memoryLimit() };
    const space = { resource: "disk space", neededBytes, availableBytes: capacity };
    return [
      condition(memory.neededBytes <= memory.availableBytes ? "TAKEOVER_FITS" : "TAKEOVER_LACKS_MEMORY", memory),
      condition(space.neededBytes <= capacity ? "TAKEOVER_FITS" : "TAKEOVER_LACKS_SPACE", space),
    ];
  } catch (error) {
    if (!(error instanceof BoltError || error instanceof DiskError)) throw error;
    return [condition("TAKEOVER_UNCHECKED", { error: error.message })];
  } finally {
    await file.close();
  }
}
