import { assert } from "../base/assert.ts";
import { RingBuffer } from "../base/ring_buffer.ts";
import {
  type Entry,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  type Ready,
  type Snapshot,
} from "../cluster/raft/mod.ts";

/**
 * A write takes no further Ready once its entries have this size. The backlog after a stall is thus written in pieces,
 * and encoding one piece neither blocks the thread for long nor doubles the backlog's memory.
 */
const APPEND_SIZE = 4 << 20;
/** The approximate memory of an entry besides its data, in bytes. */
const ENTRY_MEMORY_SIZE = 256;

/** The content of one write to the WAL. Several consecutive Readys may have been merged into it. */
export interface Append {
  /** A snapshot that replaces the log. It is written before the entries. */
  snapshot: Snapshot | undefined;
  entries: Entry[];
  /** The memory that the entries take, in bytes. */
  size: number;
  /** Whether one of the entries changes the membership. */
  hasChange: boolean;
  hardState: HardState | undefined;
  mustSync: boolean;
  /** The messages that may be sent once this write and all earlier ones are durable. */
  readonly messages: Message[];
}

export function newAppend(): Append {
  return {
    snapshot: undefined,
    entries: [],
    size: 0,
    hasChange: false,
    hardState: undefined,
    mustSync: false,
    messages: [],
  };
}

/** Holds what Raft has handed out and the WAL has not begun to write, as a sequence of writes. */
export class AppendQueue {
  /** The memory that the queued entries take, in bytes. */
  size = 0;
  /** The write into which the next Ready is merged. The writes in `#full` precede it. */
  last: Append = newAppend();
  readonly #full = new RingBuffer<Append>();

  get first(): Append {
    return this.#full.peek() ?? this.last;
  }

  add({ snapshot, entries, hardState, mustSync }: Ready): void {
    if (snapshot !== undefined) this.#supersede(snapshot);
    else if (this.last.size >= APPEND_SIZE && entries.length > 0) {
      this.#full.push(this.last);
      this.last = newAppend();
    }
    const { last } = this;
    let size = 0;
    for (const entry of entries) {
      last.entries.push(entry);
      size += entry.data.length + ENTRY_MEMORY_SIZE;
      if (entry.type !== EntryType.NORMAL) last.hasChange = true;
    }
    last.size += size;
    this.size += size;
    if (hardState !== undefined) last.hardState = hardState;
    if (mustSync) last.mustSync = true;
  }

  /**
   * Adds a message to the last write. It replaces a waiting message of the same type for the same member, which it
   * makes needless. Otherwise each append and heartbeat during a stall would leave a message in memory.
   */
  addMessage(message: Message): void {
    const { messages } = this.last;
    const { type, to, term, index } = message;
    for (let i = 0; i < messages.length; i++) {
      const earlier = messages[i];
      if (earlier.type !== type || earlier.to !== to || earlier.snapshot !== undefined) continue;
      // An append that arrives late is acknowledged with a lower index than the one before it.
      const isLower = type === MessageType.APPEND_RESPONSE && term === earlier.term && index < earlier.index;
      if (isLower) return;
      // The new message goes last, so that the messages leave in the order in which Raft made them.
      messages.splice(i, 1);
      break;
    }
    messages.push(message);
  }

  /** Removes and returns the first write. */
  shift(): Append {
    const { first } = this;
    if (this.#full.shift() === undefined) this.last = newAppend();
    this.size -= first.size;
    assert(this.size >= this.last.size, "the size of the queue is that of its writes");
    return first;
  }

  /** Replaces all queued entries by a snapshot that covers them. The waiting messages are still sent. */
  #supersede(snapshot: Snapshot): void {
    const messages: Message[] = [];
    while (this.#full.size > 0) messages.push(...this.shift().messages);
    messages.push(...this.shift().messages);
    this.last = { ...newAppend(), snapshot, messages };
  }
}
