import type { Clock, Timer } from "../../io/clock.ts";

/**
 * The minimum time for which entries are kept after a snapshot has arrived (etcd's value). The leader also stops
 * keeping them for a receiver that has made no progress for this long.
 */
export const SNAPSHOT_RELEASE_DELAY_MS = 30_000;
/**
 * The leader is not told when a peer has installed a snapshot. It assumes that installing takes up to this many times
 * as long as the transfer did.
 */
const INSTALLATION_FACTOR = 4;
/**
 * The interval between checks of a receiver's progress. The receiver has caught up once it has all entries that were
 * committed at the previous check.
 */
const LOOK_MS = 1000;

/** Entries that must stay in memory. */
export interface LogHold {
  /** The entries after this index are held. */
  readonly index: number;
  /** The size of the snapshot that precedes the entries; 0 while it is unknown. */
  readonly snapshotSize: number;
}

export interface LogHoldsParts {
  readonly clock: Clock;
  readonly commitIndex: () => number;
  /** The last entry that a member has acknowledged to this leader; 0 if unknown. */
  readonly matchOf: (id: bigint) => number;
}

interface Receiver extends LogHold {
  /** When the transfer began, on the monotonic clock. */
  readonly sinceMs: number;
  timer?: Timer;
}

/**
 * Keeps the entries after a snapshot from the moment it is requested until its receiver has installed it and caught up,
 * however long that takes. A receiver that found them gone would need another snapshot, and under steady writes would
 * never catch up.
 */
export class LogHolds {
  readonly #parts: LogHoldsParts;
  readonly #receivers = new Map<bigint, Receiver>();

  constructor(parts: LogHoldsParts) {
    this.#parts = parts;
  }

  /** The log entries that any snapshot receiver still needs, or undefined if there is no receiver. */
  get current(): LogHold | undefined {
    if (this.#receivers.size === 0) return undefined;
    let index = Infinity;
    let snapshotSize = 0;
    for (const [id, receiver] of this.#receivers) {
      index = Math.min(index, Math.max(receiver.index, this.#parts.matchOf(id)));
      snapshotSize = Math.max(snapshotSize, receiver.snapshotSize);
    }
    return { index, snapshotSize };
  }

  /** Starts or replaces the hold for a peer whose snapshot is being prepared or sent. */
  hold(id: bigint, hold: LogHold): void {
    this.release(id);
    this.#receivers.set(id, { ...hold, sinceMs: this.#parts.clock.monotonicMs() });
  }

  /**
   * Call it when the peer has received the snapshot. The entries are kept for the time that the installation may take,
   * and after that for as long as the peer lags but makes progress.
   */
  onArrived(id: bigint): void {
    const { clock, commitIndex, matchOf } = this.#parts;
    const receiver = this.#receivers.get(id);
    if (receiver === undefined) return;
    let progressMs = clock.monotonicMs();
    const installedMs = progressMs +
      Math.max(SNAPSHOT_RELEASE_DELAY_MS, INSTALLATION_FACTOR * (progressMs - receiver.sinceMs));
    let before = { match: matchOf(id), commit: commitIndex() };
    receiver.timer?.cancel();
    receiver.timer = clock.every(LOOK_MS, () => {
      const nowMs = clock.monotonicMs();
      const match = matchOf(id);
      if (match > before.match) progressMs = nowMs;
      const isOver = match >= before.commit || nowMs - progressMs >= SNAPSHOT_RELEASE_DELAY_MS;
      before = { match, commit: commitIndex() };
      if (isOver && nowMs >= installedMs) this.release(id);
    });
  }

  release(id: bigint): void {
    this.#receivers.get(id)?.timer?.cancel();
    this.#receivers.delete(id);
  }

  releaseAll(): void {
    for (const id of this.#receivers.keys()) this.release(id);
  }
}
