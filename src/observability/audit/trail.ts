import { Buffer } from "node:buffer";
import { AUDIT_RETRY_MS } from "./limits.ts";
import type { AuditLog, SampledKind } from "../../io/audit.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { type Retention, Sampler } from "./sampler.ts";
import { TimeText } from "./time.ts";

/** Bytes of a block of lines, which is one write... */
const AUDIT_BLOCK_SIZE = 64 * 1024;
/** ... and blocks that may wait for it; of more, lines are lost and counted, or with --audit-strict calls refused. */
export const AUDIT_BLOCKS_MAX = 256;
/** Milliseconds in which lines are gathered for a write. */
const AUDIT_GATHER_MS = 20;

/** Where the lines go. One call of `append` at a time; where it rejects, the next one brings the same lines again. */
export interface AuditOutput {
  append(lines: Uint8Array): Promise<void>;
  /** For the end of the process: waits for nothing, and may throw. */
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

/** Lines that are written at once. */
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

  /** False: the line does not fit. */
  tryAdd(line: string): boolean {
    // A character takes up to three bytes.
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
 * Lines on their way to a file or a pipe. They wait here while it takes none, up to a limit; those beyond are lost, counted,
 * and owned up to in the log itself.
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
  /** The first of them is being written; lines are added to the last one, if that is another. */
  readonly #blocks: Block[] = [];
  /** One that was written, to be used again: fresh memory costs more than what is done with it. */
  #spare: Block | undefined;
  /** Lines lost since the log last said so. */
  #unsaidCount = 0;
  #isScheduled = false;
  #writing: Promise<void> | undefined;
  #isStopping = false;

  constructor(options: AuditTrailOptions) {
    this.#options = options;
  }

  get takesCalls(): boolean {
    return !this.#options.isStrict || !this.isFailing && this.#blocks.length < AUDIT_BLOCKS_MAX;
  }

  write(fields: string, sampled?: SampledKind): void {
    if (sampled === undefined) return this.#add(fields);
    const { clock, retention = UNLIMITED } = this.#options;
    const taken = (this.#samplers[sampled] ??= new Sampler(retention)).take(fields, clock.monotonicMs());
    if (taken !== undefined) this.#add(taken);
  }

  #add(fields: string): void {
    // Nothing comes between the lines that are lost and the word of them.
    const isLosing = this.#unsaidCount > 0 && this.#blocks.length >= AUDIT_BLOCKS_MAX;
    if (this.#unsaidCount > 0 && !isLosing) this.#sayLost();
    if (isLosing || !this.#tryAdd(fields)) {
      this.#unsaidCount++;
      this.lostCount++;
    }
    this.#schedule();
  }

  /** Writes what waits, for at most `deadlineMs`. */
  async stop(deadlineMs: number): Promise<void> {
    this.#isStopping = true;
    const { clock, log, output } = this.#options;
    const late = sleep(clock, deadlineMs);
    await Promise.race([this.#write(), late]);
    const lines = this.#blocks.reduce((sum, { lineCount }) => sum + lineCount, 0);
    if (lines > 0) log.error("the audit log has not taken its last lines", { lines });
    else await Promise.race([output.close(), late]);
  }

  /** For a process that ends at once: the last lines before a fault are the ones that matter. */
  writeNow(): void {
    // What is being written may be in the file already.
    for (const { lines } of this.#blocks.splice(0).slice(this.#writing === undefined ? 0 : 1)) {
      try {
        this.#options.output.appendNow(lines);
      } catch {
        // There is nowhere left to report it.
      }
    }
  }

  #tryAdd(fields: string): boolean {
    const line = `{"ts":"${this.#time.of(this.#options.clock.wallMs())}",${fields}}\n`;
    const last = this.#blocks.length - 1;
    const isBeingWritten = last === 0 && this.#writing !== undefined;
    if (last >= 0 && !isBeingWritten && this.#blocks[last].tryAdd(line)) return true;
    // With --audit-strict what waits is bounded by the calls that had begun when the output failed.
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

  /** Tries until the output has taken the lines. False: the server stops. */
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
