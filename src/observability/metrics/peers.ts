/** etcd's metrics of peer traffic. As in etcd, an event that has never happened has no sample. */

import { type ClusterMember, idText } from "../../cluster/membership/mod.ts";
import type { PeerMetrics, PeerStatistics } from "../../cluster/peer/mod.ts";
import {
  counter,
  gauge,
  histogram,
  type HistogramSample,
  type Labels,
  type Metric,
  type Sample,
} from "../prometheus/mod.ts";

export interface PeerMetricsParts {
  readonly memberId: bigint;
  readonly members: readonly ClusterMember[];
  readonly statistics: PeerStatistics;
}

type NumberName = {
  [Name in keyof PeerMetrics]: PeerMetrics[Name] extends number ? Name : never;
}[keyof PeerMetrics];
type HistogramName = "snapshotSendSeconds" | "snapshotReceiveSeconds" | "roundTripSeconds";

/** The counters and gauges that are exported for each peer, with etcd's metric names and help texts. */
const NUMBERS: [figure: NumberName, name: string, label: "To" | "From", type: "counter" | "gauge", help: string][] = [
  ["sentBytes", "peer_sent_bytes_total", "To", "counter", "The total number of bytes sent to peers."],
  ["receivedBytes", "peer_received_bytes_total", "From", "counter", "The total number of bytes received from peers."],
  ["sentFailures", "peer_sent_failures_total", "To", "counter", "The total number of send failures from peers."],
  [
    "receivedFailures",
    "peer_received_failures_total",
    "From",
    "counter",
    "The total number of receive failures from peers.",
  ],
  ["snapshotsSent", "snapshot_send_success", "To", "counter", "Total number of successful snapshot sends"],
  ["snapshotsFailed", "snapshot_send_failures", "To", "counter", "Total number of snapshot send failures"],
  ["snapshotsSending", "snapshot_send_inflights_total", "To", "gauge", "Total number of inflight snapshot sends"],
  ["snapshotsReceived", "snapshot_receive_success", "From", "counter", "Total number of successful snapshot receives"],
  [
    "snapshotReceiveFailures",
    "snapshot_receive_failures",
    "From",
    "counter",
    "Total number of snapshot receive failures",
  ],
  [
    "snapshotsReceiving",
    "snapshot_receive_inflights_total",
    "From",
    "gauge",
    "Total number of inflight snapshot receives",
  ],
];

const HISTOGRAMS: [figure: HistogramName, name: string, label: "To" | "From", help: string][] = [
  [
    "snapshotSendSeconds",
    "snapshot_send_total_duration_seconds",
    "To",
    "Total latency distributions of v3 snapshot sends",
  ],
  [
    "snapshotReceiveSeconds",
    "snapshot_receive_total_duration_seconds",
    "From",
    "Total latency distributions of v3 snapshot receives",
  ],
  ["roundTripSeconds", "peer_round_trip_time_seconds", "To", "Round-Trip-Time histogram between peers"],
];

export function peerMetrics({ memberId, members, statistics }: PeerMetricsParts): Metric[] {
  const peers = [...statistics.entries()];
  const pair = (id: bigint): Labels => ({ Local: idText(memberId), Remote: idText(id) });
  // As in etcd, the known peers include this member itself.
  const known: Sample[] = members.map(({ id }) => ({ labels: pair(id), value: 1 }));
  const metrics: Metric[] = [
    gauge("etcd_network_known_peers", "The current number of known peers.", known),
    gauge(
      "etcd_network_active_peers",
      "The current number of active peer connections.",
      peers.map(([id, { isActive }]) => ({ labels: pair(id), value: isActive ? 1 : 0 })),
    ),
    counter(
      "etcd_network_disconnected_peers_total",
      "The total number of disconnected peers.",
      peers.filter(([, { disconnectCount }]) => disconnectCount > 0)
        .map(([id, { disconnectCount }]) => ({ labels: pair(id), value: disconnectCount })),
    ),
  ];
  const samplesOf = (field: NumberName, label: string): Sample[] =>
    peers.filter(([, peer]) => peer[field] > 0)
      .map(([id, peer]) => ({ labels: { [label]: idText(id) }, value: peer[field] }));
  for (const [field, name, label, type, help] of NUMBERS) {
    metrics.push({ name: `etcd_network_${name}`, type, help, value: samplesOf(field, label) });
  }
  metrics.push(
    counter(
      "keelson_snapshot_sent_wire_bytes_total",
      "Bytes of snapshots sent to a peer, after compression, including failed transfers.",
      samplesOf("snapshotWireBytesSent", "To"),
    ),
    counter(
      "keelson_snapshot_received_wire_bytes_total",
      "Bytes of snapshots received from a peer, before decompression, including failed transfers.",
      samplesOf("snapshotWireBytesReceived", "From"),
    ),
  );
  for (const [field, name, label, help] of HISTOGRAMS) {
    const value: HistogramSample[] = peers.filter(([, peer]) => peer[field].count > 0)
      .map(([id, peer]) => ({ labels: { [label]: idText(id) }, histogram: peer[field] }));
    metrics.push(histogram(`etcd_network_${name}`, help, value));
  }
  return metrics;
}
