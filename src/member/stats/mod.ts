/**
 * A member's report of its own state, and its metrics of the last hour and day, so that charts need no Prometheus.
 *
 * 1. A sample costs a few dozen additions every 5 seconds, and uses only counters that exist anyway.
 * 2. Memory is bounded from the start, and does not grow.
 * 3. The load of clients and keys is measured only on request, from a sample whose size is bounded.
 *
 * Read: limits, readings, series, member_metrics, raft_details; load_figures, load_sampler, load_meter.
 */
export { MemberMetrics } from "./member_metrics.ts";
export { raftDetails } from "./raft_details.ts";
export { LOAD_WINDOW_MS } from "./limits.ts";
export {
  addFigures,
  ALL_KEYS,
  type Figures,
  figuresOf,
  folderOf,
  instanceSubject,
  LOAD_COLUMNS,
  noFigures,
  type Subject,
  SubjectKind,
  subjectOfKeys,
} from "./load_figures.ts";
export { busiestOf, LoadMeter, loadOf, type LoadWindow, type MeteredStream, subjectOf } from "./load_meter.ts";
