import { bytesFromLatin1, latin1, utf8Text } from "../../base/bytes.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { RecordView, type Store } from "../../state/mvcc/mod.ts";
import type { Job, JobState } from "../../base/steps.ts";

/** The most key prefixes whose sizes a survey tracks at once. At this limit, it forgets the smaller half of them. */
export const SURVEY_PREFIXES_MAX = 1024;

/** A key prefix and the total size of its records. */
export interface PrefixSize {
  /** The prefix, which ends with "/". It is empty for keys without a slash. */
  readonly prefix: string;
  /** Bytes, as the quota counts them: live keys and history. */
  readonly size: number;
}

/** A prefix has at most this many slashes, which is enough to classify paths such as "/registry/events/". */
const SLASHES_MAX = 3;
/** The maximum length of a key prefix in the survey, in bytes. */
const PREFIX_SIZE_MAX = 64;
/** The rows that one step of the survey reads. Each costs several units of the step's work budget. */
const ROWS_PER_STEP = JOB_STEP_BUDGET / 8;

interface Counter {
  size: number;
}

/**
 * Finds out which prefixes hold the most bytes: one pass over the history, in steps. With too many prefixes the small
 * ones are periodically forgotten, so the sizes are lower bounds.
 */
export class PrefixSurvey implements Job {
  readonly #store: Store;
  readonly #onDone: (largest: readonly PrefixSize[]) => void;
  readonly #count: number;
  readonly #endRow: number;
  readonly #record = new RecordView();
  #sizes = new Map<string, Counter>();
  // The last row visited: it may be gone by the next step.
  #row = 0;

  /** Prepares a survey that passes the `count` key prefixes that use the most space to `onDone`, largest first. */
  constructor(store: Store, count: number, onDone: (largest: readonly PrefixSize[]) => void) {
    this.#store = store;
    this.#count = count;
    this.#onDone = onDone;
    this.#endRow = store.endRow;
  }

  step(): JobState {
    const store = this.#store;
    const record = this.#record;
    for (let visited = 0; visited < ROWS_PER_STEP; visited++) {
      const row = store.nextRow(this.#row);
      if (row >= this.#endRow) {
        this.#onDone(this.#largest(this.#count));
        return "done";
      }
      this.#row = row;
      if (store.isTombstone(row)) continue;
      store.readHead(row, record);
      this.#add(record, store.chargedSizeOf(row));
    }
    return "running";
  }

  #add(record: RecordView, size: number): void {
    const { bytes, keyStart } = record;
    const prefix = latin1(bytes.subarray(keyStart, prefixEnd(bytes, keyStart, record.keyEnd)));
    const counter = this.#sizes.get(prefix);
    if (counter !== undefined) {
      counter.size += size;
      return;
    }
    if (this.#sizes.size === SURVEY_PREFIXES_MAX) this.#forgetSmall();
    this.#sizes.set(prefix, { size });
  }

  #forgetSmall(): void {
    const sorted = [...this.#sizes].sort((a, b) => b[1].size - a[1].size);
    this.#sizes = new Map(sorted.slice(0, SURVEY_PREFIXES_MAX / 2));
  }

  #largest(count: number): PrefixSize[] {
    return [...this.#sizes].sort((a, b) => b[1].size - a[1].size).slice(0, count)
      .map(([prefix, { size }]) => ({ prefix: utf8Text(bytesFromLatin1(prefix)), size }));
  }
}

function prefixEnd(bytes: Uint8Array, keyStart: number, keyEnd: number): number {
  const end = Math.min(keyEnd, keyStart + PREFIX_SIZE_MAX);
  let prefixEnd = keyStart;
  let slashes = 0;
  for (let i = keyStart; i < end && slashes < SLASHES_MAX; i++) {
    if (bytes[i] !== SLASH) continue;
    prefixEnd = i + 1;
    slashes++;
  }
  return prefixEnd;
}

const SLASH = 0x2f;
