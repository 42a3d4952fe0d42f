/**
 * Responses that an outbox lends to a transport instead of having them copied. A client may pause for as long as it
 * likes, so a copy for each of thousands of paused clients would take the memory that calls need.
 */

import type { Block } from "./batch.ts";
import type { EncodedEvents, WatchBody } from "./watch_body.ts";
import { watchIdSize, writeWatchId } from "./response.ts";

/** The bytes that a lent response is charged for the objects that it takes in the transport. */
export const LENT_OVERHEAD = 512;

/** A response without events. Its outbox counts it until `end`. */
export class LentMessage {
  readonly bytes: Uint8Array;
  readonly end: () => void;

  constructor(bytes: Uint8Array, end: () => void) {
    this.bytes = bytes;
    this.end = end;
  }
}

/** A watcher's message that is read from the block which all its watchers share. Its outbox counts it until `close`. */
export class LentBlock implements WatchBody {
  readonly size: number;
  readonly headSize: number;
  readonly completeRevision: number;
  readonly tail: EncodedEvents;
  readonly close: () => void;
  readonly #head: Uint8Array;
  readonly #events: Uint8Array;
  #position = 0;

  constructor(header: Uint8Array, id: number | bigint, { events, lastRevision }: Block, close: () => void) {
    this.#head = new Uint8Array(header.length + watchIdSize(id));
    this.#head.set(header);
    writeWatchId(id, this.#head, header.length);
    this.#events = events;
    this.headSize = this.#head.length;
    this.size = this.headSize + events.length;
    this.completeRevision = lastRevision;
    this.close = close;
    this.tail = {
      identity: events,
      size: events.length,
      tryCopyTo(target) {
        target.set(events);
        return true;
      },
    };
  }

  read(target: Uint8Array): number {
    const start = this.#position;
    const end = Math.min(this.size, start + target.length);
    const head = this.#head.subarray(start, end);
    target.set(head);
    if (end > this.headSize) {
      target.set(this.#events.subarray(start + head.length - this.headSize, end - this.headSize), head.length);
    }
    this.#position = end;
    return end - start;
  }

  whenReadable(): Promise<void> {
    return Promise.resolve();
  }

  rewind(): void {
    this.#position = 0;
  }
}
