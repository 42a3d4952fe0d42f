/** What a member needs: memory by the formula of docs/sizing.md, front threads, and free disk space for a rewrite. */

import { statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { DISK_SIZE_FACTOR, QUOTA_COMPATIBLE_RATIO, VALUE_CACHE_WARNING_RATIO } from "../../base/thresholds.ts";
import { DiskError } from "../../io/disk.ts";
import { memoryLimit, systemDisk } from "../../io/system/mod.ts";
import { neededMemory, needsOf } from "../../member/mod.ts";
import { BoltDatabase, BoltError } from "../../storage/bolt/mod.ts";
import { metricOf } from "./measure.ts";

/** Less data says too little about the memory that a full quota would take. */
const PROJECTED_DATA_SIZE_MIN = 50e6;
/** One thread accepts fewer TLS connections than this within about a second. */
const FRONT_CONNECTIONS_MIN = 500;
/** Bytes that a front thread takes under load. */
const FRONT_MEMORY_SIZE = 50e6;

/** Bytes, from a member's metrics. */
interface MemoryUse {
  readonly limit: number;
  readonly unevictable: number;
  readonly cacheMax: number;
  readonly data: number;
  readonly quota: number;
  readonly fronts: number;
}

/** From a member's page of Prometheus metrics. None for etcd, and for a Keelson without a value cache. */
export function memoryConditions(page: string): Condition[] {
  const valueOf = (name: string) => metricOf(page, name);
  const use: MemoryUse = {
    limit: valueOf("keelson_memory_limit_bytes"),
    unevictable: valueOf("keelson_unevictable_bytes"),
    cacheMax: valueOf("keelson_value_cache_limit_bytes"),
    data: valueOf("keelson_quota_used_bytes"),
    quota: valueOf("etcd_server_quota_backend_bytes"),
    fronts: frontCountOf(page) * FRONT_MEMORY_SIZE,
  };
  if (Object.values(use).some(Number.isNaN)) return [];
  const { data: dataBytes, quota: quotaBytes, limit: limitBytes, cacheMax: cacheBytes } = use;
  const neededBytes = scaledMemory(use, 1),
    isProjected = dataBytes >= PROJECTED_DATA_SIZE_MIN && quotaBytes > dataBytes;
  const neededAtQuotaBytes = isProjected ? scaledMemory(use, quotaBytes / dataBytes) : undefined;
  const facts = { neededBytes, neededAtQuotaBytes, dataBytes, quotaBytes, limitBytes };
  if ((neededAtQuotaBytes ?? neededBytes) > limitBytes) return [condition("MEMORY_TOO_SMALL", facts)];
  // A cache that is too large does no harm until the data fills it. One without a limit was asked for by --memory-mlock.
  const isCacheLarge = cacheBytes > limitBytes * VALUE_CACHE_WARNING_RATIO && cacheBytes !== Infinity;
  return [condition("MEMORY_SUFFICES", facts), ...isCacheLarge ? [condition("CACHE_TOO_LARGE", { cacheBytes })] : []];
}

/** For `scale` times the present data. A member holds two states while it installs a snapshot. */
function scaledMemory({ unevictable, cacheMax, data, fronts }: MemoryUse, scale: number): number {
  const cached = Math.min(cacheMax, Math.max(0, data - unevictable) * scale);
  return neededMemory(unevictable * scale + cached) + fronts;
}

function frontCountOf(page: string): number {
  return page.match(/^keelson_front_connections\{/gm)?.length ?? 0;
}

/**
 * None for a member that has front threads, or whose machine or number of clients is too small for them to help. The clients
 * of all members count, because failovers can leave them all on one.
 */
export function frontConditions(page: string, allPages: readonly string[]): Condition[] {
  const threadCount = metricOf(page, "keelson_front_threads_auto");
  const connectionCount = allPages.reduce((sum, one) => sum + (metricOf(one, "keelson_client_connections") || 0), 0);
  const wouldHelp = frontCountOf(page) === 0 && threadCount > 0 && connectionCount >= FRONT_CONNECTIONS_MIN;
  return wouldHelp ? [condition("FRONT_THREADS_UNUSED", { connectionCount, threadCount })] : [];
}

/** etcd's quota counts the file, which may exceed ours once the data takes three quarters of it. None for etcd. */
export function etcdQuotaConditions(page: string): Condition[] {
  const quota = metricOf(page, "etcd_server_quota_backend_bytes");
  const size = metricOf(page, "etcd_mvcc_db_total_size_in_bytes");
  // 0.3.0 counts tombstones as used.
  const stored = metricOf(page, "keelson_quota_used_bytes") + (metricOf(page, "keelson_tombstone_bytes") || 0);
  const needed = Math.max(stored / QUOTA_COMPATIBLE_RATIO, size + 1);
  if (!(quota > 0 && needed > quota)) return [];
  const neededQuota = Math.ceil(needed / 1e6) * 1e6;
  return [condition("QUOTA_TOO_SMALL_FOR_ETCD", { fileBytes: size, quotaBytes: quota, neededQuota })];
}

/** None unless `directory` is a member's data directory that can be read. */
export function rewriteConditions(directory: string): Condition[] {
  try {
    const { size } = statSync(join(directory, "member/snap/db"));
    const { bavail, bsize } = statfsSync(directory);
    return [rewriteCondition(size, bavail * bsize)];
  } catch {
    return [];
  }
}

/** What Keelson would need for the database in `directory`, if etcd wrote it last and it can be read. */
export async function takeoverConditions(directory: string): Promise<Condition[]> {
  const file = await systemDisk.open(join(directory, "member/snap/db")).catch(() => undefined);
  if (file === undefined) return [];
  try {
    const database = await BoltDatabase.open(file);
    if (database.checksums !== "absent") return [];
    const { storedSize, memorySize } = await needsOf(database);
    const capacity = (await systemDisk.space(directory)).freeSize + await file.size();
    const memory = { resource: "memory", neededBytes: neededMemory(memorySize), availableBytes: memoryLimit() };
    const space = { resource: "disk space", neededBytes: DISK_SIZE_FACTOR * storedSize, availableBytes: capacity };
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

export function rewriteCondition(neededBytes: number, freeBytes: number): Condition {
  return condition(freeBytes >= neededBytes ? "REWRITE_FITS" : "REWRITE_TOO_LARGE", { neededBytes, freeBytes });
}
