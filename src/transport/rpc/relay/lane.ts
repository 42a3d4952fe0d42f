import type { BudgetShare } from "../../admission/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { BufferPool } from "../../../base/memory/buffer_pool.ts";
import { copyBytes } from "../../../base/memory/native_bytes.ts";
import { ByteQueue } from "./byte_queue.ts";
import { RELAY_BACKLOG_SIZE_MIN } from "./limits.ts";
import { type Link, NO_ROOM, type Sender } from "./link.ts";
import { RECORD_HEAD_SIZE } from "./records.ts";

/**
 * A busy core thread keeps most requests for a moment, so their buffers are reused. Those of responses are not, since a
 * client's budget is charged for their whole size.
 */
const requestBuffers = new BufferPool();

/**
 * One end of a lane, the channel that carries one client connection's records between two threads. Records arrive in
 * order, and may be larger than the shared ring buffer through which they pass.
 */
export abstract class Lane implements Sender {
  readonly id: number;
  readonly share: BudgetShare;
  protected readonly link: Link;
  /** Outgoing records that wait for space in the ring, and incoming records that are incomplete or not handled yet. */
  protected readonly unsent: ByteQueue;
  protected readonly unread: ByteQueue;
  /** Bytes of all records that were sent. */
  protected sentSize = 0;
  protected isClosed = false;
  #isWaiting = false;

  constructor(link: Link, id: number, share: BudgetShare, thread: "front" | "core") {
    this.link = link;
    this.id = id;
    this.share = share;
    const requests = new ByteQueue(share, RELAY_BACKLOG_SIZE_MIN, requestBuffers);
    const responses = new ByteQueue(share);
    this.unsent = thread === "front" ? requests : responses;
    this.unread = thread === "front" ? responses : requests;
  }

  /** Handles a record, whose bytes are valid until this returns. Returns false if the next record has to wait. */
  protected abstract take(kind: number, id: number, number: number, bytes: Uint8Array): boolean;

  /**
   * Sends a record without checking the client's memory limit, so the record must be small, or covered by another
   * reservation. `bytes` are copied.
   */
  send(kind: number, id: number, number = 0, bytes: Uint8Array = EMPTY_BYTES): void {
    if (!this.#sendAtOnce(kind, id, number, bytes)) this.#keep(kind, id, number, bytes);
  }

  /** Like `send`, but returns false and sends nothing if queuing the record would exceed the client's memory limit. */
  trySend(kind: number, id: number, number: number, bytes: Uint8Array): boolean {
    if (this.#sendAtOnce(kind, id, number, bytes)) return true;
    if (!this.unsent.admit(RECORD_HEAD_SIZE + bytes.length)) return false;
    this.#keep(kind, id, number, bytes);
    return true;
  }

  sendFrame(sizeMax: number): boolean {
    return this.#isWaiting = this.sendUnsent(sizeMax);
  }

  /** Writes one frame of unsent records, of at most `sizeMax` bytes. Returns whether more remain. */
  protected sendUnsent(sizeMax: number): boolean {
    const { bytes, start, size } = this.unsent;
    if (size === 0) return false;
    const slice = bytes.subarray(start, start + Math.min(size, sizeMax));
    this.link.writeFrame(this.id, slice);
    this.unsent.drop(slice.length);
    return slice.length < size;
  }

  protected awaitRoom(): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    this.link.wait(this);
  }

  /** Handles the records of a frame, after those that came before, and keeps the rest. */
  receive(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    if (this.unread.size === 0) return this.keepUnread(bytes, this.#takeRecords(bytes, view, start, end), end);
    this.keepUnread(bytes, start, end);
    this.takeUnread();
  }

  protected keepUnread(bytes: Uint8Array, start: number, end: number): void {
    if (start === end || this.isClosed) return;
    const at = this.unread.claim(end - start);
    copyBytes(bytes, start, end, this.unread.bytes, at);
  }

  protected takeUnread(): void {
    const { bytes, view, start, end } = this.unread;
    const reached = this.#takeRecords(bytes, view, start, end);
    if (!this.isClosed) this.unread.drop(reached - start);
  }

  /** The connection is gone: whatever waits is dropped, and so is whatever is sent from now on. */
  close(): void {
    this.isClosed = true;
    this.unsent.drop(this.unsent.size);
    this.unread.drop(this.unread.size);
  }

  #takeRecords(bytes: Uint8Array, view: DataView, at: number, end: number): number {
    for (let continues = true; continues && !this.isClosed && at + RECORD_HEAD_SIZE <= end;) {
      const start = at + RECORD_HEAD_SIZE;
      const next = start + view.getUint32(at, true);
      if (next > end) break;
      const kind = view.getInt32(at + 4, true);
      const id = view.getInt32(at + 8, true);
      continues = this.take(kind, id, view.getFloat64(at + 12, true), bytes.subarray(start, next));
      at = next;
    }
    return at;
  }

  #sendAtOnce(kind: number, id: number, number: number, bytes: Uint8Array): boolean {
    if (this.isClosed) return true;
    const { link } = this;
    const at = this.#isWaiting ? NO_ROOM : link.claim(this.id, RECORD_HEAD_SIZE + bytes.length);
    if (at === NO_ROOM) return false;
    this.#writeHead(link.batchView, at, kind, id, number, bytes.length);
    link.batch.set(bytes, at + RECORD_HEAD_SIZE);
    return true;
  }

  #keep(kind: number, id: number, number: number, bytes: Uint8Array): void {
    const at = this.unsent.claim(RECORD_HEAD_SIZE + bytes.length);
    this.#writeHead(this.unsent.view, at, kind, id, number, bytes.length);
    this.unsent.bytes.set(bytes, at + RECORD_HEAD_SIZE);
    this.awaitRoom();
  }

  #writeHead(view: DataView, at: number, kind: number, id: number, number: number, size: number): void {
    view.setUint32(at, size, true);
    view.setInt32(at + 4, kind, true);
    view.setInt32(at + 8, id, true);
    view.setFloat64(at + 12, number, true);
    this.sentSize += RECORD_HEAD_SIZE + size;
  }
}
