/** The metrics of RPCs and HTTP endpoints, under the names that etcd and its libraries give them. */

import type { ApiMetrics } from "../../api/mod.ts";
import { goName } from "../../base/text/go_syntax.ts";
import type { OperationsMetrics } from "../../http/mod.ts";
import { Code, type Method } from "../../transport/rpc/call/mod.ts";
import {
  counter,
  gauge,
  histogram,
  type HistogramSample,
  type Labels,
  type Metric,
  type Sample,
} from "../prometheus/mod.ts";

/** Status codes as grpc-go names them: "DeadlineExceeded". */
const CODE_NAMES: readonly string[] = Object.keys(Code).map((name) => name === "OK" ? name : goName(name));

const KINDS: Readonly<Record<Method["kind"], string>> = {
  unary: "unary",
  server_streaming: "server_stream",
  client_streaming: "client_stream",
  bidi_streaming: "bidi_stream",
};

/** Every method has samples from the start, so that `rate()` sees its first call. */
export function callMetrics(methods: readonly Method[]): Metric[] {
  const started: Sample[] = [];
  const handled: Sample[] = [];
  const received: Sample[] = [];
  const sent: Sample[] = [];
  const seconds: HistogramSample[] = [];
  let receivedSize = 0;
  let sentSize = 0;
  for (const { path, kind, metrics } of methods) {
    if (metrics === undefined) continue;
    const [, grpc_service, grpc_method] = path.split("/");
    const labels: Labels = { grpc_method, grpc_service, grpc_type: KINDS[kind] };
    started.push({ labels, value: metrics.startedCount });
    received.push({ labels, value: metrics.receivedCount });
    sent.push({ labels, value: metrics.sentCount });
    for (let code = 0; code < CODE_NAMES.length; code++) {
      handled.push({ labels: { grpc_code: CODE_NAMES[code], ...labels }, value: metrics.endedCounts[code] });
    }
    if (metrics.seconds !== undefined) seconds.push({ labels, histogram: metrics.seconds });
    receivedSize += metrics.receivedSize;
    sentSize += metrics.sentSize;
  }
  return [
    counter("grpc_server_started_total", "Total number of RPCs started on the server.", started),
    counter(
      "grpc_server_handled_total",
      "Total number of RPCs completed on the server, regardless of success or failure.",
      handled,
    ),
    counter(
      "grpc_server_msg_received_total",
      "Total number of RPC stream messages received on the server.",
      received,
    ),
    counter("grpc_server_msg_sent_total", "Total number of gRPC stream messages sent by the server.", sent),
    histogram(
      "grpc_server_handling_seconds",
      "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.",
      seconds,
    ),
    counter(
      "etcd_network_client_grpc_received_bytes_total",
      "The total number of bytes received from grpc clients.",
      receivedSize,
    ),
    counter(
      "etcd_network_client_grpc_sent_bytes_total",
      "The total number of bytes sent to grpc clients.",
      sentSize,
    ),
  ];
}

export function apiMetrics(metrics: ApiMetrics): Metric[] {
  const calls = [["stream", metrics.streamCalls], ["unary", metrics.unaryCalls]] as const;
  return [
    counter(
      "etcd_server_client_requests_total",
      "The total number of client requests per client version.",
      calls.flatMap(([type, counts]) =>
        [...counts.entries()].map(({ version, count }) => ({
          labels: { client_api_version: version, type },
          value: count,
        }))
      ),
    ),
    counter(
      "etcd_network_server_stream_failures_total",
      "The total number of stream failures from the local server.",
      metrics.brokenStreams.map(({ api, direction, count }) => ({
        labels: { API: api, Type: direction },
        value: count,
      })),
    ),
    histogram(
      "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds",
      "The total duration in seconds of running through the send loop watch stream response all events.",
      metrics.watchSendSeconds,
    ),
    histogram(
      "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds",
      "The average duration in seconds of running through the send loop watch stream response, per event.",
      metrics.watchSendSecondsPerEvent,
    ),
    histogram(
      "etcd_debugging_server_watch_send_loop_control_stream_duration_seconds",
      "The total duration in seconds of running through the send loop control stream response.",
      metrics.watchControlSeconds,
    ),
    histogram(
      "etcd_debugging_server_watch_send_loop_progress_duration_seconds",
      "The total duration in seconds of running through the progress loop control stream response.",
      metrics.watchProgressSeconds,
    ),
  ];
}

export function operationsMetrics(metrics: OperationsMetrics): Metric[] {
  const { checks, scrapes } = metrics;
  return [
    counter("etcd_server_health_success", "The total number of successful health checks", metrics.healthyCount),
    counter("etcd_server_health_failures", "The total number of failed health checks", metrics.unhealthyCount),
    gauge(
      "etcd_server_healthcheck",
      "The result of each kind of healthcheck.",
      checks.map(({ type, name, isHealthy }) => ({ labels: { name, type }, value: isHealthy ? 1 : 0 })),
    ),
    counter(
      "etcd_server_healthchecks_total",
      "The total number of each kind of healthcheck.",
      checks.flatMap(({ type, name, successCount, errorCount }) =>
        [{ status: "success", value: successCount }, { status: "error", value: errorCount }]
          .filter(({ value }) => value > 0)
          .map(({ status, value }) => ({ labels: { name, status, type }, value }))
      ),
    ),
    gauge(
      "promhttp_metric_handler_requests_in_flight",
      "Current number of scrapes being served.",
      metrics.scrapesInFlight,
    ),
    counter(
      "promhttp_metric_handler_requests_total",
      "Total number of scrapes by HTTP status code.",
      Object.entries(scrapes).map(([code, value]) => ({ labels: { code }, value })),
    ),
  ];
}
