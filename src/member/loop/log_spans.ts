import { partitionPoint } from "../../base/binary_search.ts";
import type { RaftLog } from "../../cluster/raft/mod.ts";

/** A new span begins after this many bytes of entries. `forget` drops only whole spans. */
const LOG_SPAN_SIZE = 1024 * 1024;
/** The approximate bytes that an entry takes in the WAL or in a message besides its data. */
const ENTRY_OVERHEAD_SIZE = 32;

/** Consecutive entries of one term. */
interface Span {
  readonly term: number;
  lastIndex: number;
  /** Bytes of all entries recorded before the span. */
  readonly start: number;
}

/**
 * The terms and sizes of the committed entries that have left the log in memory, in about 50 bytes per MiB of entries.
 *
 *     firstIndex                      lastIndex = the log's offset
 *       | in the WAL only              | in memory
 */
export class LogSpans {
  #spans: Span[] = [];
  #firstIndex = 0;
  #firstTerm = 0;
  #size = 0;

  /** `index` and `term` are the position just before the first entry to record. */
  constructor(index: number, term: number) {
    this.reset(index, term);
  }

  /** The log index just before the first recorded entry. The term at this index is known too. */
  get firstIndex(): number {
    return this.#firstIndex;
  }

  get lastIndex(): number {
    return this.#spans.at(-1)?.lastIndex ?? this.#firstIndex;
  }

  reset(index: number, term: number): void {
    this.#spans = [];
    this.#firstIndex = index;
    this.#firstTerm = term;
  }

  /** Records the entries of `log` that follow the last one recorded, up to `lastIndex`. */
  extend(log: RaftLog, lastIndex: number): void {
    let span = this.#spans.at(-1);
    for (let index = this.lastIndex + 1; index <= lastIndex; index++) {
      const { term, data } = log.entry(index);
      if (span === undefined || span.term !== term || this.#size - span.start >= LOG_SPAN_SIZE) {
        this.#spans.push(span = { term, lastIndex: index, start: this.#size });
      }
      span.lastIndex = index;
      this.#size += data.length + ENTRY_OVERHEAD_SIZE;
    }
  }

  /** Forgets the oldest entries until at most `sizeMax` bytes are left, but none after `indexMax`. */
  forget(sizeMax: number, indexMax: number): void {
    const spans = this.#spans;
    while (spans.length > 0 && this.#size - spans[0].start > sizeMax && spans[0].lastIndex <= indexMax) {
      const { lastIndex, term } = spans.shift()!;
      this.#firstIndex = lastIndex;
      this.#firstTerm = term;
    }
  }

  /** The term at `index`; -1 outside [firstIndex, lastIndex]. */
  termOrNone(index: number): number {
    if (index < this.#firstIndex || index > this.lastIndex) return -1;
    if (index === this.#firstIndex) return this.#firstTerm;
    const position = partitionPoint(this.#spans, (span) => span.lastIndex < index);
    return this.#spans[Math.min(position, this.#spans.length - 1)].term;
  }
}
