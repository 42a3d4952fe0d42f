/**
 * Limits how many of the runtime's I/O threads read values. The pool has one queue, so on a slow disk such reads would
 * otherwise occupy every thread, and the WAL's next sync would wait behind them.
 */
import { availableParallelism } from "node:os";
import { RingBuffer } from "../../base/ring_buffer.ts";

/** Threads left for the WAL, a checkpoint, a snapshot transfer and the rest. */
const RESERVED_THREADS = 4;
/** This leaves half of a server's pool, which is more than its other files can occupy while their disk stalls. */
export const READ_THREADS_MAX = 16;

export class ReadThreads {
  #freeCount: number;
  readonly #waiting = new RingBuffer<() => void>();

  constructor(poolSize: number) {
    this.#freeCount = Math.max(1, Math.min(READ_THREADS_MAX, poolSize - RESERVED_THREADS));
  }

  /** Runs `read` once the limit on concurrent reads allows it. Waiting reads start in the order of the calls. */
  async run<T>(read: () => Promise<T>): Promise<T> {
    if (this.#freeCount > 0) this.#freeCount--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await read();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#freeCount++;
      else next();
    }
  }
}

/**
 * Returns the size of the runtime's I/O thread pool. Bun has a thread per core unless an environment variable sets the
 * number, as it does in a server (restart.ts). Deno's pool grows on demand.
 */
function poolSize(): number {
  if (process.versions["bun"] === undefined) return Infinity;
  return Number(process.env["UV_THREADPOOL_SIZE"]) || Number(process.env["GOMAXPROCS"]) || availableParallelism();
}

export const readThreads: ReadThreads = new ReadThreads(poolSize());
