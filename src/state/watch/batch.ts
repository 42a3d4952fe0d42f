import { assert } from "../../base/assert.ts";
import { partitionPoint } from "../../base/binary_search.ts";
import { uninitializedBytes } from "../../base/memory/native_bytes.ts";
import { WATCH_BLOCK_SIZE_MAX } from "./limits.ts";
import { DeferredCopy, NO_ROW } from "../mvcc/mod.ts";
import { eventSize, writeEvent } from "./event.ts";
import type { Copier, WatchedStore } from "./watched_store.ts";
import { addRow, RowReader } from "./row_runs.ts";
import { SELECT_NO_DELETES, SELECT_NO_PUTS, SELECT_PREVIOUS, SELECTION_COUNT } from "./selection.ts";

/** The most revisions in one response to a watcher that is catching up, as in etcd. */
export const WATCH_BATCH_REVISIONS_MAX = 1000;
/** A response to a watcher that is catching up takes no further revision once it has this many bytes. */
const WATCH_BATCH_SIZE = 128 << 10;
/** Replaces WATCH_BATCH_SIZE for a response that is too large to be encoded at once. etcd has no such limit. */
const WATCH_LARGE_BATCH_SIZE = 16 << 20;

/**
 * The encoded events of one response, shared by all watchers that get the same events. Once `copy` is complete, the
 * bytes do not change while the block is queued or lent.
 */
export class Block {
  /** The revision to report in the response header. */
  readonly revision: number;
  readonly events: Uint8Array;
  readonly eventCount: number;
  /** The first revision that the block covers. A watcher that is not sent the block must resume from it. */
  readonly firstRevision: number;
  /** After this block, a watcher has every event up to this revision. */
  readonly lastRevision: number;
  /** This is set if some values had to be read from the disk. The block is sent once the copy is complete. */
  readonly copy: DeferredCopy | undefined;

  constructor(
    revision: number,
    events: Uint8Array,
    eventCount: number,
    firstRevision: number,
    lastRevision: number,
    copy?: DeferredCopy,
  ) {
    this.copy = copy;
    this.revision = revision;
    this.firstRevision = firstRevision;
    this.lastRevision = lastRevision;
    this.events = events;
    this.eventCount = eventCount;
  }
}

/** The size of the reused buffer for published events. */
export const WATCH_EVENT_BUFFER_SIZE = 1 << 20;
/** The smallest event that uses the reused buffer. Smaller arrays are cheap to allocate. */
const WATCH_BUFFERED_EVENT_SIZE_MIN = 1000;

/**
 * Caches the encoded events of the revision being published, so that each is encoded once even if it matches several
 * watched keys and ranges. Most events are sent in the event-loop iteration that publishes them, so large ones are
 * allocated from one reused buffer. Separate arrays would be most of the garbage that an update creates. While a slow
 * client keeps that buffer full, events get their own arrays.
 */
export class EventCache {
  readonly #events = new Map<number, Uint8Array>();
  readonly #identities = new Map<number, object>();
  #buffer: Uint8Array | undefined = undefined;
  #usedSize = 0;
  /** The deferred copies that write into the buffer. One may still be running after its outbox has dropped it. */
  readonly #copies: DeferredCopy[] = [];

  /** Allows the buffer to be overwritten. Call it only when no outbox holds an event of this cache. */
  recycle(): void {
    assert(this.#events.size === 0, "events are recycled between revisions");
    if (this.#usedSize === 0 || this.#copies.some((copy) => copy.wait !== undefined)) return;
    this.#usedSize = this.#copies.length = 0;
  }

  /** Forgets the cached events before the next revision is published. */
  clear(): void {
    if (this.#events.size > 0) this.#events.clear();
    if (this.#identities.size > 0) this.#identities.clear();
  }

  /** Returns an object that stands for an event which is too large to be cached. */
  identity(row: number, selection: number): object {
    return identityIn(this.#identities, row * 2 + (selection & SELECT_PREVIOUS));
  }

  get(history: WatchedStore, row: number, selection: number): Uint8Array {
    const withPrevious = selection & SELECT_PREVIOUS;
    const name = row * 2 + withPrevious;
    let event = this.#events.get(name);
    if (event === undefined) {
      event = this.#allocate(selectedSize(history, row, selection));
      writeSelected(history, row, selection, event, 0);
      this.#events.set(name, event);
    }
    return event;
  }

  /** Allocates a deferred copy for events whose values are on disk. */
  defer(history: WatchedStore, size: number): DeferredCopy {
    const usedSize = this.#usedSize;
    const copy = new DeferredCopy(history, this.#allocate(size));
    if (this.#usedSize > usedSize) this.#copies.push(copy);
    return copy;
  }

  #allocate(size: number): Uint8Array {
    const start = this.#usedSize;
    if (size < WATCH_BUFFERED_EVENT_SIZE_MIN || start + size > WATCH_EVENT_BUFFER_SIZE) return new Uint8Array(size);
    this.#buffer ??= new Uint8Array(WATCH_EVENT_BUFFER_SIZE);
    return this.#buffer.subarray(start, this.#usedSize += size);
  }
}

function identityIn(identities: Map<number, object>, name: number): object {
  let identity = identities.get(name);
  if (identity === undefined) identities.set(name, identity = {});
  return identity;
}

/** Events counted by kind, with their encoded sizes and what prev_kv adds to them. */
class EventSums {
  putCount = 0;
  deleteCount = 0;
  putSize = 0;
  putPrevious = 0;
  deleteSize = 0;
  deletePrevious = 0;

  count(history: WatchedStore, row: number, countsPrevious: boolean): void {
    const size = eventSize(history, row, NO_ROW);
    const previous = countsPrevious ? history.previousKvRow(row) : NO_ROW;
    const added = previous === NO_ROW ? 0 : eventSize(history, row, previous) - size;
    if (history.isTombstone(row)) {
      this.deleteCount++;
      this.deleteSize += size;
      this.deletePrevious += added;
    } else {
      this.putCount++;
      this.putSize += size;
      this.putPrevious += added;
    }
  }

  selectedCount(selection: number): number {
    return ((selection & SELECT_NO_PUTS) !== 0 ? 0 : this.putCount) +
      ((selection & SELECT_NO_DELETES) !== 0 ? 0 : this.deleteCount);
  }

  selectedSize(selection: number): number {
    const withPrevious = (selection & SELECT_PREVIOUS) !== 0;
    let size = 0;
    if ((selection & SELECT_NO_PUTS) === 0) size += this.putSize + (withPrevious ? this.putPrevious : 0);
    if ((selection & SELECT_NO_DELETES) === 0) size += this.deleteSize + (withPrevious ? this.deletePrevious : 0);
    return size;
  }
}

/** A revision boundary inside a batch, at which a watcher starts that does not want the earlier revisions. */
export class BatchPosition {
  /** The first revision after the boundary. */
  readonly main: number;
  /** The index in the batch's row list at which that revision begins. */
  readonly start: number;
  /** The counts and sizes of the events before the boundary. */
  readonly before: EventSums;
  readonly blocks: (Block | undefined)[] = new Array(SELECTION_COUNT).fill(undefined);

  constructor(main: number, start: number, before: EventSums) {
    this.main = main;
    this.start = start;
    this.before = before;
  }
}

/**
 * The rows found for one watched key or range, as whole revisions in order, and the responses encoded from them. Rows
 * are numbers until they are encoded, so a batch is small however large the values are.
 */
export class Batch extends EventSums {
  firstMain = 0;
  lastMain = 0;
  /** Whether the sizes of prev_kv are counted, so that the events can be sent with them. */
  readonly countsPrevious: boolean;
  /** The CPU time spent on this batch so far, expressed as the number of bytes that could be encoded in that time. */
  encodedSize = 0;
  readonly #compactRevision: number;
  /** The row ids of the batch's events, run-length encoded as described in row_runs.ts. */
  readonly #rows: number[] = [];
  #lastRow = NO_ROW;
  #revisionCount = 0;
  #block: Block | undefined = undefined;
  // The encoded events for each selection (a combination of filters and prev_kv, see selection.ts). Selection 0, with
  // no options, is by far the most frequent, and uses `#block` instead.
  #otherBlocks: (Block | undefined)[] | undefined = undefined;
  // The start of each revision but the first. The list is built when a watcher first needs it.
  #marks: BatchPosition[] | undefined = undefined;
  #identities: Map<number, object> | undefined = undefined;

  constructor(history: WatchedStore, countsPrevious: boolean) {
    super();
    this.#compactRevision = history.compactRevision;
    this.countsPrevious = countsPrevious;
  }

  /** The length of the packed row list, as a measure of the batch's memory. */
  get heldCount(): number {
    return this.#rows.length;
  }

  /**
   * Whether the batch fills a response, so that the next revision starts another. Small events are encoded once for all
   * watchers, in blocks that stay small. A batch that is too large for a block is streamed from the store for each
   * watcher, so it may grow as large as etcd's responses. Clients get it as one response, or as fragments if they asked
   * for them.
   */
  get isFull(): boolean {
    if (this.#revisionCount >= WATCH_BATCH_REVISIONS_MAX) return true;
    const size = this.selectedSize(SELECT_PREVIOUS);
    return size > WATCH_BLOCK_SIZE_MAX ? size >= WATCH_LARGE_BATCH_SIZE : size >= WATCH_BATCH_SIZE;
  }

  /** Returns whether a compaction may have removed the batch's rows or their prev_kv, so that it cannot be encoded. */
  isStale(history: WatchedStore): boolean {
    return history.compactRevision !== this.#compactRevision && this.firstMain <= history.compactRevision;
  }

  /** Appends a row of revision `main`. Rows must be added in order. */
  add(history: WatchedStore, row: number, main: number): void {
    if (this.#revisionCount === 0) this.firstMain = main;
    // A run of consecutive rows never spans revisions, so that a watcher can start reading at any revision.
    if (this.#revisionCount > 0 && main === this.lastMain) addRow(this.#rows, row, this.#lastRow);
    else {
      this.#rows.push(row);
      this.#revisionCount++;
    }
    this.#lastRow = row;
    this.lastMain = main;
    this.count(history, row, this.countsPrevious);
  }

  /**
   * Returns where the events from `minRevision` on begin, or undefined for the start of the batch. `minRevision` must
   * not exceed `lastMain`.
   */
  markAt(history: WatchedStore, minRevision: number): BatchPosition | undefined {
    if (minRevision <= this.firstMain) return undefined;
    const marks = this.#marks ??= this.#makeMarks(history);
    return marks[Math.min(partitionPoint(marks, (mark) => mark.main < minRevision), marks.length - 1)];
  }

  /** Returns the number of events that pass the filters in `selection`, counted from `mark` if it is given. */
  eventCount(selection: number, mark: BatchPosition | undefined): number {
    return this.selectedCount(selection) - (mark === undefined ? 0 : mark.before.selectedCount(selection));
  }

  /** Size of the encoded events. */
  size(selection: number, mark: BatchPosition | undefined): number {
    return this.selectedSize(selection) - (mark === undefined ? 0 : mark.before.selectedSize(selection));
  }

  rows(mark: BatchPosition | undefined): RowReader {
    return new RowReader(this.#rows, mark === undefined ? 0 : mark.start);
  }

  /** Returns the same object for all watchers that get the same events, as `block` would. */
  identity(selection: number, mark: BatchPosition | undefined, cache: EventCache | undefined): object {
    if (cache !== undefined && this.putCount + this.deleteCount === 1) return cache.identity(this.#rows[0], selection);
    return identityIn(this.#identities ??= new Map(), (mark?.start ?? 0) * SELECTION_COUNT + selection);
  }

  /** Whether the selected events can be encoded without a read. */
  isInMemory(history: WatchedStore, selection: number): boolean {
    if (!history.hasStubs) return true;
    for (const rows = this.rows(undefined); rows.row !== undefined; rows.next()) {
      if (!isSelected(history, rows.row, selection)) continue;
      if (!history.isInMemory(rows.row) || !history.isInMemory(previousRow(history, rows.row, selection))) return false;
    }
    return true;
  }

  /**
   * Returns the encoded events that pass the filters in `selection`, from `mark` on if it is given. The result is
   * cached for each selection, so `revision`, which is for the response header, must be the same in every call.
   */
  block(
    history: WatchedStore,
    selection: number,
    mark: BatchPosition | undefined,
    revision: number,
    cache: EventCache | undefined,
  ): Block {
    if (mark !== undefined) return mark.blocks[selection] ??= this.#cut(history, selection, mark, revision);
    let block = selection === 0 ? this.#block : this.#otherBlocks?.[selection];
    if (block !== undefined) return block;
    const size = this.size(selection, undefined);
    const copy = this.isInMemory(history, selection)
      ? undefined
      : cache?.defer(history, size) ?? new DeferredCopy(history, uninitializedBytes(size));
    const events = copy === undefined && cache !== undefined && this.putCount + this.deleteCount === 1
      ? cache.get(history, this.#rows[0], selection)
      : this.#encode(history, selection, copy?.bytes ?? uninitializedBytes(size), copy ?? history);
    const eventCount = this.eventCount(selection, undefined);
    block = new Block(revision, events, eventCount, this.firstMain, this.lastMain, copy?.start("scan"));
    if (selection === 0) this.#block = block;
    else {
      this.#otherBlocks ??= new Array(SELECTION_COUNT).fill(undefined);
      this.#otherBlocks[selection] = block;
    }
    return block;
  }

  /**
   * Visits only the rows before the last revision. The last may have millions of rows, while the others fill one
   * response at most.
   */
  #makeMarks(history: WatchedStore): BatchPosition[] {
    const marks: BatchPosition[] = [];
    const sums = new EventSums();
    const rows = this.rows(undefined);
    let main = this.firstMain;
    while (main !== this.lastMain) {
      sums.count(history, rows.row!, this.countsPrevious);
      rows.next();
      const next = history.rowMain(rows.row!);
      if (next === main) continue;
      main = next;
      marks.push(new BatchPosition(main, rows.item, Object.assign(new EventSums(), sums)));
    }
    return marks;
  }

  /**
   * Returns the part of the block from `mark` on. A part of less than a quarter is copied, so that a small response
   * does not keep a large buffer in memory.
   */
  #cut(history: WatchedStore, selection: number, mark: BatchPosition, revision: number): Block {
    const { events, copy } = this.block(history, selection, undefined, revision, undefined);
    const size = this.size(selection, mark);
    const start = events.length - size;
    const eventCount = this.eventCount(selection, mark);
    if (start <= size * 3 || copy?.isComplete === false) {
      return new Block(revision, events.subarray(start), eventCount, mark.main, this.lastMain, copy);
    }
    // Count the copy at four times its size: copying into newly allocated memory takes about four times as long as
    // encoding the same bytes.
    this.encodedSize += size * 4;
    return new Block(revision, events.slice(start), eventCount, mark.main, this.lastMain);
  }

  #encode(history: WatchedStore, selection: number, events: Uint8Array, copier: Copier): Uint8Array {
    let at = 0;
    for (const rows = this.rows(undefined); rows.row !== undefined; rows.next()) {
      if (isSelected(history, rows.row, selection)) {
        at = writeSelected(history, rows.row, selection, events, at, copier);
      }
    }
    assert(at === events.length, "events are as large as was counted");
    this.encodedSize += at;
    return events;
  }
}

export function isSelected(history: WatchedStore, row: number, selection: number): boolean {
  return (selection & (history.isTombstone(row) ? SELECT_NO_DELETES : SELECT_NO_PUTS)) === 0;
}

export function selectedSize(history: WatchedStore, row: number, selection: number): number {
  return eventSize(history, row, previousRow(history, row, selection));
}

export function writeSelected(
  history: WatchedStore,
  row: number,
  selection: number,
  target: Uint8Array,
  offset: number,
  copier: Copier = history,
): number {
  return writeEvent(history, row, previousRow(history, row, selection), target, offset, copier);
}

/** The row of the prev_kv that an event has in this selection, or NO_ROW. */
export function previousRow(history: WatchedStore, row: number, selection: number): number {
  return (selection & SELECT_PREVIOUS) === 0 ? NO_ROW : history.previousKvRow(row);
}
