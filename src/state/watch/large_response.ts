import {
  type Batch,
  type BatchPosition,
  type EventCache,
  isSelected,
  previousRow,
  selectedSize,
  writeSelected,
} from "./batch.ts";
import { LargeBody } from "./large_body.ts";
import type { OpenMessages } from "./open_messages.ts";
import type { EncodedEvents, WatchBody } from "./watch_body.ts";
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

/**
 * A response too large to be encoded at once: the rows are remembered, and encoded when the client takes them. The rows
 * are not pinned while it is queued. If a compaction removes them, the watcher is cancelled like any other slow
 * watcher. A message that a transport has taken is completed first: see open_messages.ts.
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
  readonly #messages: OpenMessages;
  /** A compaction at a later revision removes rows that the response needs. */
  readonly #keptRevision: number;
  // The next row to send, and the number of events that remain.
  #rows: RowReader;
  #left: number;

  constructor(
    history: WatchedStore,
    messages: OpenMessages,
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
    this.#messages = messages;
    // Even a compaction at the first revision removes some rows: the keys' previous values, and rows that the same
    // transaction overwrote. If that compaction has already happened, the batch does not contain them.
    const isMixed = batch.putCount > 0 && batch.deleteCount > 0;
    const dependsOnEarlier = isMixed || (recipient.selection & SELECT_PREVIOUS) !== 0;
    this.#keptRevision = this.#firstMain - (dependsOnEarlier && history.compactRevision < this.#firstMain ? 1 : 0);
    this.#rows = batch.rows(mark);
    this.#left = this.eventCount;
  }

  /** Returns whether the store still has all rows that this response needs. */
  checkIntact(): boolean {
    return this.#history.compactRevision <= this.#keptRevision;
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
    const first = this.#rows.copy();
    const offset = this.eventCount - this.#left;
    this.#rows = end;
    this.#left -= count;
    const isFragment = this.#left > 0;
    const head = new Uint8Array(header.length + watchIdSize(id) + (isFragment ? FRAGMENT_MARK_SIZE : 0));
    head.set(header);
    const headEnd = writeWatchId(id, head, header.length);
    if (isFragment) writeFragmentMark(head, headEnd);
    const history = this.#history;
    const rows = { history, selection, first, count, size: size - head.length, keptRevision: this.#keptRevision };
    const tail: EncodedEvents | undefined = count < this.eventCount
      ? undefined
      : { identity: this.#identity, size: this.size, tryCopyTo: (target) => this.#tryCopy(first.copy(), target) };
    const events = this.#messages.open(rows, this.#identity, offset);
    return new LargeBody(this.#messages, events, head, completeRevision, tail);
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
}
