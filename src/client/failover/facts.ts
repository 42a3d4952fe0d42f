/**
 * The constants and per-connection facts on which failover decisions are based. Times are milliseconds on the clock of
 * `Endpoints`, which stands still while the process is busy.
 */

import type { EtcdError } from "../error.ts";
import type { CallListener, Transport } from "../transport.ts";
import type { HedgedCall } from "./hedged_call.ts";

/** The delay between the probes of successive endpoints (as in RFC 8305), and the interval between decisions. */
export const STEP_MS = 150;
/** A response to a call or a probe is overdue after this time. */
export const SUSPICION_MS = 400;
/** An ordinary election is over after this time. Opening new connections sooner would cost every client a handshake. */
export const ELECTION_MS = 2000;
/** The next message of a stream is overdue after this time. A member that can serve sends a heartbeat every 2 s. */
export const IDLE_MS = 2500;
/** A connection is trusted for this long after a response. A measured latency stays valid for twice as long. */
export const RECENT_MS = 5000;
/** Waits scale with the probe latency by this factor, so that overload causes few probes, failovers and handshakes. */
export const MARGIN = 4;

/**
 * What a call needs from a member before it is sent:
 * - "connection": nothing more, because the call is repeatable and can fail over later.
 * - "response": the member must not be silent. Even without a quorum it serves or refuses the call at once.
 * - "quorum": the member must be in contact with a quorum.
 */
export type Need = "connection" | "response" | "quorum";

export interface WaitingCall {
  readonly need: Need;
  /** The call could be sent at once, but is queued behind earlier calls. */
  readonly isFollowing: boolean;
  readonly sinceMs: number;
}

export interface OpenCall {
  readonly listener: CallListener;
  readonly call: HedgedCall;
  readonly path: string;
  /** When the call was opened or last made progress. */
  sinceMs: number;
  hedgedMs: number;
  /** The time that uploading the request may take on a slow link. */
  uploadMs: number;
  hasResponded: boolean;
}

export interface ProbeResult {
  readonly outcome: "serving" | "refusing" | "unreachable";
  readonly error?: EtcdError;
}

export interface Probe extends ProbeResult {
  readonly endedMs: number;
  /** The latency of a successful probe, or 0 if the probe failed. */
  readonly latencyMs: number;
  /** The lower latency of the last two probes. An election delays only one of them, whereas overload delays both. */
  readonly usualMs: number;
}

export interface Suspicion {
  readonly sinceMs: number;
  readonly usualMs: number;
  /** The connection had had no recent response when the suspicion began. */
  readonly wasQuiet: boolean;
  /** The number of trial connections opened during this suspicion, and the time of the last one. */
  trialCount: number;
  trialMs: number;
  /**
   * Set once another connection, `rival`, has served the probe `probe`. `readCount` is the suspected connection's
   * `Link.readCount` at that time.
   */
  challenge?: { readonly rival: Link; readonly probe: Probe; readonly sinceMs: number; readonly readCount: number };
}

/**
 * A connection as `decide` sees it. Each URL has one with the role "endpoint". A "trial" connection may replace it. The
 * old one is then "retired", and closes after its remaining calls.
 */
export interface Link {
  readonly role: "endpoint" | "trial" | "retired" | "closed";
  readonly transport: Pick<Transport, "isConnected" | "isSpread" | "isInPage" | "trustMs" | "canListen">;
  readonly calls: ReadonlySet<OpenCall>;
  readonly suspicion: Suspicion | undefined;
  readonly lastProbe: Probe;
  /** The start time of the probe in flight, or Infinity if there is none. */
  readonly askedMs: number;
  /**
   * The time since which a response is due, or Infinity. A call that hits its deadline does not reset this, or short
   * deadlines would hide a silent member.
   */
  readonly owedMs: number;
  /** When a call or a suspicion last began, or a call ended under suspicion. */
  readonly usedMs: number;
  /** When the last suspicion of this connection ended. */
  readonly checkedMs: number;
  /**
   * The slowest recent call that made progress. A failed member responds at once or never, so a slow response indicates
   * queueing.
   */
  readonly slowest: { readonly endedMs: number; readonly latencyMs: number };
  /** The connection has responded recently, and has not failed or been suspected since. */
  readonly isTrusted: boolean;
  /** A counter that grows while other traffic makes progress. A late probe may then just be queued behind it. */
  readonly readCount: number;
}

export type Suspect = Link & { readonly suspicion: Suspicion };

export interface View<Own extends Link = Link> {
  readonly nowMs: number;
  readonly current: Own;
  /** One connection per URL, in order of preference. */
  readonly endpoints: readonly Own[];
  /** All open connections, including trial and retired ones. */
  readonly links: readonly Own[];
  readonly expectsHeartbeats: boolean;
}
