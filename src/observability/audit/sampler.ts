import { Buffer } from "node:buffer";
import type { Rotation } from "../log/mod.ts";

const LINES_PER_SECOND_MAX = 20;
/** The fraction of one file that one kind of sampled line may fill in a burst. */
const BURST_FRACTION = 1 / 10;
/** The fraction of the retained files that one kind of sampled line may fill in a year. There are three kinds. */
const YEARLY_FRACTION = 1 / 5;
const YEAR_MS = 365 * 86_400_000;
/** The bytes that a line has besides its fields: the timestamp, braces and line break. */
const FRAME_SIZE = 40;

export type Retention = Pick<Rotation, "sizeMax" | "backupsMax">;

/**
 * Chooses which lines of one kind are written. Limiting the lines per second would not be enough: 20 a second, each
 * with long keys, rotate the default files away within two hours. So their bytes are rate-limited too, at a rate
 * derived from the size of the retained files.
 */
export class Sampler {
  readonly #creditMax: number;
  readonly #creditPerMs: number;
  #credit: number;
  #secondStartMs = -Infinity;
  #count = 0;
  #leftOutCount = 0;

  constructor({ sizeMax, backupsMax }: Retention) {
    this.#credit = this.#creditMax = BURST_FRACTION * sizeMax;
    this.#creditPerMs = YEARLY_FRACTION * sizeMax * backupsMax / YEAR_MS;
  }

  /** Returns the fields to write, with the number of lines skipped before them, or undefined to skip this line. */
  take(fields: string, nowMs: number): string | undefined {
    const elapsedMs = nowMs - this.#secondStartMs;
    if (elapsedMs >= 1000) {
      this.#credit = Math.min(this.#creditMax, this.#credit + elapsedMs * this.#creditPerMs);
      this.#secondStartMs = nowMs;
      this.#count = 0;
    }
    if (++this.#count > LINES_PER_SECOND_MAX || this.#credit <= 0) return void this.#leftOutCount++;
    const line = this.#leftOutCount === 0 ? fields : `${fields},"leftOut":${this.#leftOutCount}`;
    this.#leftOutCount = 0;
    this.#credit -= FRAME_SIZE + Buffer.byteLength(line);
    return line;
  }
}
