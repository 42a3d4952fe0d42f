/**
 * The quota, and the size that counts against it. etcd measures the pages of its database file, which grow with
 * fragmentation and shrink only by a defragmentation. Here the records themselves are counted: what the live keys,
 * their history and the leases need in etcd's database, without unused space. Deleting and compacting therefore free
 * quota at once.
 *
 * Tombstones do not count. No quota may refuse a delete, so a delete must not raise the usage: it would stop all other
 * clients. Reserving their space instead would refuse data that fitted before. Their total size is still limited: each
 * is smaller than the put that it deletes, and is removed by the same compaction as that put, or by the next.
 */
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Lessor } from "../lease/mod.ts";
import type { Store } from "../mvcc/mod.ts";

/** etcd's default quota, and the quota above which it warns, in bytes. */
export const QUOTA_SIZE_DEFAULT = 2 * 1024 ** 3;
export const QUOTA_SIZE_SUGGESTED_MAX = 8 * 1024 ** 3;

/** Bytes that etcd counts for a lease. */
export const LEASE_COST = 64;

/** Rows that one step of `measure` reads. */
const MEASURE_STEP_ROWS = JOB_STEP_BUDGET / 2;

export class Quota {
  /** Bytes; Infinity if there is no limit. */
  readonly limit: number;
  /** The configured value, which etcd reports unchanged if there is no limit. */
  readonly setting: number;
  readonly #store: Store;
  readonly #lessor: Lessor;
  /** The progress of `measure`: the sizes of the rows up to `row` that survive a compaction at `revision`. */
  #kept = { revision: -1, row: 0, size: 0, chargedSize: 0, isComplete: true };

  /** `setting` is the value of `--quota-backend-bytes`: 0 for the default, negative for no limit. */
  constructor(setting: number, store: Store, lessor: Lessor) {
    this.setting = setting;
    this.limit = setting === 0 ? QUOTA_SIZE_DEFAULT : setting < 0 ? Infinity : setting;
    this.#store = store;
    this.#lessor = lessor;
  }

  /**
   * The stored bytes of the rows that compaction keeps. During a compaction, it also includes rows that are still to be
   * removed, until `measure` has returned true.
   */
  get retainedSize(): number {
    return this.#store.isCompacting && this.measure() ? this.#kept.size : this.#store.storedSize;
  }

  /** Bytes that count against the quota: the retained rows other than tombstones, and the leases. */
  get used(): number {
    return (this.#store.isCompacting && this.measure() ? this.#kept : this.#store).chargedSize + this.#leasesSize;
  }

  /** `used` plus the tombstones: the bytes that a database file has to hold. */
  get grossSize(): number {
    return this.retainedSize + this.#leasesSize;
  }

  /** The share of the limit that is used; 0 if there is no limit. */
  get usedRatio(): number {
    return this.used / this.limit;
  }

  /** Whether `cost` more bytes fit into the quota. A request that stores nothing always fits. */
  hasRoomFor(cost: number): boolean {
    const spareSize = this.limit - this.#leasesSize - cost;
    if (cost === 0 || this.#store.chargedSize < spareSize) return true;
    if (!this.#store.isCompacting) return false;
    // The NOSPACE alarm stops the whole cluster, so count only the rows that are known to survive the compaction.
    this.measure();
    return this.#kept.chargedSize < spareSize;
  }

  /**
   * Does one step of adding up the rows that a running compaction keeps, and returns true once the sizes are exact. The
   * quota does not wait for the other rows to be removed, because that may take minutes: a compaction is paced, waits
   * for a rewrite of the database file or a slow reader, and is repeated at every load of a database.
   */
  measure(): boolean {
    const store = this.#store;
    const { compactRevision, endRow } = store;
    if (!store.isCompacting) return true;
    // Keep an unfinished measurement while the compaction that it measures is running, even if a newer one is
    // scheduled. If each new compaction restarted it, frequent compactions would keep the quota from being enforced.
    const isOutdated = this.#kept.isComplete || this.#kept.revision <= store.finishedCompactRevision;
    if (isOutdated && this.#kept.revision !== compactRevision) {
      this.#kept = { revision: compactRevision, row: 0, size: 0, chargedSize: 0, isComplete: false };
    }
    const kept = this.#kept;
    for (let count = 0; count < MEASURE_STEP_ROWS; count++) {
      const row = store.nextRow(kept.row);
      if (row >= endRow) {
        kept.isComplete = true;
        return kept.revision === compactRevision;
      }
      kept.row = row;
      kept.size += store.storedSizeOf(row);
      kept.chargedSize += store.chargedSizeOf(row);
    }
    return false;
  }

  get #leasesSize(): number {
    return this.#lessor.leaseCount * LEASE_COST;
  }
}
