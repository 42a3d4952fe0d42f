import { CompactedError, VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE, ValueWindow } from "../mvcc/mod.ts";
import {
  type Batch,
  type BatchPosition,
  type EventCache,
  isSelected,
  previousRow,
  selectedSize,
  writeSelected,
} from "./batch.ts";
import { eventSpans, type Span, spanOf } from "./event.ts";
import type { WatchedStore } from "./watched_store.ts";
import { FRAGMENT_MARK_SIZE, watchIdSize, writeFragmentMark, writeWatchId } from "./response.ts";
import type { RowReader } from "./row_runs.ts";
import { SELECT_PREVIOUS } from "./selection.ts";

/** The watcher that a response is for. */
export interface Recipient {
  /** The watch ID: a number if it is a non-negative safe integer, and otherwise a bigint. */
  readonly id: number | bigint;
  readonly selection: number;
  readonly wantsFragments: boolean;
  /**
   * A response to this watcher was dropped, as after a compaction. Later ones must not be sent, or there would be a
   * gap.
   */
  isAborted: boolean;
  /** Whether the watcher's responses are withheld, because its client currently may not read the watched keys. */
  readonly isSuspended: boolean;
}

/** The events of a message, which the messages of other watchers may have too. */
export interface EncodedEvents {
  /** Events with the same identity and size have the same bytes. */
  readonly identity: object;
  readonly size: number;
  /** Returns false if a value is not in memory. */
  tryCopyTo(target: Uint8Array): boolean;
}

/** A message that is produced while it is sent, so that it is never whole in memory. */
export interface WatchBody {
  /** Exact size of the message in bytes. */
  readonly size: number;
  /** Bytes before the first event. */
  readonly headSize: number;
  /** The bytes after the head. A fragment has none. */
  readonly tail?: EncodedEvents;
  /**
   * After this message the watcher has every event up to this revision, and no later one. 0: it ends inside a revision.
   */
  readonly completeRevision: number;
  /**
   * Writes the next bytes to `target` and returns their number. It returns 0 at the end, and while a disk read is
   * pending (see `whenReadable`). Throws CompactedError if the rows are gone, or the error of a failed read.
   */
  read(target: Uint8Array): number;
  whenReadable(): Promise<void>;
  /** Starts again at the first byte, after all were read. */
  rewind(): void;
  close(): void;
}

/**
 * A response too large to be encoded at once: the rows are remembered, and encoded when the client takes them. The rows
 * are not pinned. If a compaction removes them, the watcher is cancelled like any other slow watcher.
 */
export class LargeResponse {
  readonly #recipient: Recipient;
  /** The header's revision. */
  readonly revision: number;
  /** Size of the encoded events. */
  readonly size: number;
  readonly eventCount: number;
  readonly #identity: object;
  readonly #history: WatchedStore;
  readonly #firstMain: number;
  readonly #lastMain: number;
  readonly #compactRevision: number;
  /**
   * Whether the response may need rows that a compaction at its first revision removes: previous values, or the rows of
   * a key that one transaction both deleted and put.
   */
  readonly #dependsOnEarlier: boolean;
  // The next row to send, and the number of events that remain.
  #rows: RowReader;
  #left: number;

  constructor(
    history: WatchedStore,
    recipient: Recipient,
    batch: Batch,
    mark: BatchPosition | undefined,
    revision: number,
    cache: EventCache | undefined,
  ) {
    this.#identity = batch.identity(recipient.selection, mark, cache);
    this.#recipient = recipient;
    this.revision = revision;
    this.size = batch.size(recipient.selection, mark);
    this.eventCount = batch.eventCount(recipient.selection, mark);
    this.#history = history;
    this.#firstMain = mark === undefined ? batch.firstMain : mark.main;
    this.#lastMain = batch.lastMain;
    this.#compactRevision = history.compactRevision;
    const isMixed = batch.putCount > 0 && batch.deleteCount > 0;
    this.#dependsOnEarlier = isMixed || (recipient.selection & SELECT_PREVIOUS) !== 0;
    this.#rows = batch.rows(mark);
    this.#left = this.eventCount;
  }

  /**
   * Returns whether the store still has all rows that this response needs. Even a compaction at the response's first
   * revision removes some rows: the keys' previous values, and rows that the same transaction overwrote.
   */
  checkIntact(): boolean {
    const { compactRevision } = this.#history;
    if (compactRevision < this.#firstMain) return true;
    return compactRevision === this.#firstMain &&
      (compactRevision === this.#compactRevision || !this.#dependsOnEarlier);
  }

  get firstRevision(): number {
    return this.#firstMain;
  }

  /** Some of its fragments have been sent. */
  get hasBegun(): boolean {
    return this.#left < this.eventCount;
  }

  get isDone(): boolean {
    return this.#left === 0;
  }

  /**
   * Returns whether the response must be split: the client asked for fragments, and it has at least `sizeMax` bytes.
   */
  isFragmented(header: Uint8Array, sizeMax: number): boolean {
    const size = header.length + watchIdSize(this.#recipient.id) + this.size;
    return this.#recipient.wantsFragments && size >= sizeMax && this.eventCount > 1;
  }

  /**
   * The next fragment: as many events as fit below `sizeMax`, at least one. The sizes are counted as etcd counts them.
   */
  nextFragment(header: Uint8Array, sizeMax: number): WatchBody {
    const { id, selection } = this.#recipient;
    let size = header.length + watchIdSize(id) + FRAGMENT_MARK_SIZE;
    let count = 0;
    let main = 0;
    const end = this.#rows.copy();
    for (; count < this.#left; end.next()) {
      if (!isSelected(this.#history, end.row!, selection)) continue;
      const grown = size + selectedSize(this.#history, end.row!, selection);
      if (count > 0 && grown >= sizeMax) break;
      size = grown;
      main = this.#history.rowMain(end.row!);
      count++;
    }
    const isLast = count === this.#left;
    const isComplete = isLast || this.#history.rowMain(end.row!) > main;
    return this.#take(count, end, header, isComplete ? main : 0, isLast ? size - FRAGMENT_MARK_SIZE : size);
  }

  /** The whole response as one message. */
  body(header: Uint8Array): WatchBody {
    const size = header.length + watchIdSize(this.#recipient.id) + this.size;
    return this.#take(this.#left, this.#rows, header, this.#lastMain, size);
  }

  /**
   * Consumes the next `count` events and returns a message that encodes them on demand. The following message begins at
   * `end`, and may be requested while this one is still being read.
   */
  #take(count: number, end: RowReader, header: Uint8Array, completeRevision: number, size: number): WatchBody {
    const { id, selection } = this.#recipient;
    const history = this.#history;
    const first = this.#rows.copy();
    this.#rows = end;
    this.#left -= count;
    const isFragment = this.#left > 0;
    const head = new Uint8Array(header.length + watchIdSize(id) + (isFragment ? FRAGMENT_MARK_SIZE : 0));
    head.set(header);
    const headEnd = writeWatchId(id, head, header.length);
    if (isFragment) writeFragmentMark(head, headEnd);
    let rows = first.copy();
    let left = count;
    // `spans` is the unsent part of the head, or of an event that did not fit. `spanStart` is an offset in `spans[0]`.
    let spans: Span[] = [spanOf(head)];
    let spanStart = 0;
    const window = new ValueWindow(history, "scan");
    // The number of upcoming events whose values `window` keeps in memory, not counting the event in `spans`.
    let loadedCount = 0;
    return {
      size,
      headSize: head.length,
      completeRevision,
      tail: count < this.eventCount
        ? undefined
        : { identity: this.#identity, size: this.size, tryCopyTo: (target) => this.#tryCopy(first.copy(), target) },
      read: (target) => {
        let at = 0;
        while (at < target.length) {
          if (spans.length > 0) {
            const spanEnd = Math.min(spans[0].size, spanStart + target.length - at);
            spans[0].copy(spanStart, spanEnd, target, at);
            at += spanEnd - spanStart;
            spanStart = spanEnd < spans[0].size ? spanEnd : 0;
            if (spanStart === 0) spans.shift();
          } else if (left === 0) break;
          else if (!this.checkIntact()) throw new CompactedError();
          else {
            if (loadedCount === 0 && history.hasStubs) loadedCount = this.#load(window, rows.copy(), left);
            if (window.error !== undefined) throw window.error;
            if (window.wait !== undefined) break;
            while (!isSelected(history, rows.row!, selection)) rows.next();
            const row = rows.row!;
            const eventSize = selectedSize(history, row, selection);
            if (eventSize <= target.length - at) at = writeSelected(history, row, selection, target, at);
            else if (at > 0) break;
            else {
              // The event's values may be evicted while the client pauses, so a window holds them even if they are
              // cached.
              if (loadedCount === 0) loadedCount = this.#load(window, rows.copy(), 1);
              spans = eventSpans(history, row, previousRow(history, row, selection));
            }
            rows.next();
            left--;
            if (loadedCount > 0) loadedCount--;
          }
          if (loadedCount === 0 && spans.length === 0) window.close();
        }
        return at;
      },
      whenReadable: () => window.wait ?? Promise.resolve(),
      rewind: () => {
        rows = first.copy();
        left = count;
        spans = [spanOf(head)];
      },
      close: () => {
        window.close();
        spans = [];
        left = 0;
      },
    };
  }

  #tryCopy(rows: RowReader, target: Uint8Array): boolean {
    const { selection } = this.#recipient;
    const history = this.#history;
    if (!this.checkIntact()) return false;
    for (let at = 0; at < target.length; rows.next()) {
      const row = rows.row!;
      if (!isSelected(history, row, selection)) continue;
      if (!history.isInMemory(row) || !history.isInMemory(previousRow(history, row, selection))) return false;
      at = writeSelected(history, row, selection, target, at);
    }
    return true;
  }

  /** Loads the values of the next events, `countMax` at most, and returns how many events that is. */
  #load(window: ValueWindow, rows: RowReader, countMax: number): number {
    const { selection } = this.#recipient;
    const history = this.#history;
    const wanted: number[] = [];
    let count = 0;
    for (let size = 0; count < Math.min(countMax, VALUE_WINDOW_ROWS) && size < VALUE_WINDOW_SIZE; rows.next()) {
      const row = rows.row!;
      if (!isSelected(history, row, selection)) continue;
      wanted.push(row, previousRow(history, row, selection));
      size += selectedSize(history, row, selection);
      count++;
    }
    window.load(wanted);
    return count;
  }
}
