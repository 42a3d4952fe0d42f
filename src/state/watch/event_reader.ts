/** Encodes the events of one large message from the store's rows, a piece at a time. */

import { CompactedError, NO_ROW, VALUE_WINDOW_ROWS, VALUE_WINDOW_SIZE, ValueWindow } from "../mvcc/mod.ts";
import { isSelected } from "./batch.ts";
import { eventSize, eventSpans, type Span, writeEvent } from "./event.ts";
import type { RowReader } from "./row_runs.ts";
import { SELECT_PREVIOUS } from "./selection.ts";
import type { WatchedStore } from "./watched_store.ts";

/** The events of one message, as rows of a store. */
export interface EventRows {
  readonly history: WatchedStore;
  readonly selection: number;
  /** The position of the first event. Readers advance copies of it. */
  readonly first: RowReader;
  readonly count: number;
  /** The size of the encoded events. */
  readonly size: number;
  /** A compaction at a later revision removes rows that the events need. */
  readonly keptRevision: number;
}

export class EventReader {
  readonly #events: EventRows;
  readonly #hasRows: () => boolean;
  readonly #rows: RowReader;
  readonly #window: ValueWindow;
  /** The number of events that have not been begun. */
  #left: number;
  /** The unread part of an event that did not fit. `#spanStart` is an offset in its first span. */
  #spans: Span[] = [];
  #spanStart = 0;
  /** The number of upcoming events whose values `#window` keeps in memory, not counting the event in `#spans`. */
  #loadedCount = 0;
  /** Why reading has stopped: CompactedError if the rows are gone, or the error of a failed disk read. */
  error: Error | undefined = undefined;

  /** `hasRows` tells whether the store still has the rows. */
  constructor(events: EventRows, hasRows: () => boolean) {
    this.#events = events;
    this.#hasRows = hasRows;
    this.#rows = events.first.copy();
    this.#window = new ValueWindow(events.history, "scan");
    this.#left = events.count;
  }

  /** While values are being read from the disk, this is a promise that resolves when `read` can continue. */
  get wait(): Promise<void> | undefined {
    return this.#window.wait;
  }

  /** Writes the next bytes to `target` and returns their number: 0 at the end, or if `wait` or `error` is set. */
  read(target: Uint8Array): number {
    const { history, selection } = this.#events;
    const rows = this.#rows;
    let at = 0;
    while (at < target.length) {
      if (this.#spans.length > 0) at += this.#readSpan(target, at);
      else if (this.#left === 0 || !this.#prepareEvent()) break;
      else {
        while (!isSelected(history, rows.row!, selection)) rows.next();
        const row = rows.row!;
        const previous = this.#previousOf(row);
        const fits = eventSize(history, row, previous) <= target.length - at;
        if (fits) at = writeEvent(history, row, previous, target, at, history);
        else if (at > 0) break;
        else {
          // The event's values may be evicted while the client pauses, so the window holds even cached ones.
          if (this.#loadedCount === 0) this.#load(1);
          this.#spans = eventSpans(history, row, previous);
        }
        rows.next();
        this.#left--;
        if (this.#loadedCount > 0) this.#loadedCount--;
      }
      if (this.#loadedCount === 0 && this.#spans.length === 0) this.#window.close();
    }
    return at;
  }

  close(): void {
    this.#window.close();
    this.#spans = [];
    this.#left = 0;
  }

  #readSpan(target: Uint8Array, offset: number): number {
    const [span] = this.#spans;
    const start = this.#spanStart;
    const end = Math.min(span.size, start + target.length - offset);
    span.copy(start, end, target, offset);
    this.#spanStart = end < span.size ? end : 0;
    if (end === span.size) this.#spans.shift();
    return end - start;
  }

  /** Loads the next event's values if necessary. Returns false if it cannot be encoded now. */
  #prepareEvent(): boolean {
    if (!this.#hasRows()) this.error = new CompactedError();
    else {
      if (this.#loadedCount === 0 && this.#events.history.hasStubs) this.#load(this.#left);
      this.error = this.#window.error;
    }
    return this.error === undefined && this.wait === undefined;
  }

  /** The message's size is already sent, so an event keeps its prev_kv even if that has been compacted since. */
  #previousOf(row: number): number {
    const { history, selection, keptRevision } = this.#events;
    return (selection & SELECT_PREVIOUS) === 0 ? NO_ROW : history.previousKvRow(row, keptRevision);
  }

  /** Loads the values of the next events, `countMax` at most. */
  #load(countMax: number): void {
    const { history, selection } = this.#events;
    const rows = this.#rows.copy();
    const wanted: number[] = [];
    let count = 0;
    for (let size = 0; count < Math.min(countMax, VALUE_WINDOW_ROWS) && size < VALUE_WINDOW_SIZE; rows.next()) {
      const row = rows.row!;
      if (!isSelected(history, row, selection)) continue;
      const previous = this.#previousOf(row);
      wanted.push(row, previous);
      size += eventSize(history, row, previous);
      count++;
    }
    this.#window.load(wanted);
    this.#loadedCount = count;
  }
}
