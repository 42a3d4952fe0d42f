/**
 * The database file as checkpoints write it: which state it holds, and the ways to a newer one.
 *
 * The file can be appended to only while the store still has every revision that the file lacks. So a compaction beyond
 * the newest revision in the file waits, and brings about a checkpoint. Without that, a member with few writes and regular
 * compactions rewrites the whole database each time.
 *
 * A rewrite of gigabytes takes minutes. Checkpoints keep appending to the old file meanwhile, so that new values can leave
 * memory and the WAL can be released. The new file catches up with them before it takes the old one's place.
 */

import { JOB_STEP_BUDGET } from "../../../base/limits.ts";
import type { Pin, Places } from "../../../state/mvcc/mod.ts";
import { areaSizeOf, type BoltDatabase } from "../../../storage/bolt/mod.ts";
import type { Appendix, Database, WritePace, Written } from "../../../storage/database.ts";
import { usableSpace } from "../../../storage/free_space.ts";
import type { MemberOptions, Replica } from "../../core/mod.ts";
import { type CapturedState, KeyBucket, otherBuckets } from "../buckets.ts";
import { type FileSizes, freshSize, isRewriteDue } from "./policy.ts";
import type { CheckpointState } from "./state.ts";
import { LeaseRows } from "../lease_rows.ts";
import type { Eviction } from "../eviction.ts";

/** A file from this size on is expensive to rewrite, in time and in disk space. */
export const LARGE_FILE_SIZE = 64 * 1024 * 1024;
/** Bytes of a lease in the database, about. */
export const LEASE_SIZE = 48;
/** Our pages take at most this many times the bytes of their rows. */
const PAGE_OVERHEAD_MAX = 1.5;
/** A file that is this many times as large as needed is rewritten early if the new one ... */
const EARLY_GROWTH = 1.5;
/** ... still fits on the disk, but not this many times. Later there would be no space for it. */
const EARLY_SPACE = 1.25;

export interface Capture {
  readonly state: CapturedState;
  /** The membership as etcd up to 3.6 reads it. */
  readonly v2Store: Uint8Array;
  readonly pin: Pin;
  /** Bytes written to the log when it was taken. */
  readonly logSize: number;
}

/** A database file that holds a captured state. */
export interface WrittenFile {
  readonly database: BoltDatabase;
  readonly state: CapturedState;
  /** Of all its large rows; undefined if values stay in memory. */
  readonly places: Places | undefined;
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
  /** Keeps in the store what the file lacks; undefined: some of it is gone, and the file has to be rewritten. */
  #retained: Pin | undefined;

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

  /** Bytes of checksums that each append writes again, about. */
  get checksumsSize(): number {
    return areaSizeOf(this.#parts.database.size, 1);
  }

  get canAppend(): boolean {
    return this.#parts.database.isAppendable && this.#retained?.isValid === true;
  }

  /** Whether it can be appended to after `Database.seal`. */
  get canSeal(): boolean {
    return this.#parts.database.isSealable && this.#retained?.isValid === true;
  }

  /** Bytes of the file if it were rewritten, about. */
  get freshSize(): number {
    return freshSize(this.#sizes(), this.#parts.replica.keyspace.store.storedSize);
  }

  /** Whether so much of the file is dead that it is better rewritten than appended to. */
  get isRewriteDue(): boolean {
    return isRewriteDue(this.#sizes(), this.#parts.replica.keyspace.store.storedSize);
  }

  /** A compaction waits for the file to have what it is going to remove. */
  get isCompactionHeld(): boolean {
    const { store } = this.#parts.replica.keyspace;
    return this.#retained !== undefined && store.isCompacting && store.compactRevision > this.#state.revision;
  }

  /** Whether a rewrite is worthwhile now, and would soon not fit on the disk. */
  async isLastChance(): Promise<boolean> {
    const { options: { disk }, database } = this.#parts;
    const size = this.freshSize;
    if (database.size < EARLY_GROWTH * size) return false;
    const usableSize = await usableSpace(disk, database.path);
    return usableSize >= size && usableSize < EARLY_SPACE * size;
  }

  /** The file holds this state now. */
  takeState(state: CheckpointState): void {
    this.#state = state;
    this.#retain();
  }

  onRecorded(index: number): void {
    this.#state = { ...this.#state, recordedIndex: index };
  }

  /** Lets compactions remove what the file lacks. The next checkpoint has to be a rewrite. */
  stopRetaining(): void {
    this.#retained?.release();
    this.#retained = undefined;
  }

  /** Leaves in the file what compactions have removed since; a start carries them out again. */
  async append(capture: Capture, pace: WritePace): Promise<Written> {
    const { database, replica, eviction } = this.#parts;
    const { state } = capture;
    const { revision, finishedCompactRevision: finished, storedSize } = this.#state;
    const leases = await prepareLeases(state, pace);
    const keys = KeyBucket.behind(revision, replica.keyspace.store, state);
    // No file has these rows, so all are in memory and need no `prepare`.
    const written = await database.append(
      { name: keys.name, open: () => keys.open() },
      otherBuckets(state, leases, finished),
      pace,
    );
    this.#onWritten(capture, finished, storedSize + keys.passedSize);
    eviction.onWritten(keys.places, false, state.compactRevision);
    return written;
  }

  /**
   * Writes a new file with the state of `first`. `pace.turn` may append to the old file; then `catchUp` is called for a newer
   * capture, whose pin the caller releases. `onRound` sees each state of the new file before it has the database's name,
   * and may call `pace.turn`. Returns the capture that the new file holds.
   */
  async rewrite(
    first: Capture,
    pace: WritePace,
    catchUp: () => Promise<Capture>,
    onRound?: (file: WrittenFile) => Promise<void>,
  ): Promise<Written & { readonly capture: Capture }> {
    const { options, database, replica: { keyspace: { store } }, eviction } = this.#parts;
    const finished = first.state.compactRevision;
    const leases = await prepareLeases(first.state, pace);
    const parts = [KeyBucket.whole(store, first.state)];
    let capture = first;
    let storedSize = 0;
    const next = async (written: BoltDatabase): Promise<Appendix | undefined> => {
      const { places } = parts[0], last = parts.at(-1)!;
      last.release();
      storedSize += last.passedSize;
      if (last !== parts[0]) addPlaces(places, last.places);
      await onRound?.({
        database: written,
        state: capture.state,
        places: options.keepsOldValues ? undefined : places,
        storedSize,
        finishedCompactRevision: finished,
      });
      if (capture.state.index >= this.#state.index) return undefined;
      const { revision } = capture.state;
      capture = await catchUp();
      // The pin of `first` has kept these rows: no later compaction can have begun.
      const growing = KeyBucket.behind(revision, store, capture.state);
      parts.push(growing);
      return { growing, others: otherBuckets(capture.state, await prepareLeases(capture.state, pace), finished) };
    };
    try {
      const written = await database.rewrite([parts[0], ...otherBuckets(first.state, leases, finished)], pace, next);
      this.#onWritten(capture, finished, storedSize);
      eviction.onWritten(parts[0].places, true, finished);
      return { ...written, capture };
    } finally {
      parts.at(-1)!.release();
    }
  }

  #onWritten({ state, v2Store }: Capture, finishedCompactRevision: number, storedSize: number): void {
    const { index, term, confState, revision, storageVersion } = state;
    const { recordedIndex } = this.#state;
    this.takeState({
      index,
      term,
      confState,
      v2Store,
      revision,
      storageVersion,
      finishedCompactRevision,
      storedSize,
      recordedIndex,
    });
  }

  /** Makes the store keep all revisions that the newest state in the file lacks. */
  #retain(): void {
    const previous = this.#retained;
    this.#retained = this.#parts.replica.keyspace.store.retainBehind(this.#state.revision);
    previous?.release();
  }

  #sizes(): FileSizes {
    const { database: { size, state }, replica: { keyspace: { lessor } } } = this.#parts;
    const { storedSize } = this.#state;
    const livePages = state?.livePages;
    // The two meta pages are no part of any tree.
    const liveSize = livePages === undefined ? size : (livePages + 2) * state!.pageSize;
    // A sealed file counts its free pages as live.
    const liveSizeMax = PAGE_OVERHEAD_MAX * (storedSize + lessor.leaseCount * LEASE_SIZE) + LARGE_FILE_SIZE;
    return { size, liveSize: Math.min(liveSize, liveSizeMax), storedSize };
  }
}

async function prepareLeases(state: CapturedState, pace: WritePace): Promise<LeaseRows> {
  const leases = new LeaseRows(state.leases);
  while (!leases.prepare(JOB_STEP_BUDGET)) await pace.turn();
  return leases;
}

function addPlaces(all: Places, later: Places): void {
  for (let i = 0; i < later.count; i++) all.add(later.rowAt(i), later.positionAt(i), later.checksumAt(i));
}
