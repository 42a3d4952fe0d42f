import { SimulatedRandom } from "../../harness/simulated_disk.ts";

/** Seeded choices. */
export class Draw extends SimulatedRandom {
  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }

  /** Just below a limit, at it, or just above it. */
  near(limit: number): number {
    return limit - 1 + this.below(3);
  }
}
