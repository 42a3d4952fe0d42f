/** The absence of a lease: a key without one, or a grant that leaves the choice to the server. */
export const NO_LEASE = 0n;

/** A time to live beyond this many seconds (about 285 years, etcd's limit) is refused. */
export const LEASE_TTL_MAX = 9_000_000_000;

/** A set of keys that never changes. */
export interface CoveringKeys {
  has(key: Uint8Array): boolean;
}

/** A set that has every key which was attached to a lease since the check began; once it is complete, also the others. */
export interface Cover {
  readonly keys: CoveringKeys;
  isComplete: boolean;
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
  /** The same, as it was saved when this member started. */
  readonly remainingTtl: number;
  /** The keys attached, as entries of the lessor's key set, in no order. */
  readonly entries: number[] = [];
  /** Where this lease stands in the lessor's table. Local to this process; used again once the lease is gone. */
  readonly slot: number;
  /** A revocation has been taken up and not finished. */
  isRevoking = false;
  /** Local to this process. See `Lessor.beginCover`. */
  cover: Cover | undefined = undefined;

  constructor(id: bigint, ttl: number, remainingTtl: number, slot: number) {
    this.id = id;
    this.ttl = ttl;
    this.checkpointTtl = remainingTtl;
    this.remainingTtl = remainingTtl;
    this.slot = slot;
  }

  /** Seconds that a refresh gives: from the last checkpoint, else the whole time to live. */
  get refreshTtl(): number {
    return this.checkpointTtl > 0 ? this.checkpointTtl : this.ttl;
  }
}
