import { assert } from "../../../base/assert.ts";
import { copyBytes, uninitializedBytes } from "../../../base/memory/native_bytes.ts";
import { BufferPool } from "../../../base/memory/buffer_pool.ts";
import type { BudgetShare } from "../../admission/mod.ts";
import { HTTP2_BLOCK_SIZE } from "./limits.ts";
import type { MessageBody } from "../call/mod.ts";
import { Block } from "./block.ts";

/** A response up to this size is never refused memory, since it needs no more than its already admitted stream. */
const UNREFUSED_SIZE_MAX = 1024;

/** A part of a queue: copied bytes, or a body read as it is sent. */
class QueueItem {
  readonly block: Block | undefined;
  readonly body: MessageBody | undefined;
  /** The bytes of the body that remain to be sent. */
  bodySize: number;
  next: QueueItem | undefined = undefined;

  constructor(block: Block | undefined, body: MessageBody | undefined) {
    this.block = block;
    this.body = body;
    this.bodySize = body === undefined ? 0 : body.size;
  }
}

/**
 * The sending half of a stream: it queues data until there is flow-control window and `SendTurns` selects the stream.
 */
export abstract class SendQueue {
  readonly id: number;
  readonly budget: BudgetShare;
  /** The stream's flow-control window for sending. */
  sendWindow: number;
  /** The next stream in the round-robin list of `SendTurns`. */
  nextInTurn: SendQueue | undefined = undefined;
  isInTurn = false;
  /** The first item is a body whose next bytes have not come yet. */
  isAwaitingBody = false;
  /** Whether the stream has closed, so that nothing more is sent or received on it. */
  isClosed = false;
  /** Bytes that have left the queue. */
  sentSize = 0;
  /** The handler has finished, and the stream ends once its queue is sent. */
  protected isEnding = false;
  readonly #buffers: BufferPool;
  #first: QueueItem | undefined = undefined;
  #last: QueueItem | undefined = undefined;
  #size = 0;

  constructor(id: number, budget: BudgetShare, buffers: BufferPool, sendWindow: number) {
    this.#buffers = buffers;
    this.id = id;
    this.budget = budget;
    this.sendWindow = sendWindow;
  }

  get queuedSize(): number {
    return this.#size;
  }

  get isQueueEmpty(): boolean {
    return this.#first === undefined;
  }

  /** Whether data or the end of the stream is still queued. */
  get hasQueue(): boolean {
    return this.#first !== undefined || this.isEnding;
  }

  get hasBody(): boolean {
    for (let item = this.#first; item !== undefined; item = item.next) if (item.body !== undefined) return true;
    return false;
  }

  /** Called after the stream has had a turn to send some of its queued bytes. */
  abstract onSent(): void;

  /** Called when a body that had no bytes available becomes readable. */
  protected abstract onBodyReadable(): void;

  /** Called when reading a body throws in the middle of its message. */
  abstract onBodyFailed(): void;

  /**
   * Queues copies of `head` and `body`. Returns false, and queues nothing, if they do not fit into the memory budget.
   * With `isOwed`, they may exceed the client's share of that budget.
   */
  protected enqueue(head: Uint8Array, body: Uint8Array, isOwed: boolean): boolean {
    const size = head.length + body.length;
    let block = this.#last?.block;
    if (block === undefined || block.room < size) {
      // Most queues are a single response, whose block need not be larger.
      const isAlone = this.#first === undefined;
      const capacity = isAlone ? size : BufferPool.capacityFor(Math.max(size, HTTP2_BLOCK_SIZE));
      if (isOwed && (capacity <= UNREFUSED_SIZE_MAX || this.budget.canOverrun(capacity))) this.budget.reserve(capacity);
      else if (!this.budget.tryReserve(capacity)) return false;
      block = new Block(isAlone ? uninitializedBytes(capacity) : this.#buffers.take(capacity));
      this.#add(new QueueItem(block, undefined));
    }
    block.add(head);
    block.add(body);
    this.#size += size;
    return true;
  }

  /** Queues a copy of `head`, and a body that is read when its turn comes. */
  protected enqueueBody(head: Uint8Array, body: MessageBody): void {
    const block = new Block(new Uint8Array(head.length));
    this.budget.reserve(head.length);
    block.add(head);
    this.#add(new QueueItem(block, undefined));
    this.#size += head.length + body.size;
    if (body.size === 0) body.close();
    else this.#add(new QueueItem(undefined, body));
  }

  #add(item: QueueItem): void {
    if (this.#last === undefined) this.#first = item;
    else this.#last.next = item;
    this.#last = item;
  }

  /** Fills `target[offset, offset + sizeMax)` from the queue; returns the size, 0 only if `isAwaitingBody`. */
  fill(target: Uint8Array, offset: number, sizeMax: number): number {
    let size = 0;
    while (size < sizeMax && this.#first !== undefined) {
      const { block, body } = this.#first;
      if (block !== undefined) {
        const taken = Math.min(sizeMax - size, block.size);
        copyBytes(block.bytes, block.start, block.start + taken, target, offset + size);
        block.start += taken;
        size += taken;
        if (block.size === 0) this.#shift();
      } else {
        const wanted = Math.min(sizeMax - size, this.#first.bodySize);
        const taken = body!.read(target.subarray(offset + size, offset + size + wanted));
        if (taken === 0 && body!.whenReadable !== undefined) {
          this.#awaitBody(body!.whenReadable());
          break;
        }
        assert(taken > 0 && taken <= wanted, "a body must produce what is left of it");
        this.#first.bodySize -= taken;
        size += taken;
        if (this.#first.bodySize === 0) this.#shift();
      }
    }
    this.#size -= size;
    this.sentSize += size;
    return size;
  }

  #awaitBody(readable: Promise<void>): void {
    this.isAwaitingBody = true;
    readable.then(() => {
      this.isAwaitingBody = false;
      if (!this.isClosed) this.onBodyReadable();
    });
  }

  #shift(): void {
    const item = this.#first!;
    this.#first = item.next;
    if (item.next === undefined) this.#last = undefined;
    if (item.block === undefined) return item.body!.close();
    this.budget.release(item.block.bytes.length);
    this.#buffers.give(item.block.bytes);
  }

  protected clearQueue(): void {
    while (this.#first !== undefined) this.#shift();
    this.#size = 0;
    this.isEnding = false;
  }
}
