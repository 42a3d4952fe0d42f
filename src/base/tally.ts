/**
 * Totals to which all threads of a process add. They are in shared memory and have no lock, because a thread that the
 * system has put to sleep must not make the others wait.
 *
 * Clients come and go, so their sums have no cells of their own. A client's name is hashed to one cell in each of two
 * rows, and the smaller of the two is its sum (a count-min sketch). That sum is too large only if both cells are shared
 * with other names, and never too small. The seed is secret, so no client can choose an address that shares another
 * client's cells.
 */

/** The cells in each of a tally's two rows. Collisions in both rows become likely only with thousands of clients. */
const TALLY_ROW_CELLS = 65_536;

/** The number of cells at the start of the shared array that hold process-wide sums. The per-client cells follow. */
const FIXED_CELLS = 16;
const COUNTERS = 9;

/** The shared memory of the sums. It can be sent to another thread. */
export interface Tally {
  readonly cells: Int32Array;
  /** Counters for statistics that only grow. */
  readonly counters: BigInt64Array;
  readonly seed: number;
}

export function newTally(seed: number): Tally {
  return {
    cells: new Int32Array(new SharedArrayBuffer(4 * (FIXED_CELLS + 2 * TALLY_ROW_CELLS))),
    counters: new BigInt64Array(new SharedArrayBuffer(8 * COUNTERS)),
    seed,
  };
}

/** One thread's view of a process-wide sum. If no Tally is given, the sum consists of this thread's part alone. */
export class Amount {
  /** This thread's contribution to the process-wide sum. */
  own = 0;
  readonly #cells: Int32Array | undefined;
  readonly #first: number = 0;
  readonly #second: number = 0;
  readonly #unit: number;
  /** The number of units that this thread has added to the shared cells. */
  #publishedUnits = 0;

  /**
   * `place` selects the shared cells: a name is hashed to two cells, and a number is the index of a fixed cell. This
   * thread publishes its part only in multiples of `unit`, so most changes do not write to shared memory.
   */
  constructor(tally: Tally | undefined, place: string | number, unit: number) {
    this.#cells = tally?.cells;
    this.#unit = unit;
    if (tally === undefined) return;
    const isFixed = typeof place === "number";
    this.#first = isFixed ? place : FIXED_CELLS + cellOf(place, tally.seed);
    this.#second = isFixed ? place : FIXED_CELLS + TALLY_ROW_CELLS + cellOf(place, ~tally.seed);
  }

  /** The parts of all threads together. */
  get used(): number {
    const cells = this.#cells;
    if (cells === undefined) return this.own;
    return this.own + (Math.min(cells[this.#first], cells[this.#second]) - this.#publishedUnits) * this.#unit;
  }

  add(more: number): void {
    this.own += more;
    const cells = this.#cells;
    if (cells === undefined) return;
    const units = Math.floor(this.own / this.#unit) - this.#publishedUnits;
    if (units === 0) return;
    this.#publishedUnits += units;
    Atomics.add(cells, this.#first, units);
    if (this.#second !== this.#first) Atomics.add(cells, this.#second, units);
  }
}

function cellOf(name: string, seed: number): number {
  let hash = seed;
  for (let i = 0; i < name.length; i++) {
    hash = Math.imul(hash ^ name.charCodeAt(i), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return (hash >>> 0) % TALLY_ROW_CELLS;
}
