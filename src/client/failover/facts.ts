/** What failover decides by. Times are milliseconds on the clock of `Endpoints`, which stands still while the process is busy. */

import type { EtcdError } from "../error.ts";
import type { CallListener, Transport } from "../transport.ts";
import type { HedgedCall } from "./hedged_call.ts";

/** The head start that each endpoint has on the next one (as in RFC 8305), and the interval of decisions. */
export const STEP_MS = 150;
/** A response, also that to a probe, is overdue after this time. */
export const SUSPICION_MS = 400;
/** An ordinary election is over after this time. Acting sooner would cost every client a handshake. */
export const ELECTION_MS = 2000;
/** The next message of a stream is overdue after this time. A member that can serve sends a heartbeat every 2 s. */
export const IDLE_MS = 2500;
/** A connection is trusted for this time after a response. Measured latencies count for twice as long. */
export const RECENT_MS = 5000;
/** Waits last this many times the latency of a probe, so that overload causes few probes, moves and handshakes. */
export const MARGIN = 4;

/**
 * What a call needs before it is sent. A repeatable one can move later, so any "connection" will do. The others need a
 * member with a "quorum", or only a "response" if a member without one would serve or refuse them at once. A silent one does neither.
 */
export type Need = "connection" | "response" | "quorum";

export interface WaitingCall {
  readonly need: Need;
  /** It could be sent, but earlier calls wait. */
  readonly isFollowing: boolean;
  readonly sinceMs: number;
}

export interface OpenCall {
  readonly listener: CallListener;
  readonly call: HedgedCall;
  readonly path: string;
  /** When it was opened, or got its last byte. */
  sinceMs: number;
  hedgedMs: number;
  /** The time that its request may take on a slow link. */
  uploadMs: number;
  hasResponded: boolean;
}

export interface ProbeResult {
  readonly outcome: "serving" | "refusing" | "unreachable";
  readonly error?: EtcdError;
}

export interface Probe extends ProbeResult {
  readonly endedMs: number;
  /** 0 unless it has served. */
  readonly latencyMs: number;
  /** The lower latency of this probe and the one before. An election delays one probe, and overload all. */
  readonly usualMs: number;
}

export interface Suspicion {
  readonly sinceMs: number;
  readonly usualMs: number;
  /** The connection was not trusted even before. */
  readonly wasQuiet: boolean;
  /** The new connections that it has tried, and when it opened the last. */
  trialCount: number;
  trialMs: number;
  /** The `probe` that `rival` has served, and the suspect's `readCount` at that time. */
  challenge?: { readonly rival: Link; readonly probe: Probe; readonly sinceMs: number; readonly readCount: number };
}

/** A connection. One on "trial" may replace that of its endpoint, which is then "retired", and completes its calls. */
export interface Link {
  readonly role: "endpoint" | "trial" | "retired" | "closed";
  readonly transport: Pick<Transport, "isConnected" | "isSpread" | "isInPage" | "trustMs" | "canListen">;
  readonly calls: ReadonlySet<OpenCall>;
  readonly suspicion: Suspicion | undefined;
  readonly lastProbe: Probe;
  /** When the probe began that is under way, or Infinity. */
  readonly askedMs: number;
  /** Since when a response is due, or Infinity. It stays due after a deadline, or short ones would hide a silent member. */
  readonly owedMs: number;
  readonly usedMs: number;
  /** When its last suspicion ended. */
  readonly checkedMs: number;
  /** The slowest recent call that made progress. A failed member responds at once or never, so this shows a queue. */
  readonly slowest: { readonly endedMs: number; readonly latencyMs: number };
  /** It has responded lately, and has not failed or been suspected since. */
  readonly isTrusted: boolean;
  /** Grows while a probe may only be waiting behind other requests and responses. */
  readonly readCount: number;
}

export type Suspect = Link & { readonly suspicion: Suspicion };

export interface View<Own extends Link = Link> {
  readonly nowMs: number;
  readonly current: Own;
  /** One for each URL, the most promising first. */
  readonly endpoints: readonly Own[];
  /** All that are not closed. */
  readonly links: readonly Own[];
  readonly expectsHeartbeats: boolean;
}
