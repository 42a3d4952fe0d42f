import { SERIES_DAY_COUNT, SERIES_DAY_STEP_MS, SERIES_HOUR_COUNT, SERIES_HOUR_STEP_MS } from "./limits.ts";

/** The samples of each metric (a line of a chart) at equal intervals; NaN where nothing was measured. */
export interface SeriesView {
  readonly startMs: number;
  readonly stepMs: number;
  readonly lines: readonly { readonly name: string; readonly values: number[] }[];
}

/** Stores metrics every 5 seconds for an hour, and every minute for a day. Each metric takes a fixed 9 KB. */
export class Series {
  readonly #hour: Ring;
  readonly #day: Ring;
  readonly #names: readonly string[];
  /** The samples of the current minute. */
  #minute: (readonly number[])[] = [];

  constructor(names: readonly string[]) {
    this.#names = names;
    this.#hour = new Ring(names.length, SERIES_HOUR_COUNT, SERIES_HOUR_STEP_MS);
    this.#day = new Ring(names.length, SERIES_DAY_COUNT, SERIES_DAY_STEP_MS);
  }

  /** Adds one value for each name, as measured at `wallMs`. */
  add(wallMs: number, values: readonly number[]): void {
    this.#hour.add(wallMs, values);
    this.#minute.push(values);
    if (this.#minute.length < SERIES_DAY_STEP_MS / SERIES_HOUR_STEP_MS) return;
    this.#day.add(wallMs, this.#names.map((_, line) => meanOf(this.#minute.map((values) => values[line]))));
    this.#minute = [];
  }

  view(isDay: boolean): SeriesView {
    const ring = isDay ? this.#day : this.#hour;
    return {
      startMs: ring.startMs,
      stepMs: ring.stepMs,
      lines: this.#names.map((name, line) => ({ name, values: ring.line(line) })),
    };
  }
}

/** Returns the mean, ignoring NaN. */
function meanOf(values: readonly number[]): number {
  const known = values.filter((value) => !Number.isNaN(value));
  return known.reduce((sum, value) => sum + value, 0) / known.length;
}

class Ring {
  readonly stepMs: number;
  readonly #capacity: number;
  readonly #lines: readonly Float32Array[];
  #count = 0;
  #lastMs = 0;

  constructor(lineCount: number, capacity: number, stepMs: number) {
    this.stepMs = stepMs;
    this.#capacity = capacity;
    this.#lines = Array.from({ length: lineCount }, () => new Float32Array(capacity));
  }

  get startMs(): number {
    return this.#lastMs - Math.max(0, Math.min(this.#count, this.#capacity) - 1) * this.stepMs;
  }

  /** Adds a sample. Missed steps, as after a suspend, become NaN. A clock that was set back does no harm. */
  add(wallMs: number, values: readonly number[]): void {
    const missed = this.#count === 0 ? 0 : Math.round((wallMs - this.#lastMs) / this.stepMs) - 1;
    for (let i = 0; i < Math.min(missed, this.#capacity); i++) this.#push(values.map(() => NaN));
    this.#push(values);
    this.#lastMs = wallMs;
  }

  /** Returns the values of one metric, oldest first. */
  line(line: number): number[] {
    const values = this.#lines[line];
    const count = Math.min(this.#count, this.#capacity);
    return Array.from({ length: count }, (_, i) => values[(this.#count - count + i) % this.#capacity]);
  }

  #push(values: readonly number[]): void {
    const slot = this.#count++ % this.#capacity;
    values.forEach((value, line) => this.#lines[line][slot] = value);
  }
}
