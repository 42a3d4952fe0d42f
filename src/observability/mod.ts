/**
 * What a member reports about itself: metrics, the audit log, traces and certificate expiry. The server log (log/) and
 * the Prometheus text format (prometheus/) have entry points of their own, since tools load them without a member.
 *
 * It knows nothing of flags.
 *
 * Read: metrics/, audit/, tracing, certificate_watch, log_metrics, process_statistics.
 */

export { auditHandshake, auditMetrics, type AuditSettings, type AuditTrail, openAuditTrail } from "./audit/mod.ts";
export { CertificateWatch } from "./certificate_watch.ts";
export { logMetrics } from "./log_metrics.ts";
export { allMetrics, conditionMetrics, MetricsPage, namespaceMetrics, ProcessMetrics } from "./metrics/mod.ts";
export { processStatistics } from "./process_statistics.ts";
export { startTracing, type Tracing, type TracingOptions } from "./tracing.ts";
