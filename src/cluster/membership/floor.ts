/**
 * The floor: what a member knows to be committed in its incarnation, whether its own log has it or not.
 *
 * Two reverted disks of three could elect one of themselves, and overwrite what only the third disk or the backup still
 * holds. So a member neither campaigns nor votes for a log below its floor. In a healthy cluster such a candidate could
 * not win anyway, so this delays no election. The floor is kept in memory and learned again at each start, so it cannot
 * go stale.
 */
import { compareLogs, type FailoverLog, lacksCommitted, lastCommitted, type LogPosition } from "./failover_log.ts";

/** Beyond this limit, the witness that was updated least recently is forgotten. */
const WITNESSES_MAX = 32;

/** A peer or the backup, with a summary of its Raft log, as evidence of which entries are committed. */
export interface Witness {
  /** The name that messages to operators show. */
  readonly name: string;
  readonly revision: number;
  readonly log: FailoverLog;
}

/**
 * A backup that could not be read at startup. It may become reachable when the peers do, so elections wait for another
 * attempt to read it.
 */
export interface LateWitness {
  /** While this is true, the member takes part in no election. */
  readonly isAwaited: boolean;
  /** Called when the member with this ID has been heard from. */
  onPeer(id: string): void;
}

export class Floor {
  late: LateWitness | undefined;
  readonly #witnesses = new Map<string, Witness>();

  get witnesses(): Witness[] {
    return [...this.#witnesses.values()];
  }

  /** Records a witness's log. It stays in force if the witness disappears, or returns with a lower commit index. */
  raise(witness: Witness): void {
    const { name, log } = witness;
    if (log.commit < (this.#witnesses.get(name)?.log.commit ?? 0)) return;
    this.#witnesses.delete(name);
    this.#witnesses.set(name, witness);
    if (this.#witnesses.size > WITNESSES_MAX) this.#witnesses.delete(this.witnesses[0].name);
  }

  clear(): void {
    this.#witnesses.clear();
  }

  /** Whether a member with the log `own` may help elect a candidate whose log ends at `end`. */
  permits(own: FailoverLog, end: LogPosition): boolean {
    if (this.late?.isAwaited) return false;
    // Raft already protects the entries that are in this member's own log.
    const missing = this.witnesses.filter(({ log }) => lacksCommitted(own, log));
    return missing.every(({ log }) => end.index >= log.commit && compareLogs(end, lastCommitted(log)) >= 0);
  }
}
