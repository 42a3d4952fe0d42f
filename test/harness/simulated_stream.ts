/**
 * One end of a simulated TCP connection. Bytes travel in segments over a link that delays them. While the link is cut,
 * they wait for a retransmission. A window limits the bytes that are in flight or unread, so a writer meets
 * backpressure if the reader stops, or if either direction is cut.
 *
 * Buffers behave as with real sockets. A write that returns false continues to read the writer's buffer until
 * `onDrain`, and received bytes are overwritten once the listener has returned.
 */

import { SHORT_KEEP_ALIVE } from "../../src/io/system/net/limits.ts";
import type { ByteStream, ByteStreamListener } from "../../src/io/net.ts";

/** The conditions on the path from one machine to another. */
export interface ConnectionLink {
  /** While the link is cut, segments are retransmitted until it heals or the connection times out. */
  isCut: boolean;
  /** The share of segments that are lost. They arrive later, by retransmission. */
  lossRate: number;
  delayMinMs: number;
  delayMaxMs: number;
}

/** What a stream needs of its environment. `SimulatedNetwork` implements it. */
export interface StreamWorld {
  readonly nowMs: number;
  after(delayMs: number, run: () => void): { cancel(): void };
  link(from: string, to: string): ConnectionLink;
  /** Whether the machine's kernel responds, even if no process listens. */
  isPowered(machine: string): boolean;
  /** Draws the time that a segment takes over this link, including retransmissions. */
  travelMs(link: ConnectionLink): number;
  chance(probability: number): boolean;
  below(bound: number): number;
  /** How long TCP retransmits before it closes a connection with ETIMEDOUT. */
  readonly giveUpMs: number;
  count(what: string): void;
}

/** The process that has the stream. */
export interface StreamProcess {
  /** The name of the process's machine. */
  readonly name: string;
  /** Runs something in the process after that time, unless it has ended. */
  run(delayMs: number, callback: () => void): void;
  /** Runs the callback within the current event, unless the process is paused. */
  runNow(callback: () => void): void;
  streamClosed(stream: SimulatedStream): void;
}

/** The maximum of bytes that are in flight or unread. */
const WINDOW_SIZE = 128 * 1024;
/** The first and the longest interval between retransmissions over a cut link. */
const RETRANSMISSION_MIN_MS = 200;
const RETRANSMISSION_MAX_MS = 1600;
/** The share of segments that are split in two. */
const SPLIT_RATE = 0.1;
/** Received buffers are filled with this byte after delivery, which exposes a listener that keeps one. */
const OVERWRITTEN = 0xdd;

type Segment = {
  readonly kind: "data" | "end" | "reset";
  readonly bytes: Uint8Array;
  readonly sentMs: number;
  readonly dueMs: number;
};

const NO_BYTES = new Uint8Array(0);

export class SimulatedStream implements ByteStream {
  readonly remoteAddress: string;
  readonly process: StreamProcess;
  readonly remoteMachine: string;
  readonly #world: StreamWorld;
  #other: SimulatedStream | undefined;
  #listener: ByteStreamListener | undefined;
  #isPaused = false;
  #isClosed = false;
  /** The stream's process has ended. After a power loss, the other end does not know that yet. */
  #isForgotten = false;
  #closeError: Error | undefined;
  #keepAliveTimer: { cancel(): void } | undefined;

  // Sending.
  /** The part of the last write that does not fit in the window. */
  #rest: Uint8Array | undefined;
  #isDrainDue = false;
  #isEnding = false;
  #sentSize = 0;
  #acknowledgedSize = 0;
  readonly #flight: Segment[] = [];
  /** Whether the arrival of the first segment in `#flight` is scheduled. */
  #isTravelling = false;
  #lastDueMs = 0;
  #isBreaking = false;

  // Receiving.
  readonly #arrived: Segment[] = [];
  #isEndDelivered = false;
  #consumedSize = 0;
  #isAcknowledging = false;

  constructor(world: StreamWorld, process: StreamProcess, remoteMachine: string, remoteAddress: string) {
    this.#world = world;
    this.process = process;
    this.remoteMachine = remoteMachine;
    this.remoteAddress = remoteAddress;
  }

  /** Makes two streams the ends of one connection. */
  static join(one: SimulatedStream, other: SimulatedStream): void {
    one.#other = other;
    other.#other = one;
    one.#keepAlive();
    other.#keepAlive();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  // --- For the listener.

  listen(listener: ByteStreamListener): void {
    const isFirst = this.#listener === undefined;
    this.#listener = listener;
    if (!isFirst) return;
    if (this.#isClosed) this.#tellClose();
    else this.#scheduleDelivery();
  }

  write(bytes: Uint8Array): boolean {
    if (this.#isClosed || this.#isEnding) return true;
    if (this.#rest !== undefined) throw new Error("a write before the last one was taken");
    this.#rest = bytes;
    this.#fillWindow();
    return this.#rest === undefined;
  }

  keepCopy(): number {
    this.#rest = this.#rest!.slice();
    return this.#rest.length;
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    if (this.#rest === undefined) this.#emit("end");
    this.#closeIfOver();
  }

  destroy(): void {
    if (this.#isClosed) return;
    // The other end sees a reset if data was left unsent or unread. Otherwise it sees a reset or an end, at random.
    const isReset = this.#rest !== undefined || this.#arrived.length > 0 || this.#world.chance(0.5);
    if (isReset) this.#emit("reset");
    else if (!this.#isEnding) this.#emit("end");
    this.#close(undefined);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#scheduleDelivery();
  }

  // --- For the network.

  /** Closes the stream because its process has ended. `isTold` sends a reset, and is false after a power loss. */
  abandon(isTold: boolean): void {
    if (this.#isClosed) return;
    if (isTold) this.#emit("reset");
    else this.#flight.length = 0;
    this.#isForgotten = true;
    this.#isClosed = true;
    this.#keepAliveTimer?.cancel();
  }

  /** Delays all further writes, so that none arrives before the time `ms`. */
  holdUntil(ms: number): void {
    if (ms > this.#lastDueMs) this.#world.count("connections held up");
    this.#lastDueMs = Math.max(this.#lastDueMs, ms);
  }

  /** Makes the connection break in the middle of the next write. The rest of that write never arrives. */
  breakNextWrite(): void {
    this.#isBreaking = true;
  }

  /** Closes the connection with this error, as the kernel would. */
  fail(code: "ECONNRESET" | "ETIMEDOUT"): void {
    if (this.#isClosed) return;
    this.#world.count(code === "ECONNRESET" ? "connections reset" : "connections given up");
    this.#close(Object.assign(new Error(`simulated ${code}`), { code }));
  }

  // --- Sending.

  #fillWindow(): void {
    const rest = this.#rest!;
    const size = Math.min(rest.length, WINDOW_SIZE - (this.#sentSize - this.#acknowledgedSize));
    this.#rest = size < rest.length ? rest.subarray(size) : undefined;
    if (size === 0) return;
    if (this.#isBreaking && size > 1) return this.#breakWithin(rest.slice(0, 1 + this.#world.below(size - 1)));
    this.#sentSize += size;
    const cut = size > 1 && this.#world.chance(SPLIT_RATE) ? 1 + this.#world.below(size - 1) : size;
    this.#emit("data", rest.slice(0, cut));
    if (cut < size) this.#emit("data", rest.slice(cut, size));
  }

  #breakWithin(bytes: Uint8Array): void {
    this.#world.count("connections broken within a write");
    this.#emit("data", bytes);
    this.#emit("reset");
    this.#isBreaking = false;
    this.process.run(0, () => this.fail("ECONNRESET"));
  }

  #emit(kind: Segment["kind"], bytes: Uint8Array = NO_BYTES): void {
    const { nowMs } = this.#world;
    const link = this.#world.link(this.process.name, this.remoteMachine);
    // A segment never overtakes an earlier one that was delayed.
    const dueMs = this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + this.#world.travelMs(link));
    this.#flight.push({ kind, bytes, sentMs: nowMs, dueMs });
    if (!this.#isTravelling) this.#travel();
  }

  #travel(): void {
    const next = this.#flight[0];
    this.#isTravelling = next !== undefined;
    if (next === undefined) return;
    this.#world.after(Math.max(0, next.dueMs - this.#world.nowMs), () => this.#arrive(RETRANSMISSION_MIN_MS));
  }

  #arrive(retransmissionMs: number): void {
    const world = this.#world;
    const segment = this.#flight[0];
    // The segment for which this event was scheduled has been dropped, and its successor is not due yet.
    if (segment === undefined || segment.dueMs > world.nowMs) return this.#travel();
    if (world.link(this.process.name, this.remoteMachine).isCut || !world.isPowered(this.remoteMachine)) {
      if (!this.#stall(segment.sentMs, retransmissionMs, (nextMs) => this.#arrive(nextMs))) this.#isTravelling = false;
      return;
    }
    this.#flight.shift();
    this.#travel();
    this.#other!.#receive(segment);
  }

  /** Schedules a retransmission, with exponential backoff. Returns false if the connection has timed out instead. */
  #stall(sinceMs: number, retransmissionMs: number, again: (nextMs: number) => void): boolean {
    const world = this.#world;
    world.count("segments stalled");
    if (world.nowMs - sinceMs >= world.giveUpMs) {
      this.#flight.length = 0;
      this.process.run(0, () => this.fail("ETIMEDOUT"));
      return false;
    }
    world.after(retransmissionMs, () => again(Math.min(2 * retransmissionMs, RETRANSMISSION_MAX_MS)));
    return true;
  }

  #acknowledge(consumedSize: number): void {
    this.#acknowledgedSize = consumedSize;
    if (this.#rest === undefined || this.#isClosed) return;
    this.#fillWindow();
    if (this.#rest !== undefined || this.#isDrainDue) return;
    this.#isDrainDue = true;
    // The writer is notified only when its process runs, which may be paused now.
    this.process.run(0, () => {
      this.#isDrainDue = false;
      if (this.#isClosed) return;
      if (this.#isEnding) this.#emit("end");
      this.#listener?.onDrain();
      this.#closeIfOver();
    });
  }

  // --- Receiving.

  #receive(segment: Segment): void {
    if (this.#isClosed) {
      // The kernel responds to data for a closed socket with a reset.
      if (segment.kind === "data") this.#emit("reset");
      return;
    }
    this.#arrived.push(segment);
    if (segment.kind === "reset" && (this.#isPaused || this.#listener === undefined)) {
      this.process.run(0, () => this.fail("ECONNRESET"));
      return;
    }
    if (this.#listener !== undefined && !this.#isPaused) this.process.runNow(this.#deliver);
  }

  #scheduleDelivery(): void {
    if (this.#arrived.length > 0) this.process.run(0, this.#deliver);
  }

  readonly #deliver = (): void => {
    while (this.#arrived.length > 0 && this.#listener !== undefined && !this.#isPaused && !this.#isClosed) {
      const { kind, bytes } = this.#arrived.shift()!;
      switch (kind) {
        case "data":
          this.#listener.onData(bytes);
          bytes.fill(OVERWRITTEN);
          this.#consumed(bytes.length);
          break;
        case "end":
          this.#isEndDelivered = true;
          this.#listener.onEnd();
          this.#closeIfOver();
          break;
        case "reset":
          this.fail("ECONNRESET");
      }
    }
  };

  #consumed(size: number): void {
    this.#consumedSize += size;
    if (this.#isAcknowledging) return;
    const link = this.#world.link(this.process.name, this.remoteMachine);
    // If the sender is not blocked and the link is up, an immediate acknowledgment saves an event.
    if (this.#other!.#rest === undefined && !link.isCut) return this.#other!.#acknowledge(this.#consumedSize);
    this.#isAcknowledging = true;
    const sinceMs = this.#world.nowMs;
    const attempt = (retransmissionMs: number): void => {
      if (this.#world.link(this.process.name, this.remoteMachine).isCut) {
        // The sender gets no acknowledgment, so its end of the connection is the one that times out.
        this.#other!.#stall(sinceMs, retransmissionMs, attempt);
        return;
      }
      this.#isAcknowledging = false;
      this.#other!.#acknowledge(this.#consumedSize);
    };
    this.#world.after(this.#world.travelMs(link), () => attempt(RETRANSMISSION_MIN_MS));
  }

  /** Sends TCP keep-alive probes, which detect a peer that is unreachable or has lost the connection's state. */
  #keepAlive(failureCount = 0): void {
    const world = this.#world;
    const { idleMs, intervalMs, probeCount } = SHORT_KEEP_ALIVE;
    this.#keepAliveTimer = world.after(failureCount === 0 ? idleMs : intervalMs, () => {
      const there = world.link(this.process.name, this.remoteMachine);
      const back = world.link(this.remoteMachine, this.process.name);
      const hasResponded = !there.isCut && !back.isCut && world.isPowered(this.remoteMachine);
      if (!hasResponded && failureCount === probeCount) this.process.run(0, () => this.fail("ETIMEDOUT"));
      else if (hasResponded && this.#other!.#isForgotten) this.process.run(0, () => this.fail("ECONNRESET"));
      else this.#keepAlive(hasResponded ? 0 : failureCount + 1);
    });
  }

  // --- The end.

  #closeIfOver(): void {
    if (this.#isEndDelivered && this.#isEnding && this.#rest === undefined) this.#close(undefined);
  }

  #close(error: Error | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closeError = error;
    this.#keepAliveTimer?.cancel();
    this.#rest = undefined;
    this.#arrived.length = 0;
    this.process.streamClosed(this);
    if (this.#listener !== undefined) this.#tellClose();
  }

  #tellClose(): void {
    this.process.run(0, () => this.#listener!.onClose(this.#closeError));
  }
}
