import { create } from "@bufbuild/protobuf";
import { type LastRenewalsResponse, LastRenewalsResponseSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import { jobOf, type Steps } from "../../base/steps.ts";
import { isPermittedSoFar, leaseAccess } from "../../state/apply/mod.ts";
import type { AuthError, Requester } from "../../state/auth/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { LeaseListing, LeaseStatus, Renewer } from "../../state/lease/mod.ts";
import {
  type Caller,
  type Common,
  isRestricted,
  type MemberError,
  type Patience,
  repeatWhileOutdated,
} from "../common/mod.ts";
import type { LeaseDuties } from "../leases/mod.ts";
import type { Requests } from "../loop/mod.ts";

/** Leases written into a response in one step. */
export const LEASES_PER_STEP = 4096;

export interface StateLeasesParts extends Pick<Common, "clock" | "replica" | "ids" | "runJob"> {
  readonly requests: Requests;
  readonly duties: LeaseDuties;
  readonly hasLeader: () => boolean;
}

/** Receives a lease's status (undefined if the lease does not exist), or an error. */
export type LeaseStatusSettle = (status: LeaseStatus | undefined, error: MemberError | undefined) => void;

/** Like RenewalSettle, but it can also receive a permission error. */
export type LeaseRenewalSettle = (ttl: number, error: AuthError | MemberError | undefined) => void;

/** Reads and renewals of leases for clients. Grants and revocations are proposals like any other change. */
export class StateLeases {
  readonly #parts: StateLeasesParts;

  constructor(parts: StateLeasesParts) {
    this.#parts = parts;
  }

  /** Returns an ID for a lease whose client chose none. It is positive and unique in the cluster. */
  nextId(): bigint {
    return this.#parts.ids.nextInt63();
  }

  /**
   * Renews a lease; `settle` gets its TTL in seconds, or 0 when there is no such lease. A lease that has expired but is
   * not yet revoked is waited for, so that no client is told of a renewal that a revocation undoes. Only the leader can
   * renew. With access control, the caller must be allowed to write all keys attached to it.
   */
  renew(caller: Caller, id: bigint, settle: LeaseRenewalSettle, call?: Patience): void {
    const { duties } = this.#parts;
    this.#check(caller, () => this.#renewalAccess(caller, id), (denied) => {
      if (denied === undefined) duties.renewLease(id, settle, call);
      else settle(0, denied);
    });
  }

  /** Remembers the client of a successful renewal, for `lastRenewals`. */
  noteRenewal(id: bigint, renewer: Renewer): void {
    const { replica, clock } = this.#parts;
    replica.keyspace.lessor.noteRenewal(id, renewer, clock.monotonicMs());
  }

  /** Returns the last renewals of these leases by this member's own clients. */
  lastRenewals(ids: readonly bigint[]): LastRenewalsResponse {
    const { replica, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    const renewals = ids.flatMap((id) => {
      const last = replica.keyspace.lessor.lastRenewal(id);
      return last === undefined ? [] : [{ id, ...last.renewer, ageMs: BigInt(Math.round(nowMs - last.atMs)) }];
    });
    return create(LastRenewalsResponseSchema, { renewals });
  }

  /**
   * Finds a lease's TTL, without its keys. As for a renewal, a recently confirmed leader needs no quorum round trip.
   * For an unknown or expired lease it falls back to `findStatus`.
   */
  findTime(id: bigint, settle: LeaseStatusSettle, call?: Patience): void {
    const { replica, duties } = this.#parts;
    if (!replica.keyspace.lessor.has(id)) return this.findStatus(id, settle, call);
    duties.remainingTtl(id, (ttl, error, grantedTtl = 0) => {
      if (error !== undefined) settle(undefined, error);
      else if (ttl < 0) this.findStatus(id, settle, call);
      else settle({ ttl, grantedTtl, keyCount: 0 }, undefined);
    }, call);
  }

  /** A linearizable read. Only the leader knows the time that a lease has left, so other members ask it for that. */
  findStatus(id: bigint, settle: LeaseStatusSettle, call?: Patience): void {
    const { clock, replica, requests, duties, hasLeader } = this.#parts;
    requests.linearizableRead((error) => {
      // Report "no_leader" as etcd does, which asks the leader at once and so notices that there is none.
      if (error !== undefined) return settle(undefined, error === "timeout" && !hasLeader() ? "no_leader" : error);
      replica.whenWhole(() => {
        const status = replica.keyspace.lessor.timeToLive(id, clock.monotonicMs());
        if (status === undefined || status.ttl !== undefined) return settle(status, undefined);
        duties.remainingTtl(id, (ttl, error, grantedTtl) => {
          if (error !== undefined || grantedTtl === undefined) return settle(undefined, error);
          replica.whenWhole(() => settle({ ...status, ttl }, undefined));
        }, call);
      });
    }, call);
  }

  /**
   * Returns a function that reads a lease's keys in batches. It returns an empty batch at the end, or an error if the
   * caller may not read a key.
   */
  keys(caller: Caller, id: bigint): (limit: number) => readonly Uint8Array[] | AuthError {
    const { keyspace } = this.#parts.replica;
    const next = keyspace.lessor.keyPortions(id);
    return (limit) => {
      const keys = next(limit);
      return this.#checkKeys(caller, keys) ?? keys;
    };
  }

  /**
   * Checks the caller's permission, and then begins a list of all leases. On the leader, those that expire first come
   * first.
   */
  *list(caller: Caller): Steps<LeaseListing | AuthError> {
    const { keyspace } = this.#parts.replica;
    const check = () => this.#listAccess(caller);
    const denied = isRestricted(keyspace.auth, caller) ? yield* repeatWhileOutdated(keyspace.auth, check) : undefined;
    return denied ?? keyspace.lessor.list();
  }

  #checkKeys(caller: Caller, keys: readonly Uint8Array[]): AuthError | undefined {
    const { auth } = this.#parts.replica.keyspace;
    if (!isRestricted(auth, caller)) return undefined;
    const check = (user: Requester): AuthError | undefined => {
      if (auth.checkAdmin(user) === undefined) return undefined;
      for (const key of keys) {
        const denied = auth.checkRead(user, key, EMPTY_BYTES);
        if (denied !== undefined) return denied;
      }
      return undefined;
    };
    const requester = caller.identify((user) => check(user) === undefined);
    return typeof requester === "string" ? requester : check(requester);
  }

  *#renewalAccess(caller: Caller, id: bigint): Steps<AuthError | undefined> {
    const { keyspace } = this.#parts.replica;
    const requester = identifyUser(caller, (user) => isPermittedSoFar(leaseAccess(keyspace, user, id)));
    if (typeof requester === "string") return requester;
    return yield* leaseAccess(keyspace, requester, id);
  }

  /** As in etcd, listing leases is denied unless the user may read every key that is attached to any lease. */
  *#listAccess(caller: Caller): Steps<AuthError | undefined> {
    const { keyspace } = this.#parts.replica;
    const requester = identifyUser(caller, (user) => keyspace.auth.checkAdmin(user) === undefined);
    if (typeof requester === "string") return requester;
    if (keyspace.auth.checkAdmin(requester) === undefined) return undefined;
    const listing = keyspace.lessor.list();
    while (!listing.step(JOB_STEP_BUDGET)) yield;
    for (let i = 0; i < listing.count; i++) {
      const denied = yield* leaseAccess(keyspace, requester, listing.id(i), "read");
      if (denied !== undefined) return denied;
      if (i % LEASES_PER_STEP === LEASES_PER_STEP - 1) yield;
    }
    return undefined;
  }

  /** Runs a permission check, nearly always in one step. It is skipped if permissions do not apply to the caller. */
  #check(
    caller: Caller,
    begin: () => Steps<AuthError | undefined>,
    settle: (denied: AuthError | undefined) => void,
  ): void {
    const { auth } = this.#parts.replica.keyspace;
    if (!isRestricted(auth, caller)) return settle(undefined);
    const job = jobOf(repeatWhileOutdated(auth, begin), settle);
    if (job.step() === "running") this.#parts.runJob(job);
  }
}

function identifyUser(caller: Caller, may: (user: Requester) => boolean): Requester | AuthError {
  const requester = caller.identify(may);
  return typeof requester !== "string" && requester.authRevision === 0 ? "user_empty" : requester;
}
