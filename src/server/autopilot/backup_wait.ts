/**
 * Delays elections while a member retries a backup that it could not read at its start.
 *
 * Example: all machines are reverted to a snapshot, and their network comes up some seconds after the members. The
 * first read of the backup has failed by then, and the peers would elect a leader before the next read. So when the
 * member first hears from a quorum, it reads the backup again, and takes part in no election meanwhile. This happens
 * once per start. A peer that starts late waits for its own first read at the same time, so an unreachable backup does
 * not delay the cluster twice.
 */

import { type LateWitness, quorumOf, type Standing } from "../../cluster/membership/mod.ts";
import type { Clock } from "../../io/clock.ts";

/** The longest that a start waits for a peer or a backup that neither responds nor refuses. */
export const FIRST_LOOK_MS_MAX = 4000;

export interface BackupWaitParts {
  readonly clock: Clock;
  readonly standing: Pick<Standing, "memberId" | "members">;
  readonly hasLeader: () => boolean;
  /**
   * Reads the backup and records in the member's `Floor` which log entries it proves to be committed. Resolves to true
   * if the backup shows that the member must stop.
   */
  readonly look: () => Promise<boolean>;
}

export class BackupWait implements LateWitness {
  readonly #parts: BackupWaitParts;
  /** The voters that have not been heard from. */
  readonly #unheard: Set<string>;
  readonly #unheardMax: number;
  /** The deadline of the wait. Undefined until a quorum has been heard from. */
  #endMs: number | undefined;

  constructor(parts: BackupWaitParts) {
    const { memberId, members } = parts.standing;
    const voters = members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
    this.#parts = parts;
    this.#unheard = new Set(voters.filter((id) => id !== memberId));
    this.#unheardMax = voters.length - quorumOf(voters.length);
  }

  get isAwaited(): boolean {
    const { clock, hasLeader } = this.#parts;
    return this.#endMs !== undefined && clock.monotonicMs() < this.#endMs && !hasLeader();
  }

  onPeer(id: string, heardMs = this.#parts.clock.monotonicMs()): void {
    if (this.#endMs !== undefined || !this.#unheard.delete(id) || this.#unheard.size > this.#unheardMax) return;
    this.#endMs = heardMs + FIRST_LOOK_MS_MAX;
    void this.#parts.look().then((mustStop) => mustStop || this.end());
  }

  /** Ends the wait, because the cluster has a leader or the backup no longer matters. */
  end(): void {
    this.#endMs = -Infinity;
  }
}
