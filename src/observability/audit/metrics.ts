import { counter, gauge, type Metric } from "../prometheus/mod.ts";
import type { AuditTrail } from "./trail.ts";

/** Returns no metrics if there is no audit log. */
export function auditMetrics(trail: AuditTrail | undefined): Metric[] {
  if (trail === undefined) return [];
  const { writtenCount, lostCount, isFailing } = trail;
  return [
    counter("keelson_audit_lines_total", "Lines written to the audit log.", writtenCount),
    counter(
      "keelson_audit_lost_lines_total",
      "Audit log lines dropped because they could not be written in time.",
      lostCount,
    ),
    gauge(
      "keelson_audit_failing",
      "Whether the audit log cannot be written. 1 if so, 0 otherwise.",
      isFailing ? 1 : 0,
    ),
  ];
}
