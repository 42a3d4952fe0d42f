/** One large message while a transport sends it. */

import type { EventReader } from "./event_reader.ts";
import type { EncodedEvents, WatchBody } from "./watch_body.ts";
import type { OpenEvents, OpenMessages } from "./open_messages.ts";

/** Reads its events from the store, or from their copy once there is one. */
export class LargeBody implements WatchBody {
  readonly size: number;
  readonly headSize: number;
  readonly completeRevision: number;
  readonly tail: EncodedEvents | undefined;
  readonly #messages: OpenMessages;
  readonly #head: Uint8Array;
  /** Undefined once the body is closed. */
  #events: OpenEvents | undefined;
  #reader: EventReader;
  #position = 0;

  constructor(
    messages: OpenMessages,
    events: OpenEvents,
    head: Uint8Array,
    completeRevision: number,
    tail: EncodedEvents | undefined,
  ) {
    this.#messages = messages;
    this.#events = events;
    this.#reader = events.newReader();
    this.#head = head;
    this.headSize = head.length;
    this.size = head.length + events.rows.size;
    this.completeRevision = completeRevision;
    this.tail = tail;
  }

  read(target: Uint8Array): number {
    if (this.#events === undefined) return 0;
    const size = copyFrom(this.#head, this.#position, target);
    this.#position += size;
    if (size === target.length) return size;
    const eventsSize = this.#readEvents(this.#events, target.subarray(size));
    this.#position += eventsSize;
    return size + eventsSize;
  }

  #readEvents({ bytes }: OpenEvents, target: Uint8Array): number {
    const reader = this.#reader;
    if (bytes !== undefined) {
      reader.close();
      return copyFrom(bytes, this.#position - this.headSize, target);
    }
    const size = reader.read(target);
    if (reader.error !== undefined) throw reader.error;
    return size;
  }

  whenReadable(): Promise<void> {
    return this.#reader.wait ?? Promise.resolve();
  }

  rewind(): void {
    if (this.#events === undefined) return;
    this.#reader.close();
    this.#reader = this.#events.newReader();
    this.#position = 0;
  }

  close(): void {
    if (this.#events === undefined) return;
    this.#reader.close();
    this.#messages.close(this.#events);
    this.#events = undefined;
  }
}

/** Copies as much of `source` from `start` on as fits into `target`, and returns that size. */
function copyFrom(source: Uint8Array, start: number, target: Uint8Array): number {
  const part = source.subarray(start, start + target.length);
  target.set(part);
  return part.length;
}
