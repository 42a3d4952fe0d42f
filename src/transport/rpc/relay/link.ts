/**
 * One thread's end of two shared ring buffers, one for each direction. They multiplex many lanes (one per client
 * connection) in frames:
 *
 *     lane id (4)  size (4)  bytes
 *
 * The first frame of a lane has its client's address, and an empty frame closes it. A ring holds only whole frames.
 */
import { RELAY_SLICE_SIZE } from "./limits.ts";
import { RingBuffer } from "../../../base/ring_buffer.ts";
import type { Waker } from "../../../io/threads.ts";
import { pieceMemory } from "./piece_buffers.ts";
import { SharedRing, sharedRingMemory } from "../../../base/memory/shared_ring.ts";

/** The size of a ring buffer between threads, a power of two. Each front thread has one in either direction. */
const RELAY_RING_SIZE = 1024 * 1024;
/** A batch of this size is written to the ring immediately, without waiting for the next flush. */
const RELAY_BATCH_SIZE = 64 * 1024;
/**
 * Once this many lanes wait for a full ring, each with a copy of a message, the watches of other lanes are deferred.
 */
const RELAY_WAITING_LANES_MAX = 4;

const FRAME_HEAD_SIZE = 8;
/**
 * A ring with less free space counts as full. The first frame of a lane, its client's address, always fits this size.
 */
const FRAME_SIZE_MIN = 128;
const SLEEPS_AT = 1;
const NO_LANE = -1;
export const NO_ROOM = -1;

/** The shared memory that one thread uses for its end of a link between threads. It can be sent to another thread. */
export interface LinkEnd {
  readonly input: SharedArrayBuffer;
  readonly output: SharedArrayBuffer;
  /** The memory of the `PieceBuffers`. */
  readonly pieces: SharedArrayBuffer;
  /**
   * Wake-up counters. Each thread waits on its own, which the other thread increments when there is work. The cell
   * SLEEPS_AT holds the counter's value with which its thread last began to wait.
   */
  readonly ownBell: Int32Array;
  readonly otherBell: Int32Array;
}

export function linkEnds(ringSize: number = RELAY_RING_SIZE): [LinkEnd, LinkEnd] {
  const input = sharedRingMemory(ringSize);
  const output = sharedRingMemory(ringSize);
  const [ownBell, otherBell] = [0, 1].map(() => new Int32Array(new SharedArrayBuffer(64)));
  const pieces = pieceMemory();
  return [
    { input, output, pieces, ownBell, otherBell },
    { input: output, output: input, pieces, ownBell: otherBell, otherBell: ownBell },
  ];
}

/** A connection's channel to the other thread (a lane) whose output waits for space in the shared ring buffer. */
export interface Sender {
  /** Writes at most one frame, of at most `sizeMax` bytes. Returns whether it has more. */
  sendFrame(sizeMax: number): boolean;
}

export interface LinkParts {
  readonly end: LinkEnd;
  readonly waker: Waker;
  /** Schedules `flush` to run after the thread's current batch of work. */
  readonly later: (flush: () => void) => void;
  /** Handles a received frame. Its bytes are valid until this returns. */
  readonly onFrame: (laneId: number, bytes: Uint8Array, view: DataView, start: number, end: number) => void;
}

export class Link {
  /** Frames are gathered here, and go into the ring together. */
  readonly batch: Uint8Array;
  readonly batchView: DataView;
  /** How often the outgoing ring was found full. */
  fullCount = 0;
  readonly #parts: LinkParts;
  readonly #input: SharedRing;
  readonly #output: SharedRing;
  readonly #received: Uint8Array;
  readonly #receivedView: DataView;
  readonly #waiting = new RingBuffer<Sender>();
  #batchSize = 0;
  /** The last known free space in the outgoing ring. The actual space can only be larger. */
  #room: number;
  /** The lane and offset of the batch's last frame. Further bytes of the same lane extend that frame. */
  #frameLaneId = NO_LANE;
  #frameStart = 0;
  #isFlushDue = false;
  #isClosed = false;

  constructor(parts: LinkParts) {
    this.#parts = parts;
    this.#input = new SharedRing(parts.end.input);
    this.#output = new SharedRing(parts.end.output);
    this.#room = this.#output.room;
    this.batch = new Uint8Array(this.#output.size);
    this.batchView = new DataView(this.batch.buffer);
    this.#received = new Uint8Array(this.#input.size);
    this.#receivedView = new DataView(this.#received.buffer);
    parts.waker.wait(parts.end.ownBell, 0, this.#onWake);
  }

  /** True if so many lanes wait for space that others should defer building their messages. */
  get isCrowded(): boolean {
    return this.#waiting.size >= RELAY_WAITING_LANES_MAX;
  }

  /** Returns where in `batch` a lane may write `size` bytes; NO_ROOM if they do not fit, or if other lanes wait. */
  claim(laneId: number, size: number): number {
    if (this.#waiting.size > 0) return NO_ROOM;
    if (this.#batchSize >= RELAY_BATCH_SIZE) this.#handOver();
    const needed = this.#batchSize + FRAME_HEAD_SIZE + size;
    if (needed > this.#room && needed > (this.#room = this.#output.room)) return NO_ROOM;
    if (laneId !== this.#frameLaneId) this.#beginFrame(laneId);
    return this.#lengthenFrame(size);
  }

  /** Queues a lane until the ring has space. */
  wait(sender: Sender): void {
    this.#waiting.push(sender);
    this.#flushLater();
  }

  /** Adds a frame to the batch. Only `Sender.sendFrame` may call it, since it does not check for space. */
  writeFrame(laneId: number, bytes: Uint8Array): void {
    this.#beginFrame(laneId);
    this.batch.set(bytes, this.#lengthenFrame(bytes.length));
    this.#frameLaneId = NO_LANE;
  }

  /**
   * Stops reading. It also ends the pending wait on `ownBell`, which would keep `onFrame` and all that it refers to in
   * memory.
   */
  close(): void {
    this.#isClosed = true;
    this.#parts.waker.wake(this.#parts.end.ownBell);
  }

  #beginFrame(laneId: number): void {
    this.#frameLaneId = laneId;
    this.#frameStart = this.#batchSize;
    this.batchView.setInt32(this.#batchSize, laneId, true);
    this.#batchSize += FRAME_HEAD_SIZE;
    this.#flushLater();
  }

  #lengthenFrame(size: number): number {
    const start = this.#batchSize;
    this.#batchSize += size;
    this.batchView.setInt32(this.#frameStart + 4, this.#batchSize - this.#frameStart - FRAME_HEAD_SIZE, true);
    return start;
  }

  #flushLater(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#parts.later(this.#flush);
  }

  readonly #flush = (): void => {
    if (this.#waiting.size > 0) this.#serveWaiting();
    this.#handOver();
    this.#isFlushDue = false;
  };

  #serveWaiting(): void {
    const sliceSize = Math.min(RELAY_SLICE_SIZE, this.#output.size / 8);
    this.#room = this.#output.room;
    while (this.#waiting.size > 0) {
      if (this.#frameRoom < FRAME_SIZE_MIN) {
        this.#output.awaitRoom();
        this.#room = this.#output.room;
        if (this.#frameRoom < FRAME_SIZE_MIN) return void this.fullCount++;
      }
      const sender = this.#waiting.shift()!;
      if (sender.sendFrame(Math.min(sliceSize, this.#frameRoom))) this.#waiting.push(sender);
    }
  }

  get #frameRoom(): number {
    return this.#room - this.#batchSize - FRAME_HEAD_SIZE;
  }

  #handOver(): void {
    if (this.#batchSize === 0) return;
    this.#output.write(this.batch, this.#batchSize);
    this.#room -= this.#batchSize;
    this.#batchSize = 0;
    this.#frameLaneId = NO_LANE;
    this.#wakeOther();
  }

  #wakeOther(): void {
    const { end: { otherBell }, waker } = this.#parts;
    // A thread sleeps only while its counter has the value that it has recorded, so only the next increment wakes it.
    if (Atomics.add(otherBell, 0, 1) === Atomics.load(otherBell, SLEEPS_AT)) waker.wake(otherBell);
  }

  readonly #onWake = (): void => {
    if (this.#isClosed) return;
    const { end: { ownBell }, waker, onFrame } = this.#parts;
    // Read the counter before the ring. A later write changes the counter, so the wait below cannot miss it.
    const heard = Atomics.load(ownBell, 0);
    const view = this.#receivedView;
    const size = this.#input.read(this.#received);
    if (size > 0 && this.#input.takeRoomWish()) this.#wakeOther();
    for (let at = 0; at < size;) {
      const end = at + FRAME_HEAD_SIZE + view.getInt32(at + 4, true);
      onFrame(view.getInt32(at, true), this.#received, view, at + FRAME_HEAD_SIZE, end);
      at = end;
    }
    if (this.#waiting.size > 0) this.#flushLater();
    Atomics.store(ownBell, SLEEPS_AT, heard);
    waker.wait(ownBell, heard, this.#onWake);
  };
}
