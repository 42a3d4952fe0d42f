/** The absence of a lease: a key without one, or a grant that leaves the choice to the server. */
export const NO_LEASE = 0n;

/** A time to live beyond this many seconds (about 285 years, etcd's limit) is refused. */
export const LEASE_TTL_MAX = 9_000_000_000;

/** The keys that a user is permitted to access. The set never changes. */
export interface CoveringKeys {
  has(key: Uint8Array): boolean;
}

/**
 * A cached check that a user may access all keys of a lease. `keys` are the user's permitted keys, and attaching any
 * other key discards this object. `isComplete` is set once the keys that were already attached have been checked too.
 */
export interface Cover {
  readonly keys: CoveringKeys;
  isComplete: boolean;
}

/** The client that sends renewals on one stream. */
export interface Renewer {
  /** Empty if the client is not authenticated. */
  readonly user: string;
  readonly address: string;
}

export interface ClientRenewal {
  renewer: Renewer;
  /** The time on the monotonic clock. */
  atMs: number;
}

/**
 * One granted lease: the same on every member after the same entries, and saved with the state. Only the primary knows
 * when it expires (schedule.ts).
 */
export class Lease {
  readonly id: bigint;
  /** Granted time to live in seconds. */
  readonly ttl: number;
  /** Seconds left at the last checkpoint, 0 if there was none since the grant or the last renewal. */
  checkpointTtl: number;
  /** The remaining TTL that was loaded from the database, in seconds; 0 if there was none. */
  readonly remainingTtl: number;
  /** The keys attached, as entries of the lessor's key set, in no order. */
  readonly entries: number[] = [];
  /** The lease's index in the lessor's table. It is local to this process, and reused after a revocation. */
  readonly slot: number;
  /** A revocation has started and not yet finished. */
  isRevoking = false;
  /** The cached permission check, which is local to this process. See `Lessor.beginCover`. */
  cover: Cover | undefined = undefined;
  /** The last renewal by a client of this member. It is local to this process, and ends with the lease. */
  clientRenewal: ClientRenewal | undefined = undefined;

  constructor(id: bigint, ttl: number, remainingTtl: number, slot: number) {
    this.id = id;
    this.ttl = ttl;
    this.checkpointTtl = remainingTtl;
    this.remainingTtl = remainingTtl;
    this.slot = slot;
  }

  /** The seconds from a refresh to the expiry: the checkpointed TTL if there is one, and otherwise the full TTL. */
  get refreshTtl(): number {
    return this.checkpointTtl > 0 ? this.checkpointTtl : this.ttl;
  }
}
