import { exponentialBounds, Histogram } from "../../base/histogram.ts";
import type { WalObserver } from "../../storage/wal/mod.ts";

/** Seconds of what the disk does, and of requests. */
const DISK_SECONDS = exponentialBounds(0.001, 2, 14);
const REQUEST_SECONDS = exponentialBounds(0.001, 2, 14);
const APPLY_SECONDS = exponentialBounds(0.0001, 2, 20);

/** Durations of operations (RaftOperation) in seconds: those that succeeded apart from those that failed. */
export class OperationTimes {
  readonly #bounds: readonly number[];
  readonly #succeeded = new Map<number, Histogram>();
  readonly #failed = new Map<number, Histogram>();

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
  }

  observe(operation: number, hasSucceeded: boolean, durationMs: number): void {
    const times = hasSucceeded ? this.#succeeded : this.#failed;
    let seconds = times.get(operation);
    if (seconds === undefined) times.set(operation, seconds = new Histogram(this.#bounds));
    seconds.observe(durationMs / 1000);
  }

  /** Those that succeeded; undefined: there was none. */
  of(operation: number): Histogram | undefined {
    return this.#succeeded.get(operation);
  }

  *entries(): Iterable<{ readonly operation: number; readonly hasSucceeded: boolean; readonly seconds: Histogram }> {
    for (const [operation, seconds] of this.#succeeded) yield { operation, hasSucceeded: true, seconds };
    for (const [operation, seconds] of this.#failed) yield { operation, hasSucceeded: false, seconds };
  }
}

/** In place of a RaftOperation: a transaction that only reads. It never becomes an entry. */
export const READ_ONLY_TXN = -1;

/** Counters of a member's own work for the metrics, with etcd's buckets. All start at zero with the process. */
export class Statistics implements WalObserver {
  /** From a request's arrival at this member to its outcome, reads included. */
  readonly requestSeconds = new OperationTimes(REQUEST_SECONDS);
  /** From an entry's first step in the state machine to its last. */
  readonly applySeconds = new OperationTimes(APPLY_SECONDS);
  slowApplyCount = 0;
  /** Reading keys, without the wait for a state that is new enough. */
  readonly rangeSeconds = new Histogram(APPLY_SECONDS);
  readonly failedRangeSeconds = new Histogram(APPLY_SECONDS);
  /** Proposals that got no outcome in time; requests to the leader that failed, and those that got a response late or not at all. */
  failedProposalCount = 0;
  failedReadIndexCount = 0;
  slowReadIndexCount = 0;
  /** Proposals that were made again, because the earlier attempt is known to have had no effect. */
  repeatedProposalCount = 0;

  /** Durable writes to the log. */
  readonly walWriteSeconds = new Histogram(DISK_SECONDS);
  /** One operation writes and syncs, so this is the same histogram. Without fsync it stays empty, as etcd's does. */
  readonly walSyncSeconds: Histogram;
  walWrittenSize = 0;
  /** Writes to the database file, and waits for them to be durable. */
  readonly databaseWriteSeconds = new Histogram(DISK_SECONDS);
  readonly databaseSyncSeconds = new Histogram(DISK_SECONDS);
  /** The small files that say where a snapshot stands. */
  readonly snapshotSyncSeconds = new Histogram(DISK_SECONDS);
  readonly snapshotSaveSeconds = new Histogram(DISK_SECONDS);
  /** Databases that came from the leader. */
  readonly receivedSyncSeconds = new Histogram(DISK_SECONDS);
  readonly receivedSaveSeconds = new Histogram(exponentialBounds(0.1, 2, 10));
  /** For how long a caller read the database: a client that saves it, or another member. */
  readonly databaseReadSeconds = new Histogram(exponentialBounds(0.01, 2, 17));

  /** Milliseconds of one step of a compaction, in which nothing else runs. */
  readonly compactionPauseMs = new Histogram(exponentialBounds(1, 2, 13));
  /** The longest of them, for each compaction. */
  readonly compactionLongestPauseMs = new Histogram(exponentialBounds(0.5, 2, 14));
  /** Milliseconds from the compaction's entry to its last deletion. */
  readonly compactionTotalMs = new Histogram(exponentialBounds(100, 2, 14));
  /** Revisions removed by finished compactions. */
  compactedCount = 0;
  /** Wall-clock milliseconds of the last finished one; 0 if none. */
  lastCompactionMs = 0;
  /** Seconds taken by a checksum over everything, and over the revisions. */
  readonly hashSeconds = new Histogram(exponentialBounds(0.01, 2, 15));
  readonly hashKvSeconds = new Histogram(exponentialBounds(0.01, 2, 15));
  /** Seconds taken to write the database again, and how many such passes are under way. */
  readonly defragmentSeconds = new Histogram(exponentialBounds(0.1, 2, 13));
  defragmentingCount = 0;

  /** How often another leader was heard of, or the same one again. */
  leaderChangeCount = 0;
  /** How often this leader was so late that heartbeats were missed. */
  lateHeartbeatCount = 0;
  /** The commit index in a leader's last append or snapshot. It may lie beyond this member's log. */
  announcedCommitIndex = 0;
  /** Learners that this leader made voters of, and why it did not with others. */
  promotionCount = 0;
  readonly failedPromotions = new Map<string, number>();

  leasesGrantedCount = 0;
  leasesRevokedCount = 0;
  leasesRenewedCount = 0;
  leasesExpiredCount = 0;
  /** Renewals of this member's clients. See RenewalRecord. */
  failedRenewalCount = 0;
  lateRenewalCount = 0;
  /** Seconds for which leases were granted. */
  readonly leaseTtls = new Histogram(exponentialBounds(1, 2, 24));

  /** How often the disk did not finish a write to the log in time, and how often this leader handed over for it. */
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

  /** See WalObserver. */
  synced(durationMs: number): void {
    this.walWriteSeconds.observe(durationMs / 1000);
  }

  written(size: number): void {
    this.walWrittenSize += size;
  }
}
