import { NO_MEMBER, type Raft } from "../../cluster/raft/mod.ts";
import { PEER_REQUESTS_MAX } from "../../cluster/peer/mod.ts";
import { type Common, isPatient, type LeaseTime } from "../common/mod.ts";
import { type Flight, type Forwarded, type Group, Lane, type LeaseRequest } from "./lane.ts";

type Kind = LeaseRequest["kind"];

export interface ForwarderParts extends Pick<Common, "tasks" | "memberId" | "timeoutMs"> {
  readonly raft: Pick<Raft, "leader" | "term">;
  readonly electionTimeoutMs: number;
  /** Sends lease renewals and TTL queries to the leader. A call resolves to undefined if there was no response. */
  readonly peerClient: {
    leaseBatch(to: bigint, kind: Kind, ids: readonly bigint[]): Promise<LeaseTime[] | "other_program" | undefined>;
    renewLease(to: bigint, id: bigint): Promise<LeaseTime | undefined>;
    remainingTtl(to: bigint, id: bigint): Promise<LeaseTime | undefined>;
  };
}

/** The interval at which waiting requests are checked, and failed ones retried (etcd's value). */
const RETRY_MS = 50;
/** Leases in one batch. Its body stays below the limit of the peer port. */
const BATCH_LEASES_MAX = 4096;
/**
 * The maximum number of batches in flight, for renewals and for TTL queries each. Another batch is sent only if all
 * those in flight are overdue.
 */
const BATCHES_MAX = 4;
const KINDS: readonly Kind[] = ["renewal", "query"];

/**
 * Carries lease requests to the leader, on a bounded number of connections. TTL queries never delay renewals.
 *
 * Requests travel in batches: all that arrive while one batch is on its way share the next. A batch never waits for one
 * of its leases. What the leader cannot serve at once, such as an expired lease, is sent again singly by etcd's
 * protocol, and so is everything if the leader is etcd. A request never shares the response to a message that was sent
 * before the request arrived.
 *
 * A request is repeated if the leader changes, or gives no response for an election timeout, since its connection may
 * be dead. The first attempt continues, so a slow leader causes no new TLS handshakes.
 */
export class LeaseForwarder {
  readonly #parts: ForwarderParts;
  readonly #serveHere: (request: LeaseRequest) => void;
  readonly #batches: Readonly<Record<Kind, Lane>> = { renewal: new Lane(), query: new Lane() };
  readonly #singles: Readonly<Record<Kind, Lane>> = { renewal: new Lane(), query: new Lane() };
  readonly #lanes: readonly Lane[] = [...Object.values(this.#batches), ...Object.values(this.#singles)];
  /**
   * The term whose leader is being asked. Each new term tries batches again, since the leader may have been upgraded.
   */
  #term = 0;
  #takesBatches = true;
  #isSendDue = false;
  #isTickDue = false;
  /** Set when a request fails. Nothing is sent until the next tick. */
  #isPausing = false;

  /** `serveHere` is called to serve a waiting lease request locally if this member becomes the leader. */
  constructor(parts: ForwarderParts, serveHere: (request: LeaseRequest) => void) {
    this.#parts = parts;
    this.#serveHere = serveHere;
    parts.tasks.onStop(() => {
      for (const request of this.#takeAll()) request.settle(0, "stopped");
    });
  }

  add(request: LeaseRequest): void {
    this.#batches[request.kind].add({ request, isOver: false });
    this.#scheduleTick();
    if (this.#isSendDue) return;
    this.#isSendDue = true;
    this.#parts.tasks.defer(() => {
      this.#isSendDue = false;
      this.#send();
    });
  }

  #scheduleTick(): void {
    if (this.#isTickDue) return;
    this.#isTickDue = true;
    this.#parts.tasks.after(RETRY_MS, () => {
      this.#isTickDue = this.#isPausing = false;
      this.#tick();
    });
  }

  #tick(): void {
    const { raft, memberId, tasks, electionTimeoutMs } = this.#parts;
    const nowMs = tasks.monotonicMs();
    const expired: Forwarded[] = [];
    for (const lane of this.#lanes) {
      for (const flight of lane.flights) if (nowMs - flight.sentMs >= electionTimeoutMs) lane.repeat(flight);
      lane.retain((forwarded) => {
        if (!this.#hasExpired(forwarded.request, nowMs)) return !forwarded.isOver;
        expired.push(forwarded);
        return false;
      });
      if (lane.hasQueued || lane.flights.size > 0) this.#scheduleTick();
    }
    for (const request of finish(expired)) request.settle(0, raft.leader === NO_MEMBER ? "no_leader" : "timeout");
    if (raft.leader !== memberId) return this.#send();
    for (const request of this.#takeAll()) this.#serveHere(request);
  }

  /**
   * Whether a request has timed out. Without a leader, the request timeout applies even if the call has a later
   * deadline, so that the client tries another member.
   */
  #hasExpired({ call, sinceMs }: LeaseRequest, nowMs: number): boolean {
    const { raft, timeoutMs, electionTimeoutMs } = this.#parts;
    if (raft.leader !== NO_MEMBER && isPatient(call)) return false;
    return nowMs - sinceMs >= (call.isClosed ? electionTimeoutMs : timeoutMs);
  }

  #send(): void {
    const { raft: { leader, term }, memberId, tasks } = this.#parts;
    if (leader === NO_MEMBER || leader === memberId || this.#isPausing || tasks.isStopped) return;
    if (term !== this.#term) {
      this.#term = term;
      this.#takesBatches = true;
      for (const lane of this.#lanes) lane.recall();
    }
    for (const kind of KINDS) {
      const batches = this.#batches[kind];
      const singles = this.#singles[kind];
      if (!this.#takesBatches) batches.take(Infinity).flat().forEach((forwarded) => singles.add(forwarded));
      if (batches.hasQueued && mayBeginBatch(batches)) {
        const batch = batches.take(BATCH_LEASES_MAX);
        if (batch.length > 0) this.#track(batches, batch, this.#askForBatch(leader, kind, batch));
      }
      if (!singles.hasQueued) continue;
      for (const group of singles.take(PEER_REQUESTS_MAX - singles.flights.size)) {
        this.#track(singles, [group], this.#askSingly(leader, group));
      }
    }
  }

  /** Tracks a request to the leader until it ends. `hasResponded` resolves once any response has been handled. */
  #track(lane: Lane, awaited: readonly Group[], hasResponded: Promise<boolean>): void {
    const flight: Flight = { sentMs: this.#parts.tasks.monotonicMs(), awaited };
    lane.flights.add(flight);
    void hasResponded.then((hasResponded) => {
      if (!lane.flights.delete(flight)) return;
      if (!hasResponded) this.#isPausing = true;
      lane.repeat(flight);
      this.#send();
    });
  }

  async #askForBatch(leader: bigint, kind: Kind, batch: readonly Group[]): Promise<boolean> {
    const term = this.#term;
    const times = await this.#parts.peerClient.leaseBatch(leader, kind, batch.map(([{ request }]) => request.id));
    if (times === undefined || this.#parts.tasks.isStopped) return false;
    if (times === "other_program") {
      if (term === this.#term) this.#takesBatches = false;
      return true;
    }
    times.forEach(({ ttl, grantedTtl }, i) => {
      for (const request of finish(batch[i])) {
        if (grantedTtl !== 0) request.settle(ttl, undefined, grantedTtl);
        else this.#singles[kind].add({ request, isOver: false });
      }
    });
    return true;
  }

  async #askSingly(leader: bigint, group: Group): Promise<boolean> {
    const { peerClient } = this.#parts;
    const { kind, id } = group[0].request;
    const time = await (kind === "renewal" ? peerClient.renewLease(leader, id) : peerClient.remainingTtl(leader, id));
    if (time === undefined) return false;
    for (const request of finish(group)) request.settle(time.ttl, undefined, time.grantedTtl);
    return true;
  }

  #takeAll(): LeaseRequest[] {
    return this.#lanes.flatMap((lane) => {
      lane.recall();
      return finish(lane.take(Infinity).flat());
    });
  }
}

function mayBeginBatch({ flights }: Lane): boolean {
  return flights.size < BATCHES_MAX && flights.values().every(({ awaited }) => awaited.length === 0);
}

/** Marks a group as finished, and returns the requests that were still waiting, to be settled or passed on. */
function finish(group: Group): LeaseRequest[] {
  const waiting = group.filter(({ isOver }) => !isOver);
  for (const forwarded of waiting) forwarded.isOver = true;
  return waiting.map(({ request }) => request);
}
