import { assert } from "../../base/assert.ts";
import { Attachments } from "./attachments.ts";
import {
  type ClientRenewal,
  type Cover,
  type CoveringKeys,
  type Lease,
  LEASE_TTL_MAX,
  NO_LEASE,
  type Renewer,
} from "./lease.ts";
import type { IdOrder } from "./id_order.ts";
import { LeaseListing } from "./listing.ts";
import { Promotion } from "./promotion.ts";
import type { LeaseRecord } from "./record.ts";
import { Revocation } from "./revocation.ts";
import { type LeaseCheckpoint, Schedule } from "./schedule.ts";
import type { LeaseSnapshot } from "./snapshot.ts";
import { LeaseTable } from "./table.ts";

/**
 * The most expired leases that one call reports. Their revocations stay well below the backlog at which writes are
 * refused.
 */
export const LEASE_EXPIRED_MAX = 2000;
/** The most lease checkpoints in one log entry. The rest go into the next entry. */
export const LEASE_CHECKPOINTS_MAX = 1000;

export interface LessorOptions {
  /** Shorter grants are raised to this many seconds: 1.5 election timeouts, rounded up to a whole second. */
  readonly minTtl: number;
  /** An expired lease that is still there after this long is reported again. etcd uses its request timeout. */
  readonly retryMs: number;
  /**
   * Time after a refresh at which the remaining time of a long lease is checkpointed. Infinity: never, which is etcd's
   * default (feature gate LeaseCheckpoint); its interval otherwise is five minutes.
   */
  readonly checkpointIntervalMs: number;
  /** Seeds the hash tables, so that clients cannot choose keys that collide. Members may use different seeds. */
  readonly hashSeed?: number;
}

/** Why a lease is not granted: it exists, asks for more than LEASE_TTL_MAX, or has id 0. */
export type GrantError = "lease_exists" | "lease_ttl_too_large" | "lease_not_found";

export type RenewResult =
  | { readonly kind: "renewed"; readonly ttl: number }
  | { readonly kind: "not_found" }
  /** The lease has expired or is being revoked. Retry once it is revoked or this member is demoted. */
  | { readonly kind: "expired" }
  /** The lease's remaining TTL was checkpointed. Propose a checkpoint of 0, and retry once that is applied. */
  | { readonly kind: "checkpointed" }
  | { readonly kind: "not_primary" };

export interface LeaseStatus {
  /** Seconds left, truncated; negative if the lease has expired but is not yet revoked. Only the primary sets it. */
  readonly ttl: number | undefined;
  readonly grantedTtl: number;
  /** How many keys are attached. */
  readonly keyCount: number;
}

/** Permission checks are cached for leases with at least this many keys. With fewer, checking each is as fast. */
const COVERED_KEYS_MIN = 8;

const NO_KEYS: readonly Uint8Array[] = [];

/** Leases, the keys attached to them, and on the primary their expiry. See mod.ts. */
export class Lessor {
  readonly #options: LessorOptions;
  readonly #leases: LeaseTable;
  readonly #attachments: Attachments;
  /** Undefined unless this member is the primary. */
  #schedule: Schedule | undefined;
  /** After a promotion, this job adds the existing leases to the schedule. */
  #promotion: Promotion | undefined;

  constructor(options: LessorOptions) {
    this.#options = options;
    this.#leases = new LeaseTable(options.hashSeed ?? 0);
    this.#attachments = new Attachments(options.hashSeed ?? 0);
  }

  // --- local to this process

  /** Remembers who has renewed a lease through this member. The lease's expiry is not affected. */
  noteRenewal(id: bigint, renewer: Renewer, now: number): void {
    const lease = this.#leases.find(id);
    if (lease === undefined) return;
    // Reuse the object, since an old lease would otherwise keep a new one alive at every renewal.
    const renewal = lease.clientRenewal ??= { renewer, atMs: now };
    renewal.renewer = renewer;
    renewal.atMs = now;
  }

  lastRenewal(id: bigint): Readonly<ClientRenewal> | undefined {
    return this.#leases.find(id)?.clientRenewal;
  }

  // --- replicated state

  /** Leases granted and not revoked. */
  get leaseCount(): number {
    return this.#leases.count;
  }

  /** Keys attached to any lease. */
  get attachedCount(): number {
    return this.#attachments.keys.size;
  }

  has(id: bigint): boolean {
    return this.#leases.find(id) !== undefined;
  }

  /**
   * Grants a lease and returns its time to live. `ttl` is in seconds, any number: short ones, 0 and negative ones too,
   * are raised to the minimum.
   */
  grant(id: bigint, ttl: number, now: number): number | GrantError {
    if (id === NO_LEASE) return "lease_not_found";
    if (ttl > LEASE_TTL_MAX) return "lease_ttl_too_large";
    if (this.has(id)) return "lease_exists";
    const lease = this.#leases.add(id, Math.max(ttl, this.#options.minTtl), 0);
    if (this.#schedule !== undefined) {
      this.#schedule.refresh(lease, now);
      this.#schedule.scheduleCheckpoint(lease, now);
    }
    return lease.ttl;
  }

  /** Begins to revoke a lease; undefined when there is none. */
  startRevoke(id: bigint): Revocation | undefined {
    const lease = this.#leases.find(id);
    if (lease === undefined) return undefined;
    lease.isRevoking = true;
    return new Revocation(lease, this.#attachments, (revoked) => this.#remove(revoked));
  }

  /** Attaches a key, taking it from the lease it was attached to before. False: no such lease, nothing changed. */
  attach(id: bigint, key: Uint8Array): boolean {
    const lease = this.#leases.find(id);
    if (lease === undefined) return false;
    const slot = this.#attachments.slotOf(key);
    if (slot === lease.slot) return true;
    if (slot >= 0) this.#attachments.detach(key, this.#leases.at(slot)!);
    this.#attachments.attach(key, lease);
    if (lease.cover?.keys.has(key) === false) lease.cover = undefined;
    return true;
  }

  /** Detaches a key from this lease. False: it was not attached to it, nothing changed. */
  detach(id: bigint, key: Uint8Array): boolean {
    const lease = this.#leases.find(id);
    if (lease === undefined || this.#attachments.slotOf(key) !== lease.slot) return false;
    this.#attachments.detach(key, lease);
    return true;
  }

  /**
   * Returns the cached check that all keys of a lease are in `keys`, a user's permitted keys. If it is not complete,
   * the caller checks the attached keys and then sets `isComplete`. Attaching a key outside `keys` discards the cached
   * check. Returns undefined if the lease has too few keys, or does not exist.
   */
  beginCover(id: bigint, keys: CoveringKeys): Cover | undefined {
    const lease = this.#leases.find(id);
    if (lease === undefined || lease.entries.length < COVERED_KEYS_MIN) return undefined;
    if (lease.cover?.keys !== keys) lease.cover = { keys, isComplete: false };
    return lease.cover;
  }

  /** The lease that a key is attached to, or NO_LEASE. */
  leaseOf(key: Uint8Array): bigint {
    const slot = this.#attachments.slotOf(key);
    return slot < 0 ? NO_LEASE : this.#leases.at(slot)!.id;
  }

  /**
   * Returns a function that lists a lease's keys in unordered batches of `limit`, so that a long list does not block
   * the event loop. An empty batch marks the end. Keys that are detached meanwhile are left out.
   */
  keyPortions(id: bigint): (limit: number) => readonly Uint8Array[] {
    const lease = this.#leases.find(id);
    if (lease === undefined) return () => NO_KEYS;
    const entries = lease.entries.slice();
    const attachments = this.#attachments;
    let position = 0;
    return (limit) => {
      const portion: Uint8Array[] = [];
      while (position < entries.length && portion.length < limit) {
        const entry = entries[position++];
        if (attachments.isAttached(entry, lease)) portion.push(attachments.keys.key(entry));
      }
      return portion;
    };
  }

  /**
   * Applies a checkpoint of a lease's remaining TTL, in seconds; 0 clears an earlier one. With `isSaved`, it is also
   * saved with the state. Returns false if there is no such lease.
   */
  checkpoint(id: bigint, remainingTtl: number, isSaved: boolean, now: number): boolean {
    const lease = this.#leases.find(id);
    if (lease === undefined) return false;
    lease.checkpointTtl = remainingTtl;
    if (isSaved) this.#leases.saveRemaining(lease, remainingTtl);
    this.#schedule?.proposed.delete(lease.slot);
    this.#schedule?.scheduleCheckpoint(lease, now);
    return true;
  }

  /** The leases as of now, to be saved. */
  records(): LeaseSnapshot {
    return this.#leases.snapshot();
  }

  idOrder(): IdOrder {
    return this.#leases.idOrder();
  }

  /** Adds a lease from the database, starting with an empty lessor. The caller attaches its keys afterwards. */
  restore({ id, ttl, remainingTtl }: LeaseRecord): void {
    this.#leases.add(id, Math.max(ttl, this.#options.minTtl), remainingTtl);
  }

  // --- expiry, on the primary only

  /** Whether expiry is decided here. In etcd's clusters the raft leader is the primary. */
  get isPrimary(): boolean {
    return this.#schedule !== undefined;
  }

  /**
   * Makes this lessor the primary. Every lease restarts with its full or checkpointed TTL, plus `extendMs`. All
   * expiries are scheduled once `stepPromotion` has returned true.
   */
  promote(now: number, extendMs: number): void {
    this.#schedule = new Schedule(this.#leases, this.#options.checkpointIntervalMs, now + extendMs);
    this.#promotion = new Promotion(this.#leases, this.#schedule, now);
  }

  /**
   * Schedules the expiry of about `budget` more leases after this member has become the primary. Returns true when none
   * are left to schedule.
   */
  stepPromotion(budget: number): boolean {
    if (this.#promotion?.step(budget) === true) this.#promotion = undefined;
    return this.#promotion === undefined;
  }

  /** Ends this lessor's role as the primary, so that it expires no more leases. */
  demote(): void {
    this.#schedule = undefined;
    this.#promotion = undefined;
  }

  /** Restarts a lease's TTL. This is not replicated, since only the primary knows the expiry. */
  renew(id: bigint, now: number): RenewResult {
    if (this.#schedule === undefined) return { kind: "not_primary" };
    const lease = this.#leases.find(id);
    if (lease === undefined) return { kind: "not_found" };
    if (lease.isRevoking || this.#schedule.expiryMs(lease) <= now) return { kind: "expired" };
    // A proposed checkpoint counts too, because the next leader would use it to expire the lease early.
    const isCheckpointed = lease.checkpointTtl > 0 || this.#schedule.proposed.has(lease.slot);
    if (isCheckpointed && this.#options.checkpointIntervalMs !== Infinity) {
      this.#schedule.cancelCheckpoint(lease);
      return { kind: "checkpointed" };
    }
    this.#schedule.refresh(lease, now);
    return { kind: "renewed", ttl: lease.ttl };
  }

  /** Returns undefined if there is no such lease. */
  timeToLive(id: bigint, now: number): LeaseStatus | undefined {
    const lease = this.#leases.find(id);
    if (lease === undefined) return undefined;
    // Adding 0 turns -0 into 0.
    const ttl = this.#schedule && Math.trunc((this.#schedule.expiryMs(lease) - now) / 1000) + 0;
    return { ttl, grantedTtl: lease.ttl, keyCount: lease.entries.length };
  }

  /** Begins to list all leases: on the primary soonest to expire first. */
  list(): LeaseListing {
    return new LeaseListing(this.#leases, this.#schedule);
  }

  /**
   * Returns the ids of expired leases, earliest expiry first, for the caller to revoke. An id is not returned again
   * until the retry interval has passed.
   */
  expired(now: number, limit: number = LEASE_EXPIRED_MAX): bigint[] {
    return this.#schedule === undefined ? [] : this.#schedule.expired(now, limit, this.#options.retryMs);
  }

  /** Returns the checkpoints to propose. Call it every 500 ms, and repeat while it returns `limit` of them. */
  dueCheckpoints(now: number, limit: number = LEASE_CHECKPOINTS_MAX): LeaseCheckpoint[] {
    return this.#schedule === undefined ? [] : this.#schedule.dueCheckpoints(now, limit);
  }

  #remove(lease: Lease): void {
    assert(lease.isRevoking, "a lease ends only by its revocation");
    this.#schedule?.forget(lease);
    this.#leases.remove(lease);
  }
}
