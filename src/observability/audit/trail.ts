import { Buffer } from "node:buffer";
import { AUDIT_RETRY_MS } from "./limits.ts";
import type { AuditLog, SampledKind } from "../../io/audit.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { type Retention, Sampler } from "./sampler.ts";
import { TimeText } from "./time.ts";

/** The size of a block of lines, which is written in one call. */
const AUDIT_BLOCK_SIZE = 64 * 1024;
/** The maximum number of queued blocks. Beyond it, lines are dropped and counted, or --audit-strict refuses calls. */
export const AUDIT_BLOCKS_MAX = 256;
/** Milliseconds in which lines are gathered for a write. */
const AUDIT_GATHER_MS = 20;

/** The destination of the lines. Calls of `append` do not overlap, and a failed one is retried with the same lines. */
export interface AuditOutput {
  append(lines: Uint8Array): Promise<void>;
  /** Writes synchronously, for a process that is exiting. It may throw. */
  appendNow(lines: Uint8Array): void;
  close(): Promise<void>;
}

export interface AuditTrailOptions {
  readonly output: AuditOutput;
  readonly clock: Clock;
  readonly log: Logger;
  /** `--audit-strict`: calls are refused while lines cannot be written, so that none is lost. */
  readonly isStrict: boolean;
  /** How much the output keeps. Default: everything. */
  readonly retention?: Retention;
}

const UNLIMITED: Retention = { sizeMax: Infinity, backupsMax: Infinity };

/** A buffer of lines that are written together. */
class Block {
  readonly #bytes: Buffer;
  #size = 0;
  lineCount = 0;

  constructor(capacity: number) {
    this.#bytes = Buffer.allocUnsafeSlow(capacity);
  }

  get lines(): Uint8Array {
    return this.#bytes.subarray(0, this.#size);
  }

  get isOfUsualSize(): boolean {
    return this.#bytes.length === AUDIT_BLOCK_SIZE;
  }

  /** Returns false if the line does not fit. */
  tryAdd(line: string): boolean {
    // Assume the worst case: each UTF-16 code unit takes three bytes in UTF-8.
    if (this.#bytes.length - this.#size < 3 * line.length) return false;
    this.#size += this.#bytes.write(line, this.#size);
    this.lineCount++;
    return true;
  }

  clear(): void {
    this.#size = this.lineCount = 0;
  }
}

/**
 * Queues the audit log's lines for a file or a pipe. If the queue exceeds its limit, further lines are dropped and
 * counted, and the audit log later records how many were lost.
 */
export class AuditTrail implements AuditLog {
  /** Lines that were written, and lost, since the start. */
  writtenCount = 0;
  lostCount = 0;
  /** The last write has failed. */
  isFailing = false;
  readonly #options: AuditTrailOptions;
  readonly #time = new TimeText();
  readonly #samplers: Partial<Record<SampledKind, Sampler>> = {};
  /** The queue of blocks. The first is written next, and lines are added to the last unless it is being written. */
  readonly #blocks: Block[] = [];
  /** A written block that is kept for reuse, because allocating a block costs more than filling it. */
  #spare: Block | undefined;
  /** The number of lost lines that the audit log has not reported yet. */
  #unsaidCount = 0;
  #isScheduled = false;
  #writing: Promise<void> | undefined;
  #isStopping = false;

  constructor(options: AuditTrailOptions) {
    this.#options = options;
  }

  get takesCalls(): boolean {
    return !this.#options.isStrict || !this.isBlocked;
  }

  /** Whether the output fails, or has stalled for so long that the queue is full. */
  get isBlocked(): boolean {
    return this.isFailing || this.#blocks.length >= AUDIT_BLOCKS_MAX;
  }

  write(fields: string, sampled?: SampledKind): void {
    if (sampled === undefined) return this.#add(fields);
    const { clock, retention = UNLIMITED } = this.#options;
    const taken = (this.#samplers[sampled] ??= new Sampler(retention)).take(fields, clock.monotonicMs());
    if (taken !== undefined) this.#add(taken);
  }

  #add(fields: string): void {
    // After a loss, keep dropping until the loss can be reported, so that the report marks the position of the gap.
    const isLosing = this.#unsaidCount > 0 && this.#blocks.length >= AUDIT_BLOCKS_MAX;
    if (this.#unsaidCount > 0 && !isLosing) this.#sayLost();
    if (isLosing || !this.#tryAdd(fields)) {
      this.#unsaidCount++;
      this.lostCount++;
    }
    this.#schedule();
  }

  /** Writes the queued lines, and waits at most `deadlineMs` for that. */
  async stop(deadlineMs: number): Promise<void> {
    this.#isStopping = true;
    const { clock, log, output } = this.#options;
    const late = sleep(clock, deadlineMs);
    await Promise.race([this.#write(), late]);
    const lines = this.#blocks.reduce((sum, { lineCount }) => sum + lineCount, 0);
    if (lines > 0) log.error("the audit log has not taken its last lines", { lines });
    else await Promise.race([output.close(), late]);
  }

  /** Writes the queued lines synchronously when the process exits, since the last lines before a fault matter most. */
  writeNow(): void {
    // Skip the block that is being written, since it may be in the file already.
    for (const { lines } of this.#blocks.splice(0).slice(this.#writing === undefined ? 0 : 1)) {
      try {
        this.#options.output.appendNow(lines);
      } catch {
        // Ignore the write error, since there is nowhere left to report it.
      }
    }
  }

  #tryAdd(fields: string): boolean {
    const line = `{"ts":"${this.#time.of(this.#options.clock.wallMs())}",${fields}}\n`;
    const last = this.#blocks.length - 1;
    const isBeingWritten = last === 0 && this.#writing !== undefined;
    if (last >= 0 && !isBeingWritten && this.#blocks[last].tryAdd(line)) return true;
    // With --audit-strict no line is dropped. New calls are refused, so only calls in progress can add to the queue.
    if (!this.#options.isStrict && this.#blocks.length >= AUDIT_BLOCKS_MAX) return false;
    let block = this.#spare;
    this.#spare = undefined;
    if (block?.tryAdd(line) !== true) {
      block = new Block(Math.max(AUDIT_BLOCK_SIZE, 3 * line.length));
      block.tryAdd(line);
    }
    this.#blocks.push(block);
    return true;
  }

  #sayLost(): void {
    this.#tryAdd(`"lost":${this.#unsaidCount},"error":"lines were dropped: the audit log could not be written"`);
    this.#unsaidCount = 0;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#writing !== undefined) return;
    this.#isScheduled = true;
    this.#options.clock.after(AUDIT_GATHER_MS, () => {
      this.#isScheduled = false;
      void this.#write();
    });
  }

  #write(): Promise<void> {
    return this.#writing ??= this.#writeAll().then(() => {
      this.#writing = undefined;
      if (this.#blocks.length > 0 && !this.#isStopping) this.#schedule();
    });
  }

  async #writeAll(): Promise<void> {
    while (this.#blocks.length > 0) {
      const [block] = this.#blocks;
      if (!await this.#append(block.lines)) return;
      this.#blocks.shift();
      this.writtenCount += block.lineCount;
      block.clear();
      if (block.isOfUsualSize) this.#spare = block;
      if (this.#blocks.length === 0 && this.#unsaidCount > 0) this.#sayLost();
    }
  }

  /** Retries until the output has accepted the lines. Returns false if it gives up because the server stops. */
  async #append(lines: Uint8Array): Promise<boolean> {
    const { output, clock, log } = this.#options;
    for (;;) {
      try {
        await output.append(lines);
        if (this.isFailing) log.info("the audit log is written again");
        this.isFailing = false;
        return true;
      } catch (error) {
        if (!this.isFailing) log.error("cannot write the audit log", { error });
        this.isFailing = true;
        if (this.#isStopping) return false;
        await sleep(clock, AUDIT_RETRY_MS);
      }
    }
  }
}
