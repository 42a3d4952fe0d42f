import { peekFacts } from "../database_file.ts";
import { Discontinuity } from "./discontinuity.ts";
import type { ObserverParts } from "./observer.ts";

/** How long a temporary discontinuity may last before the missing entries count as lost. */
const LATE_MS_MAX = 30_000;

/** Decides when a temporary discontinuity has lasted so long that a new timeline must begin. */
export class Lateness {
  readonly #parts: Pick<ObserverParts, "clock" | "disk" | "databasePath">;
  #sinceMs = Infinity;

  constructor(parts: Pick<ObserverParts, "clock" | "disk" | "databasePath">) {
    this.#parts = parts;
  }

  /**
   * Records a temporary discontinuity. The time does not count while the missing entry may still be written: a member
   * applies entries before a slow disk has them, but its database is never ahead of its WAL.
   */
  async note({ missingIndex }: Discontinuity): Promise<void> {
    const { clock, disk, databasePath } = this.#parts;
    const mayArrive = missingIndex !== undefined && ((await peekFacts(disk, databasePath))?.index ?? 0) < missingIndex;
    this.#sinceMs = mayArrive ? Infinity : Math.min(this.#sinceMs, clock.monotonicMs());
  }

  reset(): void {
    this.#sinceMs = Infinity;
  }

  /** Returns `cause`, or a gap if it is temporary and overdue. */
  judge(cause: Discontinuity): Discontinuity {
    const isOverdue = cause.isTemporary && this.#parts.clock.monotonicMs() - this.#sinceMs > LATE_MS_MAX;
    return isOverdue ? new Discontinuity("gap", cause.message) : cause;
  }
}
