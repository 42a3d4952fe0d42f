import type { ProcessFigures } from "../../member/mod.ts";
import { gauge, type Metric } from "../../observability/prometheus/mod.ts";

/** None for a member without an autopilot. */
export function autopilotMetrics(figures: ProcessFigures["autopilot"]): Metric[] {
  if (figures === undefined) return [];
  const lastAction = figures.events.findLast(({ isRefusal }) => !isRefusal);
  return [
    gauge(
      "keelson_autopilot_waiting",
      "1 while the autopilot refuses to act; `keelson status` gives the reason. Only with --cluster-peers.",
      figures.refusal === undefined ? 0 : 1,
    ),
    gauge(
      "keelson_autopilot_action_timestamp_seconds",
      "When this member's autopilot last acted; 0 if `keelson status` lists no action. Only with --cluster-peers.",
      (lastAction?.timeMs ?? 0) / 1000,
    ),
  ];
}
