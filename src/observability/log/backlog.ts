/** Log lines on their way to an output that may be slow, stalled or broken. Adding a line never waits. */

import process from "node:process";
import { utf8 } from "../../base/bytes.ts";
import { RingBuffer } from "../../base/ring_buffer.ts";

/** Bytes kept for a reader that has stalled. Further lines are dropped. */
export const BACKLOG_SIZE_MAX = 1 << 20;
/** How often a stalled output is tried again. */
const RETRY_MS = 20;
/** How long a process that is exiting waits for the reader. */
const EXIT_WAIT_MS = 250;

/** Returns the number of bytes written, 0 while the reader takes no more. Throws if the output is broken. */
export type Write = (bytes: Uint8Array) => number;

/** Makes the line that reports `count` dropped lines. */
export type DroppedLine = (count: number) => string;

interface Queued {
  readonly bytes: Uint8Array;
  /** How many lines are lost if this one is dropped: 1, or for a report of dropped lines their count. */
  readonly lineCount: number;
  readonly isReport: boolean;
}

export class Backlog {
  /** Lines dropped since the start. */
  droppedCount = 0;
  readonly #write: Write;
  readonly #lines = new RingBuffer<Queued>();
  #size = 0;
  /** Bytes of the first line that are written. */
  #offset = 0;
  #unreportedCount = 0;
  #droppedLine: DroppedLine | undefined;
  /** Whether the output ends in a partly written line whose remainder was dropped. */
  #isTorn = false;
  #retry: ReturnType<typeof setInterval> | undefined;

  constructor(write: Write) {
    this.#write = write;
  }

  /** Writes the line at once if the output takes it. A line that `isFinal` is kept even if the backlog is full. */
  add(line: string, isFinal: boolean, droppedLine: DroppedLine): void {
    this.#droppedLine = droppedLine;
    if (this.#size >= BACKLOG_SIZE_MAX) this.#flush();
    if (this.#size >= BACKLOG_SIZE_MAX && !isFinal) {
      this.droppedCount++;
      this.#unreportedCount++;
      return;
    }
    this.#queueReport();
    this.#queue(line, 1, false);
    this.#flush();
  }

  /** Waits briefly for the reader to take the queued lines. It blocks, so it is only for a process that is exiting. */
  readonly finish = (): void => {
    const endMs = performance.now() + EXIT_WAIT_MS;
    while (this.#size > 0 && !this.#flush() && performance.now() < endMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
    this.#stopRetrying();
  };

  #queueReport(): void {
    if (this.#unreportedCount === 0) return;
    this.#queue((this.#isTorn ? "\n" : "") + this.#droppedLine!(this.#unreportedCount), this.#unreportedCount, true);
    this.#unreportedCount = 0;
  }

  #queue(line: string, lineCount: number, isReport: boolean): void {
    const bytes = utf8(line);
    this.#lines.push({ bytes, lineCount, isReport });
    this.#size += bytes.length;
  }

  /** Writes as much as the output accepts. Returns whether the queue is empty. */
  #flush(): boolean {
    try {
      for (let line = this.#lines.peek(); line !== undefined; line = this.#lines.peek()) {
        const written = this.#write(line.bytes.subarray(this.#offset));
        if (written === 0) {
          this.#keepRetrying();
          return false;
        }
        this.#offset += written;
        this.#isTorn = false;
        if (this.#offset < line.bytes.length) continue;
        this.#size -= this.#lines.shift()!.bytes.length;
        this.#offset = 0;
        if (this.#size === 0) this.#queueReport();
      }
    } catch {
      // The write failed, as on a full disk or a closed pipe. Drop the backlog, and try again with the next line.
      this.#dropAll();
    }
    this.#stopRetrying();
    return true;
  }

  #dropAll(): void {
    this.#isTorn ||= this.#offset > 0;
    this.#size = this.#offset = 0;
    for (let line = this.#lines.shift(); line !== undefined; line = this.#lines.shift()) {
      this.#unreportedCount += line.lineCount;
      if (!line.isReport) this.droppedCount++;
    }
  }

  #keepRetrying(): void {
    if (this.#retry !== undefined) return;
    this.#retry = setInterval(() => this.#flush(), RETRY_MS);
    process.on("exit", this.finish);
  }

  #stopRetrying(): void {
    if (this.#retry === undefined) return;
    clearInterval(this.#retry);
    this.#retry = undefined;
    process.off("exit", this.finish);
  }
}
