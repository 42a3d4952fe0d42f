import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { HttpField } from "../../io/net.ts";
import { idText } from "../membership/mod.ts";
import { announcesFencesAndLogouts } from "./fence.ts";
import { fieldValue } from "./http/mod.ts";
import { SERVER_VERSION_FIELD } from "./identity.ts";
import type { PeerMetrics } from "./peer_statistics.ts";
import { announcesRevocations } from "./revocation_field.ts";

/** Whether a peer is reachable and since when, and the version and capabilities that it has announced. */
export class PeerStatus {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #id: bigint;
  readonly #metrics: PeerMetrics;
  #sinceMs: number | undefined;
  #version: string | undefined;
  #streamCount = 0;
  /**
   * Whether the peer supports fenced proposals (see fence.ts) and logouts. The value is kept while the peer is
   * unreachable, because proposals for a leader that has just died need their fence most.
   */
  supportsFencesAndLogouts: boolean | undefined;
  /** Whether the peer refuses revoked certificates. This value is kept too, since it probably returns unchanged. */
  enforcesRevocations: boolean | undefined;

  constructor(clock: Clock, log: Logger, id: bigint, metrics: PeerMetrics) {
    this.#clock = clock;
    this.#log = log;
    this.#id = id;
    this.#metrics = metrics;
  }

  /** The monotonic time since which the peer has been reachable. Undefined while it is unreachable. */
  get activeSinceMs(): number | undefined {
    return this.#sinceMs;
  }

  /** The version that the peer reported. Undefined while it is unreachable, since it may return with another one. */
  get version(): string | undefined {
    return this.#sinceMs === undefined ? undefined : this.#version;
  }

  /** A stream to or from the peer was opened; `fields` are the header fields that the peer has sent for it. */
  streamOpened(fields: readonly HttpField[]): void {
    this.#streamCount++;
    this.#version = fieldValue(fields, SERVER_VERSION_FIELD);
    this.supportsFencesAndLogouts = announcesFencesAndLogouts(fields);
    this.enforcesRevocations = announcesRevocations(fields);
    this.#activate();
  }

  /** Records that a stream to or from the peer was closed, for whatever reason. */
  streamClosed(): void {
    this.#streamCount--;
  }

  /**
   * Records that a stream broke or could not be opened. `action` and `source` are the terms of etcd's log message, such
   * as "dial" and "stream Message".
   */
  streamFailed(action: string, source: string, reason: string): void {
    this.#deactivate(action, source, reason);
  }

  /** Records that the peer has accepted a POST request. */
  postArrived(): void {
    this.#activate();
  }

  /**
   * A post to the peer failed. While streams are open this is ignored, since they show better whether the peer can be
   * reached. A post may fail long after the network has recovered, and no later event would correct the status.
   */
  postFailed(action: string, source: string, reason: string): void {
    if (this.#streamCount === 0) this.#deactivate(action, source, reason);
  }

  /** Marks the peer as inactive when the transport stops using it. */
  end(): void {
    this.#sinceMs = undefined;
    this.#metrics.isActive = false;
  }

  #activate(): void {
    if (this.#sinceMs !== undefined) return;
    this.#log.info("peer became active", { "peer-id": idText(this.#id) });
    this.#sinceMs = this.#clock.monotonicMs();
    this.#metrics.isActive = true;
    this.#metrics.lastFailure = undefined;
  }

  #deactivate(action: string, source: string, reason: string): void {
    const id = idText(this.#id);
    this.#metrics.lastFailure = reason;
    const fields = { "peer-id": id, "error": `failed to ${action} ${id} on ${source} (${reason})` };
    if (this.#sinceMs === undefined) return this.#log.debug("peer deactivated again", fields);
    this.#log.warn("peer became inactive (message send to peer failed)", fields);
    this.#sinceMs = undefined;
    this.#version = undefined;
    this.#metrics.isActive = false;
    this.#metrics.disconnectCount++;
  }
}
