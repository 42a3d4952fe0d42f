import type { Keyspace } from "../../state/keyspace/mod.ts";

/** Statistics of the keyspace's data and work. Sizes are in bytes. */
export interface StateUsage {
  readonly keyCount: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly leaseCount: number;
  readonly watchStreamCount: number;
  readonly watcherCount: number;
  /** Watchers that are behind. */
  readonly slowWatcherCount: number;
  /** Revisions that the one furthest behind has still to see, nearly. */
  readonly watchLag: number;
  /** Events given to clients since the start, and those that wait for them to read. */
  readonly sentEventCount: number;
  readonly queuedEventCount: number;
  readonly queuedWatchSize: number;
  /** Reads and writings of the database that keep old revisions. */
  readonly pinCount: number;
  readonly authRevision: number;
  readonly tokenCount: number;
  /** Since the start; `putSize` is that of keys and values. */
  readonly operations: Keyspace["store"]["operations"];
  /** Memory of the slabs that hold revisions, and the part of it that can be read. */
  readonly slabAllocated: number;
  readonly slabLive: number;
  readonly evicted: number;
  /** Evictable values: see StoreSizes and Store.unwrittenSize. */
  readonly values: Readonly<Keyspace["store"]["valueCounts"]> & {
    readonly cachedSize: number;
    readonly loadedSize: number;
    readonly unwrittenSize: number;
  };
  /** Bytes that count against the quota: live keys, their history and leases. */
  readonly quotaUsed: number;
  /** The quota does not count them, but the file holds them. */
  readonly tombstoneSize: number;
  /** As etcd reports it: the setting where there is no limit. */
  readonly quotaLimit: number;
}

export function usageOf({ auth, store, lessor, watchHub, quota }: Keyspace, tokenCount: number): StateUsage {
  const { slabAllocated, slabLive, evicted, ...sizes } = store.sizes();
  return {
    keyCount: store.keyCount,
    revision: store.revision,
    compactRevision: store.compactRevision,
    leaseCount: lessor.leaseCount,
    watchStreamCount: watchHub.streamCount,
    watcherCount: watchHub.watcherCount,
    slowWatcherCount: watchHub.slowWatcherCount,
    watchLag: watchHub.lag,
    sentEventCount: watchHub.sentEventCount,
    queuedEventCount: watchHub.queuedEventCount,
    queuedWatchSize: watchHub.queuedSize,
    pinCount: store.pinCount,
    authRevision: auth.revision,
    tokenCount,
    operations: store.operations,
    slabAllocated,
    slabLive,
    evicted,
    values: {
      ...store.valueCounts,
      cachedSize: sizes.cached,
      loadedSize: sizes.loaded,
      unwrittenSize: store.unwrittenSize,
    },
    quotaUsed: quota.used,
    tombstoneSize: quota.grossSize - quota.used,
    quotaLimit: quota.limit === Infinity ? quota.setting : quota.limit,
  };
}
