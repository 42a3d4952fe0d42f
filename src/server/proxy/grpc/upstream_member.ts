/**
 * One member behind the proxy, and its health. Probes decide, since calls reveal too little: a client with a short
 * deadline cancels before anything fails, and a watch on a partitioned member is only quiet.
 *
 * A sole endpoint has no other to be compared with, and may be a load balancer. For that case the client library's
 * failover is used, which compares the current connection with new ones. That failover does not suit several endpoints,
 * since it sends all calls to one.
 */

import {
  type CallListener,
  Endpoints,
  EtcdError,
  probe,
  type Transport,
  type TransportCall,
} from "../../../client/mod.ts";
import { Lease, Maintenance } from "../../../client/messages/mod.ts";
import type { Logger } from "../../../io/log.ts";
import { PROXY_METADATA } from "../../../transport/rpc/call/mod.ts";

/** Milliseconds between two rounds of probes. */
export const PROBE_ROUND_MS = 500;
/**
 * How long a call that can be retried at another member waits for a failing one. It is short, because a lease renewal
 * must be retried before its lease expires.
 */
export const CALL_PATIENCE_MS = 1000;
/**
 * The number of probe rounds that a member may miss without counting as failing. After an election, a healthy member
 * can miss one round by responding just after another member.
 */
const MISSED_ROUNDS_MAX = 1;

/** These versions of etcd respond to a progress request at once, even while a watcher of the stream is unsynced. */
const EARLY_PROGRESS_VERSIONS = /^3\.(?:[0-4]\.|5\.[0-7]\b)/;

/**
 * A member's health. Calls go to the members with the lowest value. So even if the cluster has no quorum, serializable
 * reads reach the members that still respond.
 */
export const Health = {
  SERVING: 0,
  /** The member has not passed the last probe, or has failed a call since. That may be true of the whole cluster. */
  UNCERTAIN: 1,
  /** The member has failed probes that other members passed. */
  FAILING: 2,
  UNREACHABLE: 3,
} as const;
export type Health = typeof Health[keyof typeof Health];

export class UpstreamMember {
  readonly #first: Transport;
  /** The client library's failover. It is set only if this is the proxy's sole endpoint. */
  readonly #failover: Endpoints | undefined;
  readonly #log: Logger;
  readonly #onInterrupted: () => void;
  /** The open calls that have a `patienceMs`. Their owners can retry them at another member, or give up. */
  readonly #movable = new Map<CallListener, { readonly path: string; readonly call: TransportCall }>();
  #isProbing = false;
  #isServing = false;
  #isReachable = true;
  /** The number of rounds since this member's last successful probe in which another member's probe succeeded. */
  #missedCount = 0;
  #isLoggedAsFailing = false;
  #readCount: number | undefined;
  /**
   * Whether the member's progress responses can be trusted. It is reset after an interruption, during which the member
   * may have been replaced.
   */
  #progress: "unknown" | "asked" | "early" | "reliable" = "unknown";
  /** A probe has succeeded in this round. */
  hasServed = false;

  constructor(transport: Transport, isSole: boolean, log: Logger, onInterrupted: () => void) {
    this.#first = transport;
    this.#failover = isSole && transport.another ? new Endpoints([transport]) : undefined;
    this.#log = log;
    this.#onInterrupted = onInterrupted;
  }

  get transport(): Transport {
    return this.#failover?.transports[0] ?? this.#first;
  }

  get health(): Health {
    if (!this.#isReachable) return Health.UNREACHABLE;
    if (this.#missedCount > MISSED_ROUNDS_MAX) return Health.FAILING;
    return this.#isServing ? Health.SERVING : Health.UNCERTAIN;
  }

  get hasMovableCalls(): boolean {
    return this.#movable.size > 0;
  }

  /**
   * Opens a call for a client. It works like `Transport.open`, except that a call without a `patienceMs` waits for as
   * long as its connection lasts.
   */
  open(...[path, headers, listener]: Parameters<Transport["open"]>): TransportCall {
    return this.openAsProxy(path, [...headers, [PROXY_METADATA, "true"]], listener);
  }

  /** Opens one of the proxy's own calls, such as its registration. These may act as the user of its certificate. */
  openAsProxy(...[path, headers, listener]: Parameters<Transport["open"]>): TransportCall {
    let isOver = false;
    const call = (this.#failover?.transport ?? this.#first).open(path, headers, {
      get patienceMs(): number {
        return listener.patienceMs ?? Infinity;
      },
      admit: (size) => listener.admit?.(size),
      onMessage: (message) => listener.onMessage(message),
      onEnd: (error) => {
        isOver = true;
        this.#end(listener, error);
      },
    });
    if (isOver || listener.patienceMs === undefined) return call;
    this.#movable.set(listener, { path, call });
    const cancel = (): void => {
      this.#movable.delete(listener);
      call.cancel();
    };
    return { ...call, cancel };
  }

  #end(listener: CallListener, error: EtcdError | undefined): void {
    this.#movable.delete(listener);
    if (error?.status === "UNAVAILABLE") {
      this.#isServing = false;
      this.#progress = "unknown";
      this.#onInterrupted();
    }
    listener.onEnd(error);
  }

  /**
   * Whether the member's progress response proves that all earlier events were sent. False until `askVersion` has found
   * out.
   */
  get hasReliableProgress(): boolean {
    return this.#progress === "reliable";
  }

  askVersion(): void {
    if (this.#progress !== "unknown") return;
    this.#progress = "asked";
    let version = "";
    const call = this.open(Maintenance.status.path, [], {
      patienceMs: CALL_PATIENCE_MS,
      onMessage: (message) => void ({ version } = Maintenance.status.response.decode(message)),
      onEnd: (error) => {
        // The affected versions serve Status without authentication, so a member that requires a user is newer.
        if (error?.status === "UNAVAILABLE" || error?.isUnsent) this.#progress = "unknown";
        else this.#progress = EARLY_PROGRESS_VERSIONS.test(version) ? "early" : "reliable";
      },
    });
    call.send(new Uint8Array(0));
    call.end();
  }

  /**
   * Probes a sole endpoint that has been quiet for seconds. Otherwise an idle proxy would notice a failure only when a
   * write fails.
   */
  checkIfQuiet(): void {
    this.#failover?.suspectIfQuiet();
  }

  close(): void {
    (this.#failover ?? this.#first).close();
  }

  /** Sends a probe, unless the last one still awaits its response. */
  async beginRound(): Promise<void> {
    this.hasServed = false;
    this.#readCount = this.transport.readCount;
    if (this.#isProbing) return;
    this.#isProbing = true;
    const missedCount = this.#missedCount;
    const isServing = await probe(this.transport).catch(() => undefined);
    this.#isProbing = false;
    this.#isReachable = isServing !== undefined;
    // A late response does not count, or a member that is always seconds behind would keep becoming healthy again.
    this.hasServed = this.#isServing = isServing === true && this.#missedCount - missedCount <= MISSED_ROUNDS_MAX;
    if (this.hasServed) this.#missedCount = 0;
    this.#logChange();
  }

  #logChange(): void {
    if (this.#isLoggedAsFailing ? this.health !== Health.SERVING : this.health < Health.FAILING) return;
    this.#isLoggedAsFailing = !this.#isLoggedAsFailing;
    const fields = { endpoint: this.transport.endpoint };
    if (this.#isLoggedAsFailing) {
      this.#log.warn("the member fails its health checks, and is avoided until it passes one", fields);
    } else this.#log.info("the member serves again", fields);
  }

  /**
   * Ends a round in which `servedCount` members passed their probes. Returns true if this member has begun to fail. A
   * missed probe counts only if another member passed: otherwise the cause may be an election, or a pause of the proxy.
   */
  endRound(servedCount: number): boolean {
    if (this.hasServed) return false;
    this.#isServing = false;
    // A member that is still sending data has not missed the round. On a slow link, the response to a probe waits
    // behind a large response.
    const isSending = this.#isProbing && (this.transport.readCount ?? 0) > (this.#readCount ?? 0);
    if (servedCount === 0 || isSending) return false;
    this.#missedCount++;
    this.#logChange();
    for (const [listener, { call }] of this.#movable) {
      if (this.#missedCount * PROBE_ROUND_MS < listener.patienceMs!) continue;
      call.cancel();
      this.#end(listener, new EtcdError("UNAVAILABLE", "the member fails its health checks"));
    }
    return this.#missedCount === MISSED_ROUNDS_MAX + 1;
  }

  /**
   * Retries the lease renewals in flight, because another member has failed that may have been the leader. An etcd
   * follower waits 7 s for the leader to which it has forwarded a renewal, also after the election. Retrying every
   * renewal after a timeout instead would add to the load of an overloaded proxy.
   */
  repeatRenewals(): void {
    for (const [listener, { path, call }] of this.#movable) {
      if (path !== Lease.keepAlive.path) continue;
      call.cancel();
      this.#movable.delete(listener);
      listener.onEnd(new EtcdError("UNAVAILABLE", "the leader may have changed"));
    }
  }
}
