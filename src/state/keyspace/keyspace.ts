import { AuthStore } from "../auth/mod.ts";
import { Lessor } from "../lease/mod.ts";
import { type Prefault, SlabPool, Store } from "../mvcc/mod.ts";
import { WatchHub } from "../watch/mod.ts";
import { Alarms } from "./alarms.ts";
import { Quota } from "./quota.ts";

export interface KeyspaceOptions {
  /** The minimum lease TTL is 1.5 times this timeout. */
  readonly electionTimeoutMs: number;
  /** An expired lease whose revocation has not been applied after this long is revoked again. */
  readonly revokeRetryMs: number;
  /**
   * How often the remaining time of long leases is written to the log; the same on all members. Default: never, as
   * etcd's.
   */
  readonly leaseCheckpointIntervalMs?: number;
  /** Seeds the hash tables, so that clients cannot choose keys that collide. Members may differ in it. */
  readonly hashSeed: number;
  /** As `--quota-backend-bytes`: 0, the default, for 2 GiB, negative for no limit. Members may differ in it. */
  readonly quotaBackendBytes?: number;
  /** Bytes of one slab of the store. Default: SLAB_SIZE. */
  readonly slabSize?: number;
  readonly prefault?: Prefault;
}

/**
 * A member's complete etcd state. `replaceBy` replaces the fields that are not readonly, so callers must not keep their
 * values across event-loop iterations.
 */
export class Keyspace {
  store: Store;
  lessor: Lessor;
  readonly watchHub: WatchHub;
  alarms = new Alarms();
  auth = new AuthStore();
  quota: Quota;

  constructor(options: KeyspaceOptions) {
    this.store = new Store(new SlabPool(options.slabSize, options.prefault));
    this.lessor = new Lessor({
      minTtl: Math.ceil(1.5 * options.electionTimeoutMs / 1000),
      retryMs: options.revokeRetryMs,
      checkpointIntervalMs: options.leaseCheckpointIntervalMs ?? Infinity,
      hashSeed: options.hashSeed,
    });
    this.watchHub = new WatchHub(this.store, options.hashSeed);
    this.quota = new Quota(options.quotaBackendBytes ?? 0, this.store, this.lessor);
  }

  /**
   * Takes over the state of another keyspace, which must not be used afterwards. Watchers continue after the last
   * revision they had, unless the new history is compacted beyond it. Reads that have begun finish on the old state.
   */
  replaceBy({ store, lessor, alarms, auth, quota }: Keyspace): void {
    this.store = store;
    this.lessor = lessor;
    this.alarms = alarms;
    auth.succeed(this.auth);
    this.auth = auth;
    this.quota = quota;
    this.watchHub.restore(store);
  }
}
