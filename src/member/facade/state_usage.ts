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
  /** The approximate number of revisions by which the slowest watcher lags. */
  readonly watchLag: number;
  /** Events sent since the start, and events queued for clients to read. */
  readonly sentEventCount: number;
  readonly queuedEventCount: number;
  readonly queuedWatchSize: number;
  /** The number of reads and database writes that currently protect old revisions from compaction. */
  readonly pinCount: number;
  readonly authRevision: number;
  readonly tokenCount: number;
  /** Operation counts since the start. `putSize` is the total bytes of keys and values. */
  readonly operations: Keyspace["store"]["operations"];
  /** Memory of the slabs that hold revisions, and the part of it that is live. */
  readonly slabAllocated: number;
  readonly slabLive: number;
  readonly evicted: number;
  /**
   * Statistics of the values that can be evicted from memory. The sizes are the bytes that are cached, that are held
   * for reads, and that must stay in memory until a checkpoint has written them.
   */
  readonly values: Readonly<Keyspace["store"]["valueCounts"]> & {
    readonly cachedSize: number;
    readonly loadedSize: number;
    readonly unwrittenSize: number;
  };
  /** Bytes that count against the quota: live keys, their history and leases. */
  readonly quotaUsed: number;
  /** Bytes of tombstones. The quota does not count them, but the file holds them. */
  readonly tombstoneSize: number;
  /** The quota. If it is disabled, this is the flag's negative value, as in etcd. */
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
