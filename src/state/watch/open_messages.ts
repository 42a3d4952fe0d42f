/**
 * The large messages that transports have taken and not finished. Such a message cannot be withdrawn, since its size
 * precedes it: if its rows were removed, the whole stream would have to be reset. So its rows are pinned. A client may
 * pause for ever, so once a compaction or a snapshot needs the pin, the events are copied and the pin is released.
 *
 * The copy is of the whole message, because a transport may rewind it, and because all watchers of the same events
 * share it, however far each has read.
 */

import { uninitializedBytes } from "../../base/memory/native_bytes.ts";
import { EventReader, type EventRows } from "./event_reader.ts";
import type { HistoryPin, WatchedStore } from "./watched_store.ts";

/** The most bytes in all copies together. A message that does not fit is not copied, and fails if its rows are gone. */
export const WATCH_COPIED_SIZE_MAX = 64 << 20;
/** The bytes that one step copies. */
const WATCH_COPY_STEP_SIZE = 128 << 10;

/** The events of one or more open messages. */
export class OpenEvents {
  readonly rows: EventRows;
  /** Events with the same identity and part have the same bytes. */
  readonly identity: object;
  readonly part: string;
  messageCount = 0;
  pin: HistoryPin | undefined;
  /** The encoded events, once they are copied completely. */
  bytes: Uint8Array | undefined = undefined;

  constructor(rows: EventRows, identity: object, part: string) {
    this.rows = rows;
    this.identity = identity;
    this.part = part;
    this.pin = rows.history.pin(rows.keptRevision);
  }

  get isCompacted(): boolean {
    return this.rows.history.compactRevision > this.rows.keptRevision;
  }

  newReader(): EventReader {
    return new EventReader(this.rows, () => this.pin !== undefined || !this.isCompacted);
  }
}

/** A copy that is being made. */
interface Copy {
  readonly events: OpenEvents;
  readonly reader: EventReader;
  readonly bytes: Uint8Array;
  filledSize: number;
}

export class OpenMessages {
  readonly #current: { readonly history: WatchedStore };
  readonly #byIdentity = new Map<object, Map<string, OpenEvents>>();
  /** Pinned events that nothing waits for. */
  readonly #pinned = new Set<OpenEvents>();
  /** Pinned events that are to be copied, one at a time and in order. */
  readonly #due = new Set<OpenEvents>();
  #copy: Copy | undefined = undefined;
  /** The bytes of the complete copies. */
  #copiedSize = 0;
  /** The compact revision at which `#pinned` was last reviewed. It is undefined if a review is due regardless. */
  #reviewedRevision: number | undefined = undefined;

  /** `current.history` is the store that the hub serves. A snapshot replaces it. */
  constructor(current: { readonly history: WatchedStore }) {
    this.#current = current;
  }

  /** Opens a message, whose rows must be intact. `offset` is the number of its response's events that precede it. */
  open(rows: EventRows, identity: object, offset: number): OpenEvents {
    const part = `${offset} ${rows.count} ${rows.size}`;
    let parts = this.#byIdentity.get(identity);
    if (parts === undefined) this.#byIdentity.set(identity, parts = new Map());
    let events = parts.get(part);
    if (events === undefined) {
      parts.set(part, events = new OpenEvents(rows, identity, part));
      (this.#isOvertaken(events) ? this.#due : this.#pinned).add(events);
    }
    events.messageCount++;
    return events;
  }

  close(events: OpenEvents): void {
    if (--events.messageCount > 0) return;
    const parts = this.#byIdentity.get(events.identity)!;
    parts.delete(events.part);
    if (parts.size === 0) this.#byIdentity.delete(events.identity);
    this.#unpin(events);
    this.#copiedSize -= events.bytes?.length ?? 0;
    events.bytes = undefined;
  }

  onStoreReplaced(): void {
    this.#reviewedRevision = undefined;
  }

  /** A copy that waits for the disk continues in the first step after the read. */
  get hasWork(): boolean {
    return this.#isReviewDue || (this.#due.size > 0 && this.#copy?.reader.wait === undefined);
  }

  step(): void {
    if (this.#isReviewDue) this.#review();
    const copy = this.#copy ??= this.#beginCopy();
    if (copy === undefined || copy.reader.wait !== undefined) return;
    const { events, reader, bytes } = copy;
    copy.filledSize += reader.read(bytes.subarray(copy.filledSize, copy.filledSize + WATCH_COPY_STEP_SIZE));
    if (copy.filledSize === bytes.length) {
      events.bytes = bytes;
      this.#copiedSize += bytes.length;
      this.#unpin(events);
    } else if (reader.error !== undefined) this.#unpin(events);
  }

  get #isReviewDue(): boolean {
    return this.#pinned.size > 0 && this.#reviewedRevision !== this.#current.history.compactRevision;
  }

  #review(): void {
    this.#reviewedRevision = this.#current.history.compactRevision;
    for (const events of this.#pinned) {
      if (!this.#isOvertaken(events)) continue;
      this.#pinned.delete(events);
      this.#due.add(events);
    }
  }

  /** Whether the pin delays a compaction, or keeps the files of a replaced store open. */
  #isOvertaken(events: OpenEvents): boolean {
    return events.isCompacted || events.rows.history !== this.#current.history;
  }

  #beginCopy(): Copy | undefined {
    for (const events of this.#due) {
      const { size } = events.rows;
      if (this.#copiedSize + size > WATCH_COPIED_SIZE_MAX) this.#unpin(events);
      else return { events, reader: events.newReader(), bytes: uninitializedBytes(size), filledSize: 0 };
    }
    return undefined;
  }

  #unpin(events: OpenEvents): void {
    events.pin?.release();
    events.pin = undefined;
    this.#pinned.delete(events);
    this.#due.delete(events);
    if (this.#copy?.events !== events) return;
    this.#copy.reader.close();
    this.#copy = undefined;
  }
}
