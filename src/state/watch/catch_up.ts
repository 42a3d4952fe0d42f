import type { Registry } from "./registry.ts";
import { Sweep } from "./sweep.ts";
import type { Client, Watcher } from "./watcher.ts";

/**
 * The maximum lag, in rows, of the watchers in each sweep (a pass over the history that many watchers share). With one
 * sweep for all, a watcher that is only slightly behind would wait while others go through hours of history.
 */
const LEVEL_ROWS = [1 << 12, 1 << 16, 1 << 20, Infinity];

/** Sends unsynced watchers the events that they have missed, until they reach the store's current revision. */
export class CatchUp {
  readonly #registry: Registry;
  readonly #sweeps: readonly Sweep[];
  /** Clients whose outboxes have space again. Their parked watchers go back to a sweep. */
  readonly #resuming: Client[];
  /**
   * The level of the first sweep. A watcher identifies its sweep by a number, the level. After a restore, the old and
   * the new CatchUp both have watchers for a while, so they use different levels.
   */
  readonly #firstLevel: number;

  /** `predecessor` is the CatchUp of a store that was replaced. It still has to release its watchers. */
  constructor(registry: Registry, predecessor?: CatchUp) {
    this.#registry = registry;
    this.#resuming = predecessor === undefined ? [] : predecessor.#resuming.splice(0);
    this.#firstLevel = predecessor === undefined || predecessor.#firstLevel > 0 ? 0 : LEVEL_ROWS.length;
    this.#sweeps = LEVEL_ROWS.map((_, i) => new Sweep(registry, this.#firstLevel + i, (watcher) => this.add(watcher)));
  }

  get hasWork(): boolean {
    return this.#resuming.length > 0 || this.#sweeps.some((sweep) => sweep.hasWork);
  }

  /** The revision below which all watchers in the sweeps have had their events; Infinity if there are no watchers. */
  get position(): number {
    return Math.min(...this.#sweeps.map((sweep) => sweep.position));
  }

  /** Assigns an unsynced watcher, which must be in no list, to the sweep that suits its lag. */
  add(watcher: Watcher): void {
    const { history } = this.#registry;
    const behind = history.endRow - history.rowAtOrAfter(watcher.minRevision);
    this.#sweeps[LEVEL_ROWS.findIndex((rows) => behind <= rows)].add(watcher);
  }

  /** Returns whether a watcher in state LATE or SWEPT belongs to one of these sweeps. */
  has(watcher: Watcher): boolean {
    return this.#sweeps[watcher.level - this.#firstLevel] !== undefined;
  }

  /** Removes a watcher from its sweep. */
  remove(watcher: Watcher): void {
    this.#sweeps[watcher.level - this.#firstLevel].remove(watcher);
  }

  /** Resumes the watchers that were parked because the client's outbox was full. */
  resume(client: Client): void {
    // Watchers that were parked earlier are still being resumed. `#resume` handles the new ones afterwards.
    if (!client.resuming.isEmpty) return;
    client.parked.moveTo(client.resuming);
    this.#resuming.push(client);
  }

  /**
   * Works for about `budget` units, shared by the sweeps. Budget that one leaves unused goes to those further behind.
   */
  step(budget: number): void {
    let left = this.#resume(budget);
    let count = 0;
    for (const sweep of this.#sweeps) if (sweep.hasWork) count++;
    for (const sweep of this.#sweeps) {
      if (!sweep.hasWork || count === 0) continue;
      const share = left / count--;
      left -= share - Math.max(0, sweep.step(share));
    }
  }

  /** Removes and returns one watcher. See `Sweep.release`. */
  release(): Watcher | undefined {
    for (const sweep of this.#sweeps) {
      const watcher = sweep.release();
      if (watcher !== undefined) return watcher;
    }
    return undefined;
  }

  #resume(budget: number): number {
    let left = budget;
    for (let client = this.#resuming[0]; client !== undefined && left > 0; client = this.#resuming[0]) {
      const watcher = client.resuming.first;
      if (watcher !== undefined) {
        client.resuming.remove(watcher);
        this.add(watcher);
        left--;
        continue;
      }
      this.#resuming.shift();
      // Resume the client again if more of its watchers were parked meanwhile and its outbox has space again.
      if (!client.outbox.isWaitedFor && !client.parked.isEmpty) this.resume(client);
    }
    return left;
  }
}
