import { threadCpuSeconds } from "../../io/system/mod.ts";
import type { CoreRelay } from "../../transport/rpc/relay/mod.ts";
import { counter, gauge, type Metric } from "../../observability/prometheus/mod.ts";
import type { FrontMetrics } from "./messages.ts";

/** `relay` is undefined until the thread serves, and `statistics` until the first of its reports, one per second. */
interface MeasuredFront {
  readonly connectionCount: number;
  readonly relay: CoreRelay | undefined;
  readonly statistics: FrontMetrics | undefined;
}

export function frontMetrics(fronts: readonly MeasuredFront[]): Metric[] {
  const each = (read: (front: MeasuredFront) => number | undefined, labels = {}) =>
    fronts.map((front, number) => ({ labels: { front: String(number), ...labels }, value: read(front) ?? 0 }));
  return [
    gauge(
      "keelson_front_connections",
      "Connections that a front thread serves.",
      each(({ connectionCount }) => connectionCount),
    ),
    counter(
      "keelson_front_calls_total",
      "Calls that a front thread has passed on to the core thread.",
      each(({ relay }) => relay?.callCount),
    ),
    counter(
      "keelson_front_cpu_seconds_total",
      "CPU time of a front thread.",
      each(({ statistics }) => statistics && threadCpuSeconds(statistics.threadId)),
    ),
    counter(
      "keelson_front_held_back_total",
      "How often a front thread stopped reading from a client whose requests waited for the core thread.",
      each(({ statistics }) => statistics?.holdCount),
    ),
    counter(
      "keelson_front_ring_full_total",
      "How often the ring of a front thread's requests or responses was full.",
      [
        ...each(({ statistics }) => statistics?.ringFullCount, { ring: "requests" }),
        ...each(({ relay }) => relay?.link.fullCount, { ring: "answers" }),
      ],
    ),
    counter(
      "keelson_front_dropped_log_lines_total",
      "Lines of the server log that a front thread dropped, because too many waited for the core thread.",
      each(({ statistics }) => statistics?.droppedReportCount),
    ),
  ];
}
