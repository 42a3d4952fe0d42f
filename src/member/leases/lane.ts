import type { MemberError, Patience } from "../common/mod.ts";

/** A lease renewal (keep-alive), or a query of the remaining TTL. Only the leader can serve it. */
export interface LeaseRequest {
  readonly kind: "renewal" | "query";
  readonly id: bigint;
  readonly call: Patience;
  readonly sinceMs: number;
  /** Receives the TTL in seconds, or an error. A query also receives the granted TTL. */
  readonly settle: (ttl: number, error: MemberError | undefined, grantedTtl?: number) => void;
}

/** A lease request that this follower forwards to the leader. */
export interface Forwarded {
  readonly request: LeaseRequest;
  /** Whether the request has its result. It may still be queued, or in flight a second time. */
  isOver: boolean;
}

/** Requests for one lease that share a response. All of them arrived before the leader was asked. */
export type Group = readonly Forwarded[];

/** One request to the leader that awaits its response. */
export interface Flight {
  readonly sentMs: number;
  /** The requests that wait for this response. The list is emptied when they are queued again. */
  awaited: readonly Group[];
}

/**
 * The queued and in-flight requests of one kind. Unsent requests for the same lease are sent as one: Go's client
 * repeats a renewal every 500 ms until it has a response, so a backlog would otherwise feed itself.
 */
export class Lane {
  readonly flights = new Set<Flight>();
  readonly #queued = new Map<bigint, Forwarded[]>();

  get hasQueued(): boolean {
    return this.#queued.size > 0;
  }

  add(forwarded: Forwarded): void {
    if (forwarded.isOver) return;
    const { id } = forwarded.request;
    const group = this.#queued.get(id);
    if (group === undefined) this.#queued.set(id, [forwarded]);
    else group.push(forwarded);
  }

  /**
   * Queues the lease requests that wait for `flight`, so that they are sent to the leader again. A second call does
   * nothing. The first response to either attempt is used.
   */
  repeat(flight: Flight): void {
    for (const group of flight.awaited) for (const forwarded of group) this.add(forwarded);
    flight.awaited = [];
  }

  /** Queues the requests of all flights again, and forgets the flights, so that their failures are ignored. */
  recall(): void {
    for (const flight of this.flights) this.repeat(flight);
    this.flights.clear();
  }

  /** Dequeues the requests for up to `count` leases, grouped by lease. Drops groups whose requests have all ended. */
  take(count: number): Group[] {
    const groups: Group[] = [];
    for (const [id, group] of this.#queued) {
      if (groups.length >= count) break;
      this.#queued.delete(id);
      if (group.some(({ isOver }) => !isOver)) groups.push(group);
    }
    return groups;
  }

  retain(isKept: (forwarded: Forwarded) => boolean): void {
    for (const [id, group] of this.#queued) {
      const kept = group.filter(isKept);
      if (kept.length === 0) this.#queued.delete(id);
      else this.#queued.set(id, kept);
    }
  }
}
