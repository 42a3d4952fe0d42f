import type { Condition } from "../../base/conditions/condition.ts";

type Kind = "base" | "removal";

/** Runs the upload of a base, or a removal of expired objects, while the WAL is being archived. */
export class Upkeep {
  /** The work in progress. It does not reject. */
  running: Promise<void> | undefined;
  /** This is set if the last attempt at any base, also a timeline's first, found too little space on the member's disk. */
  spaceWarning: Condition | undefined;
  readonly #failed = new Set<Kind>();

  /** Whether the last attempt at either kind of work has failed, unless `spaceWarning` says why. */
  get isFailing(): boolean {
    return this.#failed.size > 0 && this.spaceWarning === undefined;
  }

  start(kind: Kind, work: () => Promise<void>, onError: (error: Error) => void): void {
    this.running = work().then(() => void this.#failed.delete(kind), (error) => {
      this.#failed.add(kind);
      onError(error);
    }).finally(() => this.running = undefined);
  }
}
