/** Counters of the traffic with each peer, for the metrics page. */

import { exponentialBounds, Histogram } from "../../base/histogram.ts";

/**
 * The maximum number of peers with metrics of their own. All further peers share one set of counters, which is not
 * exported.
 */
const PEER_METRICS_MAX = 1024;

/** Counters of one peer since this process started. */
export class PeerMetrics {
  /** Bytes of Raft messages and of completely transferred snapshots. */
  sentBytes = 0;
  receivedBytes = 0;
  /** Messages and snapshots that were dropped or lost on their way, as far as this member knows. */
  sentFailures = 0;
  /** The number of messages on this peer's streams that were malformed, or named the wrong sender or recipient. */
  receivedFailures = 0;
  isActive = false;
  /** Why the peer could not be reached the last time; undefined while it is active or has not been tried. */
  lastFailure: string | undefined = undefined;
  disconnectCount = 0;
  /** Bytes of snapshots on the wire, after compression, as they are transferred; also of transfers that fail. */
  snapshotWireBytesSent = 0;
  snapshotWireBytesReceived = 0;
  snapshotsSent = 0;
  snapshotsFailed = 0;
  snapshotsSending = 0;
  snapshotsReceived = 0;
  snapshotReceiveFailures = 0;
  snapshotsReceiving = 0;
  /** How long each successful snapshot transfer to this peer took. */
  readonly snapshotSendSeconds = new Histogram(SNAPSHOT_SECONDS);
  readonly snapshotReceiveSeconds = new Histogram(SNAPSHOT_SECONDS);
  /** The smoothed round trip, observed at each successful probe. */
  readonly roundTripSeconds = new Histogram(ROUND_TRIP_SECONDS);
}

/** The histograms use the same bucket bounds as etcd's. */
const SNAPSHOT_SECONDS = exponentialBounds(0.1, 2, 10);
const ROUND_TRIP_SECONDS = exponentialBounds(0.0001, 2, 16);

export class PeerStatistics {
  readonly #metrics = new Map<bigint, PeerMetrics>();
  /** The counters that all further peers share once PEER_METRICS_MAX peers have their own. */
  readonly #others = new PeerMetrics();

  /** Returns the counters of a peer, and creates them if they are new. */
  of(id: bigint): PeerMetrics {
    let metrics = this.#metrics.get(id);
    if (metrics !== undefined) return metrics;
    if (this.#metrics.size >= PEER_METRICS_MAX) return this.#others;
    this.#metrics.set(id, metrics = new PeerMetrics());
    return metrics;
  }

  /** All peers in the order in which they became known. Removed peers stay, because a counter must not go backwards. */
  entries(): IterableIterator<[id: bigint, metrics: PeerMetrics]> {
    return this.#metrics.entries();
  }
}
