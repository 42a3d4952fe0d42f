import { assert } from "../../base/assert.ts";
import { RingBuffer } from "../../base/ring_buffer.ts";
import { Block } from "./batch.ts";
import { EarlyResumers } from "./early_resumers.ts";
import { LargeResponse, type Recipient } from "./large_response.ts";
import { LENT_OVERHEAD, LentBlock, LentMessage } from "./lent_response.ts";
import {
  type ControlFields,
  controlResponse,
  type HeaderWriter,
  NO_WATCH_ID,
  watchIdSize,
  writeWatchId,
} from "./response.ts";
import type { WatchBody } from "./watch_body.ts";

/** The most bytes in one stream's outbox. Above it, the stream's watchers fall behind and catch up from history. */
export const WATCH_OUTBOX_SIZE_MAX = 1 << 20;
/** The most bytes in all outboxes together. Above it, every stream is given one response at a time. */
export const WATCH_QUEUED_SIZE_MAX = 64 << 20;
/**
 * The larger limit for an outbox whose client has fallen behind but is reading. It applies while all outboxes together
 * hold less than WATCH_WIDE_QUEUED_SIZE_MAX. Refilling an outbox takes a disk read and a few event-loop iterations, so
 * with the usual limit, large events would be sent more slowly than they are written.
 */
export const WATCH_WIDE_OUTBOX_SIZE_MAX = 4 << 20;
const WATCH_WIDE_QUEUED_SIZE_MAX = WATCH_QUEUED_SIZE_MAX / 4;
/**
 * Views of the buffer in which messages are assembled are cached for each message size below this. A larger message
 * gets a new view.
 */
const WATCH_VIEWS_MAX = 4096;
/**
 * A flush stops once this many bytes have been taken from outboxes. The other streams follow in the next event-loop
 * iteration.
 */
const WATCH_FLUSH_SIZE = 512 << 10;
/**
 * The most streams that are served in one event-loop iteration. Each may need a system call of 15 us, and other
 * clients' writes wait meanwhile.
 */
const WATCH_FLUSH_STREAMS_MAX = 256;

/** Takes the messages of a stream and hands them to a transport. */
export interface WatchOwner {
  /** Responses have been queued: take them with `next` while the transport accepts more. Must not throw. */
  drain(): void;
}

export interface OutboxOptions {
  readonly owner: WatchOwner;
  /**
   * Whether the client is a guest, which is unauthenticated (`--auth-guest-role`). Its stream is served after those of
   * users, and its queued bytes do not count against their limit. Default: false.
   */
  readonly isGuest?: boolean;
  /** Whether the outbox keeps `resumeRevisions`. Default: false. */
  readonly tracksResumption?: boolean;
  readonly header: HeaderWriter;
  /** A watcher that asked for fragments gets no larger message, unless it has only one event. */
  readonly responseSizeMax: number;
}

/** The callbacks by which an outbox reports to the hub. */
export interface OutboxEvents<R> {
  /** Called when half of the outbox is free again, if watchers have been waiting for space in it. */
  readonly onRoom: () => void;
  /**
   * Called if a watcher's next response lost its rows to a compaction. Returns the cancel message, or undefined if the
   * watcher has already ended.
   */
  readonly onCompacted: (recipient: R) => Uint8Array | undefined;
  /** Events from `revision` on were dropped instead of being sent to a suspended watcher. */
  readonly onWithheld: (recipient: R, revision: number) => void;
}

/** Bytes that each queued response is charged in addition to its events. */
const ITEM_OVERHEAD = 64;

const SCRATCH_SIZE = 4096;

interface ReadyOutbox {
  readonly owner: WatchOwner;
  readonly isGuest: boolean;
  isReady: boolean;
}

/**
 * The state that the outboxes of a hub share: their limit, the list of those with something to send, and the buffer for
 * messages.
 */
export class Output {
  /** Bytes queued in all outboxes. */
  queuedSize = 0;
  /** The part of `queuedSize` that is in guests' outboxes. */
  guestQueuedSize = 0;
  /** Bytes taken from all outboxes so far. */
  takenSize = 0;
  /** Events given to transports so far. */
  sentEventCount = 0;
  /** Events that wait in the outboxes. */
  queuedEventCount = 0;
  /** The messages that are progress notifications for a whole stream. */
  readonly progressMessages = new WeakSet<Uint8Array>();
  /** The latest progress notification, which the heartbeats of all streams share. */
  #progress: { readonly header: Uint8Array; readonly message: Uint8Array } | undefined = undefined;
  readonly #ready = new RingBuffer<ReadyOutbox>();
  readonly #readyGuests = new RingBuffer<ReadyOutbox>();
  #scratch = new Uint8Array(SCRATCH_SIZE);
  // Cached views of the scratch buffer, indexed by their size.
  #views: (Uint8Array | undefined)[] = [];
  /** The header, events and size of the message that is in the scratch buffer. */
  #header: Uint8Array | undefined = undefined;
  #events: Uint8Array | undefined = undefined;
  #size = 0;

  /**
   * Whether a user's stream has messages to send. Guests are excluded: among many guests one always has messages, so
   * work that waited for them would starve.
   */
  get hasReady(): boolean {
    return this.#ready.peek() !== undefined;
  }

  addReady(outbox: ReadyOutbox): void {
    outbox.isReady = true;
    (outbox.isGuest ? this.#readyGuests : this.#ready).push(outbox);
  }

  /**
   * Lets users, and then guests, take about WATCH_FLUSH_SIZE bytes. Returns whether others still have messages to take.
   */
  flush(): boolean {
    this.#flush(this.#ready);
    this.#flush(this.#readyGuests);
    return this.hasReady || this.#readyGuests.size > 0;
  }

  #flush(ready: RingBuffer<ReadyOutbox>): void {
    const end = this.takenSize + WATCH_FLUSH_SIZE;
    for (let count = 0; this.takenSize < end && count < WATCH_FLUSH_STREAMS_MAX; count++) {
      const outbox = ready.shift();
      if (outbox === undefined) return;
      outbox.isReady = false;
      outbox.owner.drain();
    }
  }

  progressMessage(header: Uint8Array): Uint8Array {
    if (this.#progress?.header !== header) {
      this.#progress = { header, message: controlResponse(header, NO_WATCH_ID, {}) };
      this.progressMessages.add(this.#progress.message);
    }
    return this.#progress.message;
  }

  /** Puts a watcher's message together in the buffer that the transport reads. */
  assemble(header: Uint8Array, id: number | bigint, events: Uint8Array): Uint8Array {
    const size = header.length + watchIdSize(id) + events.length;
    // Consecutive messages for watchers of one key differ only in the watch ID, so the rest need not be copied again.
    const isSame = events === this.#events && header === this.#header && size === this.#size;
    if (size > this.#scratch.length) {
      this.#scratch = new Uint8Array(Math.max(size, this.#scratch.length * 2));
      this.#views = [];
    }
    const scratch = this.#scratch;
    const eventsStart = writeWatchId(id, scratch, header.length);
    if (!isSame) {
      scratch.set(this.#header = header);
      scratch.set(this.#events = events, eventsStart);
      this.#size = size;
    }
    if (size >= WATCH_VIEWS_MAX) return scratch.subarray(0, size);
    return this.#views[size] ??= scratch.subarray(0, size);
  }
}

/** The responses that wait for one client, in order. */
export class Outbox<R extends Recipient> {
  readonly owner: WatchOwner;
  readonly isGuest: boolean;
  /** Watchers found the outbox full, so it accepts no more events until half of it is free. */
  isWaitedFor = false;
  /** Whether the outbox is in Output's list of outboxes that have something to send. */
  isReady = false;
  /**
   * For each watcher, a lower bound of the revision at which its client would resume it on another stream. It is not a
   * field of the watchers, because few streams need it.
   */
  readonly resumeRevisions: WeakMap<R, number> | undefined;
  /** It is created with its first watcher, so that other streams do not pay for it with each event. */
  earlyResumers: EarlyResumers<R> | undefined = undefined;
  /** The number of responses that have left the queue. The first response has the position 1. */
  #takenCount = 0;
  readonly #output: Output;
  readonly #options: OutboxOptions;
  readonly #events: OutboxEvents<R>;
  /** The queued responses, and in parallel the watcher of each. A Uint8Array is a fully encoded message. */
  readonly #items = new RingBuffer<Block | LargeResponse | Uint8Array>();
  readonly #recipients = new RingBuffer<R | undefined>();
  /** The bytes of the queued responses and the lent ones, and the part of that which is lent. */
  #size = 0;
  #lentSize = 0;
  #eventCount = 0;
  #isClosed = false;
  /** The oldest response waits for values from the disk. */
  #isLoading = false;
  /** Set once the client has drained half of a full outbox. WATCH_WIDE_OUTBOX_SIZE_MAX may then apply. */
  #isWide = false;
  /**
   * The number of items that were already queued when events were last dropped. Progress notifications among them must
   * not be sent, since they may claim that the dropped events were delivered.
   */
  #staleCount = 0;

  constructor(output: Output, options: OutboxOptions, events: OutboxEvents<R>) {
    this.owner = options.owner;
    this.isGuest = options.isGuest ?? false;
    this.resumeRevisions = options.tracksResumption === true ? new WeakMap() : undefined;
    this.#output = output;
    this.#options = options;
    this.#events = events;
  }

  /** The approximate number of queued bytes. */
  get size(): number {
    return this.#size - this.#lentSize;
  }

  get nextRecipient(): R | undefined {
    return this.#recipients.peek();
  }

  /** The bytes of the oldest response's events if they are already encoded, and otherwise 0. */
  get nextBlockSize(): number {
    const item = this.#items.peek();
    return item instanceof Block ? item.events.length : 0;
  }

  get isFull(): boolean {
    return this.#size >= this.#sizeMax;
  }

  /** The queued bytes that count towards the shared limit. A user's outbox does not count the bytes of guests. */
  get #commonSize(): number {
    return this.#output.queuedSize - (this.isGuest ? 0 : this.#output.guestQueuedSize);
  }

  /** Adds queued bytes and events to the totals, or subtracts them if they are negative. */
  #count(size: number, eventCount: number): void {
    const output = this.#output;
    this.#size += size;
    this.#eventCount += eventCount;
    output.queuedSize += size;
    output.queuedEventCount += eventCount;
    if (this.isGuest) output.guestQueuedSize += size;
  }

  get #sizeMax(): number {
    const isWide = this.#isWide && this.#commonSize < WATCH_WIDE_QUEUED_SIZE_MAX;
    return isWide ? WATCH_WIDE_OUTBOX_SIZE_MAX : WATCH_OUTBOX_SIZE_MAX;
  }

  /** A value of the oldest response could not be read. Nothing more is sent, since the client would miss an event. */
  get hasFailed(): boolean {
    const item = this.#items.peek();
    return item instanceof Block && item.copy?.error !== undefined;
  }

  /** Whether events may be queued. A closed outbox accepts and discards everything. */
  get hasRoom(): boolean {
    if (this.isFull || this.isWaitedFor) return false;
    // Even above the limit that all outboxes share, an empty outbox accepts one response, so that clients that keep up
    // still get events.
    return this.#size === 0 || this.#commonSize < WATCH_QUEUED_SIZE_MAX;
  }

  push(item: Block | LargeResponse | Uint8Array, recipient: R | undefined): void {
    if (this.#isClosed) return;
    this.#items.push(item);
    this.#recipients.push(recipient);
    if (item instanceof Block) this.#count(item.events.length + ITEM_OVERHEAD, item.eventCount);
    else this.#count(sizeOf(item), eventCountOf(item));
    if (!this.isReady) this.#output.addReady(this);
  }

  /** Encodes a WatchResponse that has no events, such as a cancellation. It does not queue the response. */
  controlMessage(id: number | bigint, revision: number, fields: ControlFields): Uint8Array {
    return controlResponse(this.#options.header(revision), id, fields);
  }

  /** Queues a response without events. It is sent even if the watcher is cancelled or aborted meanwhile. */
  control(id: number | bigint, revision: number, fields: ControlFields): void {
    this.push(this.controlMessage(id, revision, fields), undefined);
  }

  /** Adds a watcher to `earlyResumers`. Its confirmation at `revision` must be the last queued response. */
  addEarlyResumer(watcher: R, revision: number): void {
    const position = this.#takenCount + this.#items.size;
    (this.earlyResumers ??= new EarlyResumers()).add(watcher, { revision, position });
  }

  /** See `WatchStream.finalProgress`. */
  *finalProgress(watchers: Iterable<R>): Generator<Uint8Array, void> {
    const item = this.#items.peek();
    // Go's client would take any response for the last fragment, and deliver a part of a revision.
    if (this.earlyResumers === undefined || item instanceof LargeResponse && item.hasBegun) return;
    for (const watcher of watchers) {
      const revision = this.earlyResumers.neededRevision(watcher, this.#takenCount);
      if (revision !== undefined) yield this.controlMessage(watcher.id, revision, {});
    }
  }

  /**
   * Queues the notification that all watchers have every event up to `revision`. It is dropped if that becomes untrue.
   */
  progress(revision: number): void {
    this.push(this.#output.progressMessage(this.#options.header(revision)), undefined);
  }

  /** Takes the oldest response: a message, valid until the next call on any outbox, or the body of a large one. */
  next(): Uint8Array | WatchBody | undefined {
    return this.#next(undefined);
  }

  /**
   * Like `next`, but nothing has to be copied. The response counts as queued until the transport has finished with it,
   * so a client that does not read falls behind as usual. `onReturned` is then called.
   */
  lend(onReturned: () => void): LentMessage | WatchBody | undefined {
    const message = this.#next(onReturned);
    return message instanceof Uint8Array ? new LentMessage(message, this.#loan(message.length, onReturned)) : message;
  }

  #next(onReturned: (() => void) | undefined): Uint8Array | WatchBody | undefined {
    for (;;) {
      const item = this.#items.peek();
      if (item === undefined) return undefined;
      const recipient = this.#recipients.peek();
      if (item instanceof Block) {
        if (item.copy?.isComplete === false) return this.#await(item.copy.wait);
        if (!recipient!.isAborted && !recipient!.isSuspended) return this.#giveBlock(item, recipient!, onReturned);
      }
      const message = this.#give(item, recipient);
      if (message !== undefined) return message;
    }
  }

  /** Counts a lent response of `size` bytes until the returned function is called for the first time. */
  #loan(size: number, onReturned: () => void): () => void {
    let lentSize = size + LENT_OVERHEAD;
    this.#lentSize += lentSize;
    this.#count(lentSize, 0);
    return () => {
      this.#lentSize -= lentSize;
      this.#count(-lentSize, 0);
      lentSize = 0;
      this.#offerRoom();
      onReturned();
    };
  }

  /** The client is gone. The outbox drops its messages and takes no more. Lent ones may still be read. */
  close(): void {
    this.#isClosed = true;
    this.isWaitedFor = false;
    this.#items.clear();
    this.#recipients.clear();
    this.#count(-this.size, -this.#eventCount);
  }

  /**
   * Resumes sending once the oldest response's values are read. All later responses wait, even progress notifications.
   */
  #await(wait: Promise<void> | undefined): undefined {
    if (wait === undefined || this.#isLoading) return;
    this.#isLoading = true;
    void wait.then(() => {
      this.#isLoading = false;
      if (!this.#isClosed) this.owner.drain();
    });
  }

  /**
   * Returns the message for the oldest item, or undefined if the item was discarded. `#next` has already handled the
   * usual case, a block for a watcher that wants it.
   */
  #give(item: Block | LargeResponse | Uint8Array, recipient: R | undefined): Uint8Array | WatchBody | undefined {
    if (recipient?.isAborted === true) return this.#drop();
    // A client cannot discard the fragments that it has, so a response that has begun is completed.
    if (recipient?.isSuspended === true && !(item instanceof LargeResponse && item.hasBegun)) {
      return this.#withhold(item, recipient);
    }
    assert(!(item instanceof Block), "only an unwanted block is left");
    return item instanceof LargeResponse ? this.#giveLarge(item, recipient!) : this.#giveEncoded(item, recipient);
  }

  #giveEncoded(message: Uint8Array, recipient: R | undefined): Uint8Array | undefined {
    const isUntrue = this.#staleCount > 0 && this.#output.progressMessages.has(message);
    this.#take();
    if (isUntrue) return undefined;
    const { earlyResumers } = this;
    if (recipient !== undefined) earlyResumers?.delete(recipient);
    else if (earlyResumers !== undefined && this.#output.progressMessages.has(message)) {
      earlyResumers.progressPosition = this.#takenCount;
    }
    return message;
  }

  #giveBlock(block: Block, recipient: R, onReturned: (() => void) | undefined): Uint8Array | WatchBody {
    const { events, eventCount, revision, firstRevision } = block;
    const endLoan = onReturned && this.#loan(events.length, onReturned);
    this.#remove(events.length + ITEM_OVERHEAD, eventCount);
    this.#output.sentEventCount += eventCount;
    this.resumeRevisions?.set(recipient, firstRevision + 1);
    this.earlyResumers?.delete(recipient);
    const header = this.#options.header(revision);
    if (endLoan !== undefined) return new LentBlock(header, recipient.id, block, endLoan);
    return this.#output.assemble(header, recipient.id, events);
  }

  #withhold(item: Block | LargeResponse | Uint8Array, recipient: R): undefined {
    this.#drop();
    if (!(item instanceof Uint8Array)) this.#events.onWithheld(recipient, item.firstRevision);
  }

  /**
   * Discards the oldest item. If it has events, queued progress notifications become stale: a client that resumed from
   * one would skip those events.
   */
  #drop(): undefined {
    const hasEvents = !(this.#items.peek() instanceof Uint8Array);
    this.#take();
    if (hasEvents) this.#staleCount = this.#items.size;
  }

  #giveLarge(large: LargeResponse, recipient: R): Uint8Array | WatchBody | undefined {
    if (!large.checkIntact()) {
      this.#drop();
      // Later responses to this watcher are dropped, because an earlier one is missing.
      recipient.isAborted = true;
      return this.#events.onCompacted(recipient);
    }
    const header = this.#options.header(large.revision);
    const { responseSizeMax } = this.#options;
    const message = large.isFragmented(header, responseSizeMax)
      ? large.nextFragment(header, responseSizeMax)
      : large.body(header);
    if (large.isDone) {
      this.#take();
      this.#output.sentEventCount += large.eventCount;
      this.resumeRevisions?.set(recipient, large.firstRevision + 1);
      this.earlyResumers?.delete(recipient);
    }
    return message;
  }

  #take(): undefined {
    const item = this.#items.peek()!;
    this.#remove(sizeOf(item), eventCountOf(item));
  }

  #remove(size: number, eventCount: number): void {
    this.#takenCount++;
    this.#recipients.shift();
    this.#items.shift();
    if (this.#staleCount > 0) this.#staleCount--;
    this.#count(-size, -eventCount);
    assert(this.#size >= 0, "an outbox counts each response once");
    this.#output.takenSize += size;
    this.#offerRoom();
  }

  #offerRoom(): void {
    if (!this.isWaitedFor || this.#size > this.#sizeMax / 2) return;
    this.isWaitedFor = false;
    this.#isWide = true;
    this.#events.onRoom();
  }
}

function sizeOf(item: Block | LargeResponse | Uint8Array): number {
  if (item instanceof Block) return item.events.length + ITEM_OVERHEAD;
  return (item instanceof LargeResponse ? item.size : item.length) + ITEM_OVERHEAD;
}

function eventCountOf(item: Block | LargeResponse | Uint8Array): number {
  return item instanceof Uint8Array ? 0 : item.eventCount;
}
