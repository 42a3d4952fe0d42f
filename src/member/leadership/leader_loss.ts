/** The leader counts as lost after this many election timeouts without one (etcd's value). */
const ELECTIONS_MAX = 3;

/**
 * Notifies listeners when there has been no leader for ELECTIONS_MAX election timeouts. It waits because most elections
 * are short, and the listeners end their open streams.
 */
export class LeaderLoss {
  readonly #ticksMax: number;
  readonly #listeners: (() => void)[] = [];
  #ticks = 0;

  constructor(electionTicks: number) {
    this.#ticksMax = ELECTIONS_MAX * electionTicks;
  }

  /** Ticks since there last was a leader. */
  get ticks(): number {
    return this.#ticks;
  }

  get isLost(): boolean {
    return this.#ticks >= this.#ticksMax;
  }

  /** `listener` is called once for each time that the leader is lost. */
  listen(listener: () => void): void {
    this.#listeners.push(listener);
  }

  tick(hasLeader: boolean): void {
    this.#ticks = hasLeader ? 0 : this.#ticks + 1;
    if (this.#ticks === this.#ticksMax) { for (const listener of this.#listeners) listener(); }
  }
}
