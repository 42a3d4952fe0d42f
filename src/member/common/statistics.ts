import { exponentialBounds, Histogram } from "../../base/histogram.ts";
import type { WalObserver } from "../../storage/wal/mod.ts";

/** Histogram buckets, in seconds. */
const DISK_SECONDS = exponentialBounds(0.001, 2, 14);
const REQUEST_SECONDS = exponentialBounds(0.001, 2, 14);
const APPLY_SECONDS = exponentialBounds(0.0001, 2, 20);

/** Durations of operations (RaftOperation) in seconds: those that succeeded apart from those that failed. */
export class OperationTimes {
  readonly #bounds: readonly number[];
  readonly #succeeded = new Map<number, Histogram>();
  readonly #failed = new Map<number, Histogram>();
  /** The operation that succeeded last, and its durations. That saves a lookup, since most are like the one before. */
  #lastOperation: number | undefined = undefined;
  #lastSeconds: Histogram | undefined = undefined;

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
  }

  observe(operation: number, hasSucceeded: boolean, durationMs: number): void {
    if (!hasSucceeded) return this.#obtain(this.#failed, operation).observe(durationMs / 1000);
    if (operation !== this.#lastOperation) {
      this.#lastOperation = operation;
      this.#lastSeconds = this.#obtain(this.#succeeded, operation);
    }
    this.#lastSeconds!.observe(durationMs / 1000);
  }

  #obtain(times: Map<number, Histogram>, operation: number): Histogram {
    let seconds = times.get(operation);
    if (seconds === undefined) times.set(operation, seconds = new Histogram(this.#bounds));
    return seconds;
  }

  /** Returns the durations of an operation's successes, or undefined if there were none. */
  of(operation: number): Histogram | undefined {
    return this.#succeeded.get(operation);
  }

  *entries(): Iterable<{ readonly operation: number; readonly hasSucceeded: boolean; readonly seconds: Histogram }> {
    for (const [operation, seconds] of this.#succeeded) yield { operation, hasSucceeded: true, seconds };
    for (const [operation, seconds] of this.#failed) yield { operation, hasSucceeded: false, seconds };
  }
}

/** A pseudo RaftOperation for a read-only transaction, which never becomes an entry. */
export const READ_ONLY_TXN = -1;

/** Counters of a member's own work for the metrics, with etcd's buckets. All start at zero with the process. */
export class Statistics implements WalObserver {
  /** The time from a request's arrival at this member to its outcome, reads included. */
  readonly requestSeconds = new OperationTimes(REQUEST_SECONDS);
  /** The time from an entry's first step in the state machine to its last. */
  readonly applySeconds = new OperationTimes(APPLY_SECONDS);
  slowApplyCount = 0;
  /** The time to read keys, excluding the wait for a state that is new enough. */
  readonly rangeSeconds = new Histogram(APPLY_SECONDS);
  readonly failedRangeSeconds = new Histogram(APPLY_SECONDS);
  /** Counts of proposals that timed out, of failed ReadIndex requests, and of late or missing ReadIndex responses. */
  failedProposalCount = 0;
  failedReadIndexCount = 0;
  slowReadIndexCount = 0;
  /** Proposals that were made again, because the earlier attempt is known to have had no effect. */
  repeatedProposalCount = 0;

  /** The latency of durable WAL writes. */
  readonly walWriteSeconds = new Histogram(DISK_SECONDS);
  /** The WAL writes and syncs in one call, so this is `walWriteSeconds`. Without fsync it is empty, as etcd's is. */
  readonly walSyncSeconds: Histogram;
  walWrittenSize = 0;
  /** The latency of writes and syncs of the database file. */
  readonly databaseWriteSeconds = new Histogram(DISK_SECONDS);
  readonly databaseSyncSeconds = new Histogram(DISK_SECONDS);
  /** The time to sync and to save a `.snap` file, which records a snapshot's position. */
  readonly snapshotSyncSeconds = new Histogram(DISK_SECONDS);
  readonly snapshotSaveSeconds = new Histogram(DISK_SECONDS);
  /** The time to sync and to save a database received from the leader. */
  readonly receivedSyncSeconds = new Histogram(DISK_SECONDS);
  readonly receivedSaveSeconds = new Histogram(exponentialBounds(0.1, 2, 10));
  /** How long a client or a peer took to read a snapshot of the database. */
  readonly databaseReadSeconds = new Histogram(exponentialBounds(0.01, 2, 17));

  /** Milliseconds of one step of a compaction, in which nothing else runs. */
  readonly compactionPauseMs = new Histogram(exponentialBounds(1, 2, 13));
  /** The longest step of each compaction. */
  readonly compactionLongestPauseMs = new Histogram(exponentialBounds(0.5, 2, 14));
  /** Milliseconds from the compaction's entry to its last deletion. */
  readonly compactionTotalMs = new Histogram(exponentialBounds(100, 2, 14));
  /** Revisions removed by finished compactions. */
  compactedCount = 0;
  /** When the last compaction finished, in wall-clock milliseconds; 0 if none has. */
  lastCompactionMs = 0;
  /** The durations of Hash and of HashKV. */
  readonly hashSeconds = new Histogram(exponentialBounds(0.01, 2, 15));
  readonly hashKvSeconds = new Histogram(exponentialBounds(0.01, 2, 15));
  /** The durations of defragmentations, and the number in progress. */
  readonly defragmentSeconds = new Histogram(exponentialBounds(0.1, 2, 13));
  defragmentingCount = 0;

  /** How often this member saw a new leader, or regained the previous one. */
  leaderChangeCount = 0;
  /** How often this leader was so late that heartbeats were missed. */
  lateHeartbeatCount = 0;
  /** The commit index in a leader's last append or snapshot. It may lie beyond this member's log. */
  announcedCommitIndex = 0;
  /** The number of learners that this leader promoted, and the number of failed promotions by reason. */
  promotionCount = 0;
  readonly failedPromotions = new Map<string, number>();

  leasesGrantedCount = 0;
  leasesRevokedCount = 0;
  leasesRenewedCount = 0;
  leasesExpiredCount = 0;
  /**
   * Counts of the lease renewals by this member's clients that failed, and of those that were late. See RenewalRecord.
   */
  failedRenewalCount = 0;
  lateRenewalCount = 0;
  /** Seconds for which leases were granted. */
  readonly leaseTtls = new Histogram(exponentialBounds(1, 2, 24));

  /** How often a WAL write stalled, and how often this member transferred leadership because of its disk. */
  diskStallCount = 0;
  diskHandOverCount = 0;

  /** How often this member's data differed from that of the majority, and how often it was rebuilt. */
  quarantineCount = 0;
  rebuildCount = 0;
  /** Database files in which damage was found. */
  damagedFileCount = 0;
  /** Bytes that the scrub has checked, and its complete passes. */
  scrubbedSize = 0;
  scrubPassCount = 0;

  constructor({ unsafeNoFsync }: { readonly unsafeNoFsync?: boolean } = {}) {
    this.walSyncSeconds = unsafeNoFsync ? new Histogram(DISK_SECONDS) : this.walWriteSeconds;
  }

  /** Records the duration of a WAL sync, including the write if both are one operation. */
  synced(durationMs: number): void {
    this.walWriteSeconds.observe(durationMs / 1000);
  }

  written(size: number): void {
    this.walWrittenSize += size;
  }
}
