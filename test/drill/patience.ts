/** Time limits that grow with the load of the machine, so that a slow machine fails no invariant. */
import { availableParallelism, loadavg } from "node:os";

/** The most by which a limit grows. A lower one ends a failing life sooner, and may fail a slow one. */
const SLOWNESS_MAX = Number(process.env["KEELSON_PATIENCE"] ?? 10);

/** Scales `ms`, the limit for an idle machine, by the current load. */
export function patienceMs(ms: number): number {
  return Math.round(ms * Math.min(SLOWNESS_MAX, Math.max(1, loadavg()[0]! / availableParallelism())));
}

export class Deadline {
  readonly #beganMs = performance.now();
  readonly #ms: number;

  constructor(ms: number) {
    this.#ms = ms;
  }

  get isOver(): boolean {
    return performance.now() - this.#beganMs > patienceMs(this.#ms);
  }
}
