/**
 * Tracks which state the database file holds, and writes a newer one by appending or rewriting.
 *
 * The file can be appended to only while the store still has every revision that the file lacks. So a compaction beyond
 * the newest revision in the file waits, and brings about a checkpoint. Without that, a member with few writes and
 * regular compactions rewrites the whole database each time. Only frequent compactions of a small file do not wait.
 *
 * A rewrite of gigabytes takes minutes. Checkpoints keep appending to the old file meanwhile, so that new values can
 * leave memory and the WAL can be released. The new file catches up with them before it takes the old one's place.
 */

import { JOB_STEP_BUDGET } from "../../../base/limits.ts";
import type { Durable } from "../../../replication/mod.ts";
import type { Pin, ValueLocations } from "../../../state/mvcc/mod.ts";
import { areaSizeOf, type BoltDatabase } from "../../../storage/bolt/mod.ts";
import type { Appendix, Database, WritePace, Written } from "../../../storage/database.ts";
import type { RunningRewrite } from "./ledger.ts";
import type { MemberOptions, Replica } from "../../common/mod.ts";
import { type CapturedState, KeyBucket, otherBuckets } from "../buckets.ts";
import { addedSizeOf, type CheckpointState } from "./state.ts";
import { LeaseRows } from "../lease_rows.ts";
import type { Eviction } from "../eviction.ts";

/** A file from this size on is expensive to rewrite, in time and in disk space. */
export const LARGE_FILE_SIZE = 64 * 1024 * 1024;
/** The approximate bytes of one lease in the database. */
export const LEASE_SIZE = 48;
/** Our pages take at most this many times the bytes of their rows (bolt/tree.ts). */
const PAGE_OVERHEAD_MAX = 1.17;
/** The assumed maximum size of the small buckets, in bytes. */
const SMALL_BUCKETS_SIZE = 64 * 1024;

export interface Capture {
  /** The last entry that the state contains. */
  readonly index: number;
  readonly state: CapturedState;
  /** The membership as etcd up to 3.6 reads it. */
  readonly v2Store: Uint8Array;
  readonly pin: Pin;
  /** Bytes that had been written to the WAL at the time of the capture. */
  readonly logSize: number;
  readonly addedSize: number;
}

/** A database file that holds a captured state. */
export interface WrittenFile {
  readonly database: BoltDatabase;
  readonly state: CapturedState;
  /** The positions of all large rows in the file; undefined if values stay in memory. */
  readonly locations: ValueLocations | undefined;
  readonly storedSize: number;
  readonly finishedCompactRevision: number;
}

export interface CheckpointFileParts {
  readonly options: MemberOptions;
  readonly replica: Replica;
  readonly database: Database;
  readonly eviction: Eviction;
  readonly state: CheckpointState;
}

export class CheckpointFile {
  readonly #parts: CheckpointFileParts;
  #state: CheckpointState;
  /** Pins the revisions that the file lacks. If undefined, some may be gone, and the file has to be rewritten. */
  #retained: Pin | undefined;
  /** Whether this process has rewritten the file. In any other file, free pages may be counted as live. */
  #isPacked = false;
  /** The first capture of the running rewrite, its estimated size in the new file, and whether an append has begun. */
  #rewriting: { readonly first: Capture; readonly size: number; isPassed: boolean } | undefined;

  constructor(parts: CheckpointFileParts) {
    this.#parts = parts;
    this.#state = parts.state;
    this.#retain();
  }

  get state(): CheckpointState {
    return this.#state;
  }

  get isLarge(): boolean {
    return this.#parts.database.size >= LARGE_FILE_SIZE;
  }

  /** The estimated bytes of checksums that each append writes again. */
  get checksumsSize(): number {
    return areaSizeOf(this.#parts.database.size, 1);
  }

  get canAppend(): boolean {
    return this.#parts.database.isAppendable && this.#retained?.isValid === true;
  }

  /** Whether the file can be appended to once `Database.seal` has added Keelson's checksums to it. */
  get canSeal(): boolean {
    return this.#parts.database.isSealable && this.#retained?.isValid === true;
  }

  /** The estimated bytes that an append would add. */
  get pendingSize(): number {
    return this.pendingRowsSize + this.#leasesSize + this.checksumsSize;
  }

  /** The estimated bytes of the revisions that the file lacks. */
  get pendingRowsSize(): number {
    const { store } = this.#parts.replica.keyspace;
    return Math.max(0, Math.min(store.storedSize, addedSizeOf(store) - this.#state.addedSize));
  }

  /** The estimated file size after a rewrite. The overhead of partly filled pages is derived from the current file. */
  get freshSize(): number {
    const { database: { size, state }, replica: { keyspace: { quota: { retainedSize } } } } = this.#parts;
    const { storedSize } = this.#state;
    // Add the two bbolt meta pages, which `livePages` does not count.
    const liveSize = state?.livePages === undefined ? size : (state.livePages + 2) * state.pageSize;
    const liveSizeMax = PAGE_OVERHEAD_MAX * (storedSize + this.#leasesSize) + SMALL_BUCKETS_SIZE;
    const overhead = Math.max(0, (this.#isPacked ? liveSize : Math.min(liveSize, liveSizeMax)) - storedSize);
    const scaled = retainedSize < storedSize ? overhead * retainedSize / storedSize : overhead;
    // The overhead has a minimum, because leases and the small buckets keep their size when keys are removed.
    return retainedSize + Math.max(scaled, this.#leasesSize, Math.min(overhead, SMALL_BUCKETS_SIZE));
  }

  get runningRewrite(): RunningRewrite | undefined {
    if (this.#rewriting === undefined) return undefined;
    const { first, size, isPassed } = this.#rewriting;
    const addedSize = addedSizeOf(this.#parts.replica.keyspace.store) - first.addedSize;
    return { size: size + PAGE_OVERHEAD_MAX * addedSize, isPassed };
  }

  /** Whether a compaction is waiting until the file has the revisions that the compaction will remove. */
  get isCompactionHeld(): boolean {
    const { store } = this.#parts.replica.keyspace;
    return this.#retained !== undefined && store.isCompacting && store.compactRevision > this.#state.revision;
  }

  /** Records that the file was replaced by one that holds `state`. */
  takeState(state: CheckpointState): void {
    this.#isPacked = false;
    this.#state = state;
    this.#retain();
  }

  onRecorded(index: number): void {
    this.#state = { ...this.#state, recordedIndex: index };
  }

  /**
   * Lets compactions remove revisions that are not yet in the database file. The next checkpoint then has to rewrite
   * the whole file.
   */
  stopRetaining(): void {
    this.#retained?.release();
    this.#retained = undefined;
  }

  /** Appends the new revisions. Compacted rows stay in the file, and the next start compacts them again. */
  async append({ value: capture }: Durable<Capture>, pace: WritePace): Promise<Written> {
    const { database, replica, eviction } = this.#parts;
    if (this.#rewriting !== undefined) this.#rewriting.isPassed = true;
    const { state } = capture;
    const { revision, finishedCompactRevision: finished, storedSize } = this.#state;
    const leases = await prepareLeases(state, pace);
    const keys = KeyBucket.behind(revision, replica.keyspace.store, state);
    // These rows were never written to a file, so none of their values is evicted, and `keys.prepare` is not needed.
    const written = await database.append(
      { name: keys.name, open: () => keys.open() },
      otherBuckets(state, leases, finished),
      pace,
    );
    this.#onWritten(capture, finished, storedSize + keys.passedSize);
    eviction.onWritten(keys.locations, false, state.compactRevision);
    return written;
  }

  /**
   * Writes a new file with the state of `first`, and returns the last capture written to it. If the old file is
   * appended to meanwhile, the new file catches up in further rounds. `catchUp` supplies each such round's capture,
   * whose pin the caller releases. `onRound` is called after each round, before the new file replaces the old one. Once
   * it resolves, nothing may be appended to the old file until `catchUp` is called.
   */
  async rewrite(
    { value: first }: Durable<Capture>,
    pace: WritePace,
    catchUp: () => Promise<Durable<Capture>>,
    onRound?: (file: WrittenFile) => Promise<void>,
  ): Promise<Written & { readonly capture: Capture }> {
    const { options, database, replica: { keyspace: { store } }, eviction } = this.#parts;
    const finished = first.state.compactRevision;
    const parts = [KeyBucket.whole(store, first.state)];
    let capture = first;
    let storedSize = 0;
    const next = async (written: BoltDatabase): Promise<Appendix | undefined> => {
      const { locations } = parts[0];
      const last = parts.at(-1)!;
      last.release();
      storedSize += last.passedSize;
      if (last !== parts[0]) addLocations(locations, last.locations);
      await onRound?.({
        database: written,
        state: capture.state,
        locations: options.keepsOldValues ? undefined : locations,
        storedSize,
        finishedCompactRevision: finished,
      });
      if (capture.state.index >= this.#state.index) return undefined;
      const { revision } = capture.state;
      capture = (await catchUp()).value;
      // The rows after `revision` still exist, because the first capture's pin blocks any later compaction.
      const growing = KeyBucket.behind(revision, store, capture.state);
      parts.push(growing);
      return { growing, others: otherBuckets(capture.state, await prepareLeases(capture.state, pace), finished) };
    };
    this.#rewriting = { first, size: this.freshSize, isPassed: false };
    try {
      const leases = await prepareLeases(first.state, pace);
      const written = await database.rewrite([parts[0], ...otherBuckets(first.state, leases, finished)], pace, next);
      this.#onWritten(capture, finished, storedSize);
      this.#isPacked = true;
      eviction.onWritten(parts[0].locations, true, finished);
      return { ...written, capture };
    } finally {
      this.#rewriting = undefined;
      parts.at(-1)!.release();
    }
  }

  #onWritten({ state, v2Store, addedSize }: Capture, finishedCompactRevision: number, storedSize: number): void {
    const { index, term, confState, revision, storageVersion } = state;
    const written = { v2Store, addedSize, finishedCompactRevision, storedSize };
    this.#state = { ...this.#state, index, term, confState, revision, storageVersion, ...written };
    this.#retain();
  }

  /** Makes the store keep all revisions that the newest state in the file lacks. */
  #retain(): void {
    const previous = this.#retained;
    this.#retained = this.#parts.replica.keyspace.store.retainBehind(this.#state.revision);
    previous?.release();
  }

  get #leasesSize(): number {
    return this.#parts.replica.keyspace.lessor.leaseCount * LEASE_SIZE;
  }
}

async function prepareLeases(state: CapturedState, pace: WritePace): Promise<LeaseRows> {
  const leases = new LeaseRows(state.leases);
  while (!leases.prepare(JOB_STEP_BUDGET)) await pace.turn();
  return leases;
}

function addLocations(all: ValueLocations, later: ValueLocations): void {
  for (let i = 0; i < later.count; i++) all.add(later.rowAt(i), later.positionAt(i), later.checksumAt(i));
}
