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

/** The stages at which a call may wait for memory (see `Use` in transport/admission). */
export const STAGES = [0, 1, 2, 3] as const;
/** The process-wide sums, in the order of their cells: bytes, connections, and two for each stage's wait queue. */
const SUMS = [
  ...["allowance", "shared", "transit", "lasting", "overdrafts", "unsent", "unread"] as const,
  ...["connections", "newcomers", "calls"] as const,
  ...STAGES.flatMap((stage) => [`waiters${stage}`, `overdrawn${stage}`] as const),
];
/** The elements of `Tally.counters`: the refusals at each limit, and the peak memory use. */
export const COUNTERS = ["connections", "calls", "requests", "bytes", "peak"] as const;

/** The shared memory of the sums. It can be sent to another thread. */
export interface Tally {
  readonly cells: Int32Array;
  /** Counters for statistics that only grow. */
  readonly counters: BigInt64Array;
  readonly seed: number;
}

export function newTally(seed: number): Tally {
  return {
    cells: new Int32Array(new SharedArrayBuffer(4 * (SUMS.length + 2 * TALLY_ROW_CELLS))),
    counters: new BigInt64Array(new SharedArrayBuffer(8 * COUNTERS.length)),
    seed,
  };
}

/** The unit of an amount that each thread keeps for itself. No part is ever large enough to be published. */
export const UNPUBLISHED: number = Number.MAX_SAFE_INTEGER;

/** One thread's view of a process-wide sum. */
export class Amount {
  /** This thread's contribution to the process-wide sum. */
  own = 0;
  readonly #cells: Int32Array;
  readonly #first: number;
  readonly #second: number;
  readonly #unit: number;
  /** The number of units that this thread has added to the shared cells. */
  #publishedUnits = 0;

  /**
   * `name` is one of SUMS, or else a phrase that names a client's sum and is hashed to two cells. This thread
   * publishes its part only in multiples of `unit`, so most changes do not write to shared memory.
   */
  constructor(tally: Tally, name: typeof SUMS[number] | `${string} ${string}`, unit: number) {
    this.#cells = tally.cells;
    this.#unit = unit;
    const index = (SUMS as readonly string[]).indexOf(name);
    this.#first = index >= 0 ? index : SUMS.length + cellOf(name, tally.seed);
    this.#second = index >= 0 ? index : SUMS.length + TALLY_ROW_CELLS + cellOf(name, ~tally.seed);
  }

  /** The parts of all threads together. */
  get used(): number {
    const cells = this.#cells;
    return this.own + (Math.min(cells[this.#first], cells[this.#second]) - this.#publishedUnits) * this.#unit;
  }

  add(more: number): void {
    if (more === 0) return;
    this.own += more;
    const units = Math.floor(this.own / this.#unit) - this.#publishedUnits;
    if (units === 0) return;
    this.#publishedUnits += units;
    Atomics.add(this.#cells, this.#first, units);
    if (this.#second !== this.#first) Atomics.add(this.#cells, this.#second, units);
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
