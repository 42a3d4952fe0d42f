/**
 * Lets the store read evictable values from the database file, and keeps its cache within the limit (see
 * mvcc/values/value_cache).
 */
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import {
  CompactedError,
  PIN_LOOK_INTERVAL_MS,
  type Store,
  type ValueFile,
  type ValueLocations,
} from "../../state/mvcc/mod.ts";
import type { Database, HeldFile } from "../../storage/database.ts";
import { DamagedValueError } from "../../storage/error.ts";
import type { JobState } from "../../base/steps.ts";
import { cacheSizeMax, type Common, type MemberOptions } from "../common/mod.ts";
import { LOST_VALUE_ADVICE } from "../../base/conditions/table.ts";
import { damagedValueText } from "./damaged_value.ts";

/** The database's present file as a value file; undefined where all values are to stay in memory. */
export function valueFileOf(database: Database, options: MemberOptions): ValueFile | undefined {
  return options.keepsOldValues ? undefined : heldValueFile(database.hold(), database.path, options);
}

/** Wraps an open database file, so that the MVCC store can read evicted values from it. */
export function heldValueFile(held: HeldFile, path: string, options: MemberOptions): ValueFile {
  const { onFatal, onValueDamage } = options;
  return {
    cacheSizeMax: (otherSize, tombstonesSize) => cacheSizeMax(options, otherSize, tombstonesSize),
    read(target, position) {
      const error = errorOf(held.readNow(target, position), target);
      if (error !== undefined) throw error;
    },
    readCached(target, position) {
      try {
        return held.readCached(target, position) === target.length;
      } catch {
        // The caller falls back to a regular read, which reports the error.
        return false;
      }
    },
    readLater(target, position, onEnd) {
      held.readLater(target, position).then((size) => onEnd(errorOf(size, target)), onEnd).catch(onFatal);
    },
    onDamage(damage) {
      onValueDamage?.(damage);
      return new DamagedValueError(`${path}: ${damagedValueText(damage)}`, LOST_VALUE_ADVICE);
    },
    // Nothing was written through this handle, so nothing is lost if it cannot be closed.
    release: () => void held.release().catch(() => {}),
  };
}

/**
 * Returns the error of a read into `target`, if any. `size` is the number of bytes read, or undefined if the member has
 * stopped while a client was still reading.
 */
function errorOf(size: number | undefined, target: Uint8Array): Error | undefined {
  if (size === undefined) return new CompactedError();
  return size < target.length ? new Error("the file ends too early") : undefined;
}

export interface EvictionParts extends Pick<Common, "options" | "replica" | "runJob"> {
  readonly database: Database;
}

export class Eviction {
  readonly #parts: EvictionParts;
  #store: Store;
  /** Stores that a snapshot or a repair has replaced, ordered by the time of the next attempt to close them. */
  readonly #replaced: { readonly tryToClose: () => boolean; readonly lookMs: number }[] = [];
  #isRunning = false;
  /**
   * The store's revision at the last tick and at the one before. Synced watchers have received all events up to the
   * older of the two revisions.
   */
  #tickRevision = 0;
  #deliveredRevision = 0;

  constructor(parts: EvictionParts) {
    this.#parts = parts;
    this.#store = parts.replica.keyspace.store;
    // Blocking reads during the startup replay do not count, since no client or peer was waiting yet.
    this.#store.valueCounts.blockingReads = 0;
  }

  /**
   * Tells the store where a checkpoint has written rows, so that their values can be evicted. A rewrite has produced a
   * new file, compacted up to `compactRevision`. Otherwise the rows were appended.
   */
  onWritten(locations: ValueLocations, isRewrite: boolean, compactRevision: number): void {
    const { options, database, replica: { keyspace: { store } } } = this.#parts;
    if (isRewrite || !store.hasFile) {
      const file = valueFileOf(database, options);
      if (file === undefined) return;
      store.addFile(file, locations, isRewrite ? compactRevision : -1);
    } else store.addLocations(locations);
    this.#evict();
  }

  /** Reads and watch responses that have begun on the replaced store get time to finish before its files are closed. */
  onStoreReplaced(): void {
    const tryToClose = this.#store.retire();
    const { store } = this.#parts.replica.keyspace;
    const { hits, misses, blockingReads } = this.#store.valueCounts;
    store.valueCounts.hits += hits;
    store.valueCounts.misses += misses;
    store.valueCounts.blockingReads += blockingReads;
    this.#store = store;
    this.#replaced.push({ tryToClose, lookMs: this.#parts.options.clock.monotonicMs() + PIN_LOOK_INTERVAL_MS });
  }

  tick(nowMs: number): void {
    this.#deliveredRevision = this.#tickRevision;
    this.#tickRevision = this.#store.revision;
    this.#store.resizeCache(this.#incomingSize());
    this.#evict();
    if (this.#replaced.length === 0 || this.#replaced[0].lookMs > nowMs) return;
    const { tryToClose } = this.#replaced.shift()!;
    if (!tryToClose()) this.#replaced.push({ tryToClose, lookMs: nowMs + PIN_LOOK_INTERVAL_MS });
  }

  /** Returns the memory to reserve for a snapshot that is loading, assumed to be as large as the current state. */
  #incomingSize(): number {
    const { replica, options: { valueCacheSize = Infinity } } = this.#parts;
    const store = this.#store;
    return replica.phase === "installing" ? store.unevictableSize + Math.min(valueCacheSize, store.storedSize) : 0;
  }

  #evict(): void {
    const store = this.#store;
    if (this.#isRunning || !store.isEvictionDue) return;
    const job = store.evict(this.#deliveredRevision);
    const step = (): JobState => {
      this.#isRunning = store === this.#store && !job.step(JOB_STEP_BUDGET);
      return this.#isRunning ? "running" : "done";
    };
    if (step() === "running") this.#parts.runJob({ step });
  }
}
