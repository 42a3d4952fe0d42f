import { RingBuffer } from "../base/ring_buffer.ts";
import { type Message, MessageType } from "../cluster/raft/mod.ts";

/**
 * Limits on the number and total size of peer messages that wait for the next iteration (turn) of the member's main
 * loop. Further messages are dropped, as if the network had lost them.
 */
export const INBOX_MESSAGES_MAX = 4096;
export const INBOX_SIZE_MAX = 64 * 1024 * 1024;

/**
 * Messages from other members, and reports about them, since the last turn. If the inbox is full, a message is dropped
 * as if the network had lost it.
 */
export class Inbox {
  readonly #messages = new RingBuffer<Message>();
  #size = 0;
  /** The number of messages dropped because the inbox was full. */
  droppedCount = 0;
  /** The members to which messages were lost, and those whose process has ended. Each is in a set at most once. */
  readonly unreachable = new Set<bigint>();
  readonly gone = new Set<bigint>();
  /** The outcomes of snapshots that were sent. This needs no limit, because each transfer has one. */
  readonly snapshotReports: { readonly id: bigint; readonly hasArrived: boolean }[] = [];

  get isEmpty(): boolean {
    return this.#messages.size === 0 && !this.hasReports;
  }

  get hasReports(): boolean {
    return this.unreachable.size > 0 || this.gone.size > 0 || this.snapshotReports.length > 0;
  }

  add(message: Message): void {
    const isFull = this.#messages.size >= INBOX_MESSAGES_MAX || this.#size >= INBOX_SIZE_MAX;
    // A snapshot message is never dropped, since it owns a received database file. Disk space limits their number.
    if (isFull && message.type !== MessageType.SNAPSHOT) {
      this.droppedCount++;
      return;
    }
    this.#messages.push(message);
    this.#size += sizeOf(message);
  }

  /** Removes and returns the oldest message, or undefined if there is none. */
  next(): Message | undefined {
    const message = this.#messages.shift();
    if (message !== undefined) this.#size -= sizeOf(message);
    return message;
  }
}

function sizeOf({ entries, context }: Message): number {
  let size = context.length;
  for (let i = 0; i < entries.length; i++) size += entries[i].data.length;
  return size;
}
