/**
 * Log lines on their way to an output that may be slow, stalled or broken. Adding a line never waits for a reader. It
 * waits for a file's disk only if the line is final, or the output has no background writes.
 */

import process from "node:process";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { within } from "../../io/clock.ts";
import { systemClock } from "../../io/system/mod.ts";

/** Bytes kept for a reader or a disk that has stalled. Further lines are dropped. */
export const BACKLOG_SIZE_MAX = 1 << 20;
/** How often a stalled output is tried again. */
const RETRY_MS = 20;
/** How long a process that is exiting waits for the reader, or for a background write. */
const EXIT_WAIT_MS = 250;
/** A background write takes no further line once it has this many bytes. */
const BATCH_SIZE = 64 << 10;

/** Returns the number of bytes written, 0 while the reader takes no more. Throws if the output is broken. */
export type Write = (bytes: Uint8Array) => number;

/** Like `Write`, but for a file, which is written in the background because its disk may stall. */
export type WriteLater = (bytes: Uint8Array) => Promise<number>;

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
  /** Undefined if the output is written by `#write` alone, as every output is once the process is exiting. */
  #writeLater: WriteLater | undefined;
  #writing: Promise<void> | undefined;
  readonly #lines: Queued[] = [];
  #size = 0;
  /** Bytes of the first line that are written. */
  #offset = 0;
  #unreportedCount = 0;
  #droppedLine: DroppedLine | undefined;
  /** Whether the output ends in a partly written line whose remainder was dropped. */
  #isTorn = false;
  #retry: ReturnType<typeof setInterval> | undefined;

  constructor(write: Write, writeLater?: WriteLater) {
    this.#write = write;
    this.#writeLater = writeLater;
  }

  /** Whether lines were dropped, and the output has not accepted one since. */
  get isDropping(): boolean {
    return this.#unreportedCount > 0;
  }

  /** A line that `isFinal` is kept even if the backlog is full, and a file has it before the call returns. */
  add(line: string, isFinal: boolean, droppedLine: DroppedLine): void {
    this.#droppedLine = droppedLine;
    if (isFinal) this.#writeLater = undefined;
    if (this.#size >= BACKLOG_SIZE_MAX && this.#writeLater === undefined) this.#flush();
    if (this.#size >= BACKLOG_SIZE_MAX && !isFinal) {
      this.droppedCount++;
      this.#unreportedCount++;
      return;
    }
    this.#queueReport();
    this.#queue(line, 1, false);
    if (this.#writeLater === undefined) this.#flush();
    else this.#writing ??= this.#flushLater();
  }

  /** Like `finish`, but first lets a background write end, so that its lines are not written twice. */
  async drain(): Promise<void> {
    if (this.#writing !== undefined) await within(systemClock, EXIT_WAIT_MS, this.#writing);
    this.finish();
  }

  /**
   * Writes the queued lines, and waits briefly for a reader to take them. It blocks, so it is only for a process that
   * is exiting. The result of a background write cannot be learned here, so its lines are written again.
   */
  readonly finish = (): void => {
    this.#writeLater = undefined;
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
      for (let line = this.#lines.at(0); line !== undefined; line = this.#lines.at(0)) {
        const written = this.#write(line.bytes.subarray(this.#offset));
        if (written === 0) {
          this.#keepRetrying();
          return false;
        }
        this.#advance(written);
      }
    } catch {
      // The write failed, as on a full disk or a closed pipe. Drop the backlog, and try again with the next line.
      this.#dropAll();
    }
    this.#stopRetrying();
    return true;
  }

  async #flushLater(): Promise<void> {
    const finish = () => this.finish();
    process.on("exit", finish);
    // Wait for the end of the event-loop iteration. A fatal line in it then finds no write in progress.
    await new Promise((resolve) => setImmediate(resolve));
    try {
      while (this.#size > 0 && this.#writeLater !== undefined) {
        const written = await this.#writeLater(this.#batch());
        if (this.#writeLater !== undefined) this.#advance(written);
      }
    } catch {
      this.#dropAll();
    }
    process.off("exit", finish);
    this.#writing = undefined;
  }

  #batch(): Uint8Array {
    const parts: Uint8Array[] = [];
    let size = 0;
    for (const { bytes } of this.#lines) {
      parts.push(bytes);
      size += bytes.length;
      if (size >= BATCH_SIZE) break;
    }
    return concatBytes(parts).subarray(this.#offset);
  }

  /** Removes the bytes that the output has taken. */
  #advance(written: number): void {
    this.#offset += written;
    this.#isTorn = false;
    while (this.#size > 0 && this.#offset >= this.#lines[0].bytes.length) {
      const { length } = this.#lines.shift()!.bytes;
      this.#size -= length;
      this.#offset -= length;
    }
    if (this.#size === 0) this.#queueReport();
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
