import type { Histogram } from "../../base/histogram.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { DatabaseSizes, ProcessStatistics, Statistics } from "../common/mod.ts";
import type { StateUsage } from "../facade/mod.ts";

/** The inputs of one sample. */
export interface Sources {
  readonly usage: StateUsage;
  readonly statistics: Statistics;
  readonly sizes: DatabaseSizes;
  readonly host: ProcessStatistics;
  readonly appliedIndex: number;
  readonly pendingProposalCount: number;
}

/** A gauge, the rate of a counter per second, or a 99th percentile. */
type Reading =
  | { readonly kind: "value" | "rate"; readonly read: (sources: Sources) => number }
  | { readonly kind: "p99"; readonly read: (sources: Sources) => Histogram | undefined };

const value = (read: (sources: Sources) => number): Reading => ({ kind: "value", read });
const rate = (read: (sources: Sources) => number): Reading => ({ kind: "rate", read });
/** The 99th percentile of a histogram of seconds, reported in milliseconds. */
const p99 = (read: (sources: Sources) => Histogram | undefined): Reading => ({ kind: "p99", read });

/** The metrics that `Inspect.Series` reports, by name. A missing sample is NaN. */
const READINGS: Readonly<Record<string, Reading>> = {
  calls_per_second: rate(({ host }) => host.callCount),
  failed_calls_per_second: rate(({ host }) => host.failedCallCount),
  puts_per_second: rate(({ usage }) => usage.operations.puts),
  ranges_per_second: rate(({ usage }) => usage.operations.ranges),
  deletes_per_second: rate(({ usage }) => usage.operations.deletes),
  txns_per_second: rate(({ usage }) => usage.operations.txns),
  entries_per_second: rate(({ appliedIndex }) => appliedIndex),
  events_per_second: rate(({ usage }) => usage.sentEventCount),

  put_p99_ms: p99(({ statistics }) => statistics.requestSeconds.of(RaftOperation.PUT)),
  txn_p99_ms: p99(({ statistics }) => statistics.requestSeconds.of(RaftOperation.TXN)),
  range_p99_ms: p99(({ statistics }) => statistics.requestSeconds.of(RaftOperation.RANGE)),
  sync_p99_ms: p99(({ statistics }) => statistics.walSyncSeconds),
  failed_proposals_per_second: rate(({ statistics }) => statistics.failedProposalCount),
  pending_proposals: value(({ pendingProposalCount }) => pendingProposalCount),
  leader_changes: value(({ statistics }) => statistics.leaderChangeCount),

  received_bytes_per_second: rate(({ host }) => host.receivedSize),
  sent_bytes_per_second: rate(({ host }) => host.sentSize),
  log_bytes_per_second: rate(({ statistics }) => statistics.walWrittenSize),
  put_bytes_per_second: rate(({ usage }) => usage.operations.putSize),
  data_bytes: value(({ usage }) => usage.quotaUsed),
  file_bytes: value(({ sizes }) => sizes.total),

  keys: value(({ usage }) => usage.keyCount),
  leases: value(({ usage }) => usage.leaseCount),
  watchers: value(({ usage }) => usage.watcherCount),
  slow_watchers: value(({ usage }) => usage.slowWatcherCount),
  queued_watch_bytes: value(({ usage }) => usage.queuedWatchSize),
  connections: value(({ host }) => host.connectionCount),

  memory_bytes: value(({ host }) => host.memorySize),
  processors: rate(({ host }) => host.processorSeconds),
};

export const READING_NAMES: readonly string[] = Object.keys(READINGS);

/** Samples all metrics, and keeps the previous counts in order to compute rates and percentiles. */
export class Readings {
  readonly #before = new Map<string, number | readonly number[]>();
  #beforeMs = 0;

  /** Returns one value for each of READING_NAMES. Rates are NaN at the first call. */
  read(nowMs: number, sources: Sources): number[] {
    const seconds = (nowMs - this.#beforeMs) / 1000;
    this.#beforeMs = nowMs;
    return Object.entries(READINGS).map(([name, reading]) => {
      if (reading.kind === "p99") return this.#p99Ms(name, reading.read(sources));
      const value = reading.read(sources);
      if (reading.kind === "value") return value;
      const before = this.#before.get(name) as number | undefined;
      this.#before.set(name, value);
      // A counter can fall when a snapshot from the leader replaces the state.
      return before === undefined ? NaN : Math.max(0, value - before) / seconds;
    });
  }

  /** Returns the 99th percentile since the last sample, in milliseconds, or NaN if nothing was observed. */
  #p99Ms(name: string, seconds: Histogram | undefined): number {
    if (seconds === undefined) return NaN;
    const before = this.#before.get(name) as readonly number[] | undefined;
    this.#before.set(name, [...seconds.counts]);
    return seconds.quantile(0.99, before) * 1000 || NaN;
  }
}
