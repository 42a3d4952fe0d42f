import { create, toBinary } from "@bufbuild/protobuf";
import type { Timer } from "../../io/clock.ts";
import { LeaseCheckpointRequestSchema, LeaseRevokeRequestSchema } from "../../gen/etcdserverpb/lease_pb.ts";
import { LEASE_CHECKPOINTS_MAX, LEASE_EXPIRED_MAX, type LeaseCheckpoint } from "../../state/lease/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { type Common, type LeaseTime, NO_DEADLINE, type Patience } from "../common/mod.ts";
import { type ForwarderParts, LeaseForwarder } from "./forwarder.ts";
import type { LeaseRequest } from "./lane.ts";
import { RenewalRecord } from "./renewal_record.ts";

/** Maximum leases whose waiting renewals are retried in one round. The rest follow half a second later. */
const LEASES_RETRIED_MAX = 4096;

export interface LeaseDutiesParts
  extends ForwarderParts, Pick<Common, "clock" | "keyspace" | "statistics" | "linearizableRead" | "whenCaughtUp"> {
  /** This member leads, and its state holds all that was committed before. */
  readonly isLeader: () => boolean;
  /**
   * Whether leadership is being transferred. Raft drops proposals meanwhile, and if the transfer failed, a dropped
   * revocation would be repeated only after 7 s.
   */
  readonly isHandingOver: () => boolean;
  /** Whether a quorum has confirmed this member as the leader within the last half election timeout. */
  readonly isConfirmed: () => boolean;
  /** Asks a quorum whether this member still leads, and passes the result to `settle`. */
  readonly confirmLeadership: (settle: (isConfirmed: boolean) => void) => void;
  /** The state holds everything that is known to be committed. */
  readonly isCaughtUp: () => boolean;
  /** Proposes only as the leader, and never forwards, because the proposal depends on this member's clock. */
  readonly proposeAsLeader: (operation: number, body: Uint8Array) => void;
}

/** Receives the lease's TTL in seconds (0 if the lease does not exist), or an error. */
export type RenewalSettle = LeaseRequest["settle"];

/** etcd looks for expired leases this often. */
const LEASE_INTERVAL_MS = 500;
/**
 * While more leases have expired than one batch holds, the leader checks this often whether the last batch was applied.
 */
const BATCH_POLL_MS = 2;

interface Renewal extends LeaseRequest {
  /**
   * Whether "lease not found" can be trusted. It can if, since the request arrived, this member has seen the lease in
   * its state or has completed a linearizable read.
   */
  readonly isCurrent?: boolean;
}

/** On the leader, revokes expired leases and serves renewals. Other members forward renewals to the leader. */
export class LeaseDuties {
  readonly #parts: LeaseDutiesParts;
  readonly #forwarder: LeaseForwarder;
  readonly record: RenewalRecord;
  #batchTimer: Timer | undefined;
  /** Renewals that wait until their lease is revoked, granted or checkpointed, keyed by lease ID. */
  readonly #waiting = new Map<bigint, Renewal[]>();
  /** Leases for which a reset of the checkpointed TTL has been proposed, so that they can be renewed. */
  readonly #forgetting = new Set<bigint>();

  constructor(parts: LeaseDutiesParts) {
    this.#parts = parts;
    this.record = new RenewalRecord(parts.clock, parts.statistics, parts.electionTimeoutMs);
    this.#forwarder = new LeaseForwarder(
      parts,
      (request) => request.kind === "renewal" ? this.#renew(request) : this.#findTtl(request),
    );
    parts.tasks.onStop(() => {
      const waiting = [...this.#waiting.values()].flat();
      this.#waiting.clear();
      for (const { settle } of waiting) settle(0, "stopped");
    });
  }

  start(): void {
    this.#parts.tasks.every(LEASE_INTERVAL_MS, () => this.#tick());
  }

  /**
   * Renews a lease, through the leader if this member does not lead. `onResult` receives the TTL in seconds (0 if there
   * is no such lease), or an error.
   */
  renewLease(id: bigint, onResult: RenewalSettle, call: Patience = NO_DEADLINE): void {
    const sinceMs = this.#parts.clock.monotonicMs();
    const settle: RenewalSettle = (ttl, error) => {
      this.record.add(sinceMs, ttl, error);
      onResult(ttl, error);
    };
    this.#renew({ kind: "renewal", id, call, sinceMs, settle });
  }

  /** Renews a lease for a peer. Returns undefined if this member is not the leader, or if the renewal fails. */
  renewLeaseFor(id: bigint): Promise<number | undefined> {
    if (!this.#parts.isLeader()) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const settle: RenewalSettle = (ttl, error) => resolve(error === undefined ? ttl : undefined);
      this.#renew({ kind: "renewal", id, call: NO_DEADLINE, sinceMs: this.#parts.clock.monotonicMs(), settle });
    });
  }

  /**
   * Serves a peer's batch once a quorum has confirmed this leader. Returns undefined if this member is not the leader.
   * A lease that cannot be served at once gets no granted TTL, so that it does not delay the others. The peer then asks
   * for that lease singly.
   */
  async serveBatch(kind: LeaseRequest["kind"], ids: readonly bigint[]): Promise<LeaseTime[] | undefined> {
    const { clock, keyspace: { lessor }, statistics, isLeader } = this.#parts;
    if (kind === "query" && (!isLeader() || await new Promise(this.whenQueryable) !== undefined)) return undefined;
    if (!isLeader()) return undefined;
    const nowMs = clock.monotonicMs();
    const times = ids.map((id): LeaseTime => {
      if (kind === "query") {
        const { ttl, grantedTtl } = lessor.timeToLive(id, nowMs) ?? {};
        return ttl === undefined ? { ttl: 0 } : { ttl, grantedTtl };
      }
      const result = lessor.renew(id, nowMs);
      return result.kind === "renewed" ? { ttl: result.ttl, grantedTtl: result.ttl } : { ttl: 0 };
    });
    if (kind === "query") return times;
    if (!await new Promise(this.#whenConfirmed)) return undefined;
    statistics.leasesRenewedCount += times.filter(({ ttl }) => ttl > 0).length;
    return times;
  }

  /**
   * Calls `settle` once all committed entries are applied and, if this member leads, a quorum has confirmed its
   * leadership. If either fails, `settle` gets the reason.
   */
  readonly whenQueryable = (settle: (obstacle: "not_leader" | "timeout" | undefined) => void): void => {
    const { keyspace, whenCaughtUp } = this.#parts;
    const catchUp = (): void => whenCaughtUp((isCaughtUp) => settle(isCaughtUp ? undefined : "timeout"));
    if (!keyspace.lessor.isPrimary) catchUp();
    else this.#whenConfirmed((isConfirmed) => isConfirmed ? catchUp() : settle("not_leader"));
  };

  /** Settles with whether a quorum has confirmed this leader recently, or does so now. */
  readonly #whenConfirmed = (settle: (isConfirmed: boolean) => void): void =>
    this.#parts.isConfirmed() ? settle(true) : this.#parts.confirmLeadership(settle);

  /** The seconds that a lease has left, by the leader's clock: negative where there is no such lease. */
  remainingTtl(id: bigint, settle: RenewalSettle, call: Patience = NO_DEADLINE): void {
    this.#findTtl({ kind: "query", id, call, sinceMs: this.#parts.clock.monotonicMs(), settle });
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Retries the waiting renewals of a lease that was granted, revoked or checkpointed. */
  retryRenewals(id: bigint): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) return;
    this.#waiting.delete(id);
    for (const renewal of waiting) this.#renew(renewal);
  }

  /**
   * Retries waiting renewals periodically, since a lease may have appeared or the leader may have changed. Renewals
   * that still wait move to the end of the map, so the next round begins with the others.
   */
  #retrySome(): void {
    const ids = this.#waiting.keys().take(LEASES_RETRIED_MAX).toArray();
    for (const id of ids) this.retryRenewals(id);
  }

  #wait(renewal: Renewal): void {
    const waiting = this.#waiting.get(renewal.id);
    if (waiting === undefined) this.#waiting.set(renewal.id, [renewal]);
    else waiting.push(renewal);
  }

  #renew(renewal: Renewal): void {
    const { clock, keyspace, isCaughtUp } = this.#parts;
    if (this.#parts.tasks.isStopped) return renewal.settle(0, "stopped");
    const result = keyspace.lessor.renew(renewal.id, clock.monotonicMs());
    if (result.kind === "renewed") this.#acknowledge(renewal, result.ttl);
    else if (result.kind === "not_primary") this.#forwarder.add(renewal);
    else if (result.kind === "checkpointed") this.#forgetCheckpoint(renewal);
    else if (result.kind === "not_found" && renewal.isCurrent !== true) this.#readAndRenew(renewal);
    // Report a missing lease only when caught up: the forwarding member may know one that is not applied here yet.
    else if (result.kind === "not_found" && isCaughtUp()) renewal.settle(0, undefined);
    else this.#wait({ ...renewal, isCurrent: true });
  }

  /**
   * Acknowledges a renewal once a quorum has confirmed that this member leads, and otherwise forwards it. The lease has
   * already been renewed locally, so it cannot expire while the quorum is being asked.
   */
  #acknowledge(renewal: Renewal, ttl: number): void {
    this.#whenConfirmed((isLeading) => {
      if (!isLeading) return this.#forward(renewal);
      this.#parts.statistics.leasesRenewedCount++;
      renewal.settle(ttl, undefined);
    });
  }

  /** Retries after a linearizable read, since a newer leader, still unknown here, may have granted the lease. */
  #readAndRenew(renewal: Renewal): void {
    this.#parts.linearizableRead((error) => {
      if (error === undefined) this.#renew({ ...renewal, isCurrent: true });
      else this.#forward(renewal);
    });
  }

  /** Passes the request to the forwarder, which returns it after a pause if this member is still the leader. */
  #forward(request: LeaseRequest): void {
    if (this.#parts.tasks.isStopped) request.settle(0, "stopped");
    else this.#forwarder.add(request);
  }

  /** Resets the checkpointed TTL before renewing. Otherwise the next leader would expire the lease by the old value. */
  #forgetCheckpoint(renewal: Renewal): void {
    this.#wait(renewal);
    if (this.#forgetting.has(renewal.id)) return;
    this.#forgetting.add(renewal.id);
    this.#proposeCheckpoints([{ id: renewal.id, remainingTtl: 0 }]);
  }

  #findTtl(query: LeaseRequest): void {
    const { clock, tasks, keyspace: { lessor } } = this.#parts;
    if (tasks.isStopped || !lessor.isPrimary) return this.#forward(query);
    this.whenQueryable((obstacle) => {
      if (obstacle !== undefined || !lessor.isPrimary) return this.#forward(query);
      const status = lessor.timeToLive(query.id, clock.monotonicMs());
      query.settle(status?.ttl ?? -1, undefined, status?.grantedTtl);
    });
  }

  #tick(): void {
    if (this.#mayRevoke) {
      this.#revokeExpired();
      this.#checkpoint();
    }
    this.#forgetting.clear();
    this.#retrySome();
  }

  get #mayRevoke(): boolean {
    return this.#parts.isLeader() && !this.#parts.isHandingOver();
  }

  /** Proposes one batch of revocations. If more are due, the next follows as soon as this one is applied. */
  #revokeExpired(): void {
    const { clock, keyspace, proposeAsLeader, statistics } = this.#parts;
    const expired = keyspace.lessor.expired(clock.monotonicMs());
    for (const ID of expired) {
      // If a revocation gets lost, the lessor reports the lease again.
      const body = toBinary(LeaseRevokeRequestSchema, create(LeaseRevokeRequestSchema, { ID }));
      proposeAsLeader(RaftOperation.LEASE_REVOKE, body);
      statistics.leasesExpiredCount++;
    }
    this.#batchTimer?.cancel();
    if (expired.length === LEASE_EXPIRED_MAX) this.#continueAfter(expired.at(-1)!);
  }

  #continueAfter(id: bigint): void {
    const { tasks, keyspace } = this.#parts;
    this.#batchTimer = tasks.after(BATCH_POLL_MS, () => {
      if (!this.#mayRevoke) return;
      if (keyspace.lessor.has(id)) this.#continueAfter(id);
      else this.#revokeExpired();
    });
  }

  /** Checkpoints the remaining TTLs of long leases, so that a new leader does not restart them. */
  #checkpoint(): void {
    const { clock, keyspace } = this.#parts;
    const due = keyspace.lessor.dueCheckpoints(clock.monotonicMs(), LEASE_CHECKPOINTS_MAX);
    if (due.length > 0) this.#proposeCheckpoints(due);
  }

  #proposeCheckpoints(due: readonly LeaseCheckpoint[]): void {
    const checkpoints = due.map(({ id, remainingTtl }) => ({ ID: id, remainingTTL: BigInt(remainingTtl) }));
    const request = create(LeaseCheckpointRequestSchema, { checkpoints });
    this.#parts.proposeAsLeader(RaftOperation.LEASE_CHECKPOINT, toBinary(LeaseCheckpointRequestSchema, request));
  }
}
