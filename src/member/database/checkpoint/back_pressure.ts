/**
 * Slows writes down to the speed of checkpoints. A bulk load can write the WAL faster than a checkpoint copies it. Each
 * checkpoint would then be larger than the last, and with it the values that cannot leave memory and a restart's replay.
 */

/** While a checkpoint appends, the WAL may grow by this many bytes ... */
export const BACK_PRESSURE_FREE_SIZE = 32 << 20;
/** ... plus this share of what the checkpoint has written. Below 1, checkpoints converge to a constant size. */
const WRITTEN_SHARE = 0.5;
/** While the WAL grows by less than this share of what a checkpoint writes, the checkpoint has time to spare. */
const RELAXED_SHARE = 0.25;
/** A checkpoint that has written nothing for this long delays nothing: the WAL may be on another, working disk. */
export const BACK_PRESSURE_STALL_MS = 1000;

export interface BackPressureParts {
  readonly wal: { readonly writtenSize: number };
  readonly nowMs: () => number;
  /** Writes that were held may be proposed. */
  readonly wake: () => void;
}

export class BackPressure {
  readonly #parts: BackPressureParts;
  /** The WAL's size when the running checkpoint was captured; Infinity if none is appending. */
  #logSize = Infinity;
  #writtenSize = 0;
  #progressMs = 0;
  #wasHolding = false;

  constructor(parts: BackPressureParts) {
    this.#parts = parts;
  }

  /** Whether this member's clients have to wait before their writes are proposed. */
  holdsWrites(nowMs: number): boolean {
    const grownSize = this.#parts.wal.writtenSize - this.#logSize;
    this.#wasHolding = grownSize > BACK_PRESSURE_FREE_SIZE + WRITTEN_SHARE * this.#writtenSize &&
      nowMs - this.#progressMs < BACK_PRESSURE_STALL_MS;
    return this.#wasHolding;
  }

  /** Whether clients are writing, but much more slowly than the running checkpoint. */
  get isRelaxed(): boolean {
    const grownSize = this.#parts.wal.writtenSize - this.#logSize;
    return grownSize > 0 && grownSize < RELAXED_SHARE * this.#writtenSize;
  }

  onBegin(logSize: number): void {
    this.#logSize = logSize;
    this.#writtenSize = 0;
    this.#progressMs = this.#parts.nowMs();
  }

  onProgress(writtenSize: number): void {
    this.#writtenSize = writtenSize;
    this.#progressMs = this.#parts.nowMs();
    if (this.#wasHolding) this.#parts.wake();
  }

  onEnd(): void {
    this.#logSize = Infinity;
    if (this.#wasHolding) this.#parts.wake();
  }
}
