/**
 * Polls the member, independently of the object store: notes when entries were applied, holds WAL segments, and watches
 * the free space. A member that restarts may come back with another log, so everything learned belongs to one
 * `MemberRun`.
 */

import type { Clock } from "../../io/clock.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { peekFacts } from "../database_file.ts";
import { BackupError } from "../error.ts";
import { HeldLog, type HeldLogParts } from "./held_log.ts";
import { Notes, type Vouched } from "./notes.ts";
import type { BackupSource, MemberStatus } from "./source.ts";

/** How long a routine poll waits for the member to confirm with a quorum that it is up to date. */
const CONFIRM_MS = 1000;
/**
 * How long the member may take to confirm with a quorum that it is up to date, when the archiver needs that for a
 * decision.
 */
export const DECISION_MS = 10_000;
/** A status that takes longer than this does not count as current: the cluster may have advanced meanwhile. */
const RESPONSE_MS_MAX = 1500;

export interface ObserverParts extends HeldLogParts {
  readonly clock: Clock;
  readonly source: BackupSource;
  /** The member's database file. */
  readonly databasePath: string;
}

/** The archiver's state for one run of the member, which lasts until the member may have restarted. */
export interface MemberRun {
  /** The cluster ID, in hexadecimal. */
  readonly cluster: string;
  readonly notes: Notes;
  readonly held: HeldLog;
  /** The WAL segments with entries after this index are hard-linked, so that they outlive the member's purge. */
  holdIndex: number;
  /** The cluster's members when they were last listed. */
  members?: MemberStatus["members"];
}

export interface Poll {
  readonly status: MemberStatus;
  readonly run: MemberRun;
  readonly moment: Vouched;
}

export class Observer {
  readonly #parts: ObserverParts;
  #last: Poll | undefined;
  #polling: Promise<unknown> = Promise.resolve();

  constructor(parts: ObserverParts) {
    this.#parts = parts;
  }

  get last(): Poll | undefined {
    return this.#last;
  }

  /** Polls the member once, after any polls that are in flight. */
  observe(waitMs = CONFIRM_MS): Promise<Poll> {
    const polled = this.#polling.then(() => this.#poll(waitMs));
    this.#polling = polled.catch(() => {});
    return polled;
  }

  /** Polls the member, and rejects unless a quorum confirms its state, so that a partitioned member's is not used. */
  async observeCurrent(): Promise<Poll> {
    const poll = await this.observe(DECISION_MS);
    if (poll.status.isCurrent) return poll;
    throw new BackupError("the member cannot confirm that it is up to date: it has no quorum");
  }

  /**
   * Observes a member that has exited. Its WAL may not mark the last entries as committed, but the database that it
   * saved at shutdown does. Undefined if the member was never seen.
   */
  async observeStopped(): Promise<Poll | undefined> {
    const last = this.#last;
    if (last === undefined) return undefined;
    const status = { ...last.status, isCurrent: false };
    const saved = await peekFacts(this.#parts.disk, this.#parts.databasePath);
    if (saved === undefined || saved.index <= status.appliedIndex) return { ...last, status };
    const { index, term, revision } = saved;
    const moment = last.run.notes.add(index, revision, false);
    return { run: last.run, moment, status: { ...status, appliedIndex: index, term, revision } };
  }

  async #poll(waitMs: number): Promise<Poll> {
    const { clock, source } = this.#parts;
    const askedMs = clock.monotonicMs();
    try {
      const status = await source.status(waitMs);
      const run = this.#runOf(status);
      run.members = status.members ?? run.members;
      const { start } = status;
      // A client may write before the first poll. Without this note, the preceding downtime would seem to hide that write.
      if (start !== undefined && (run !== this.#last?.run || this.#last.status.start === undefined)) {
        run.notes.add(start.index, start.revision, true, start.ageMs);
      }
      const isCurrent = status.isCurrent && clock.monotonicMs() - askedMs <= RESPONSE_MS_MAX;
      return this.#last = { status, run, moment: run.notes.add(status.appliedIndex, status.revision, isCurrent) };
    } finally {
      // Update the held segments even after a failed poll, since an unresponsive member may still fill its disk.
      const last = this.#last;
      await last?.run.held.hold(Math.min(last.run.holdIndex, last.status.appliedIndex), last.status.databaseSize);
    }
  }

  #runOf({ clusterId, memberId, connection, appliedIndex }: MemberStatus): MemberRun {
    const last = this.#last;
    const isSame = last?.status.connection === connection && last.status.clusterId === clusterId &&
      last.status.memberId === memberId && last.status.appliedIndex <= appliedIndex;
    if (isSame) return last.run;
    const cluster = idText(clusterId);
    const held = new HeldLog(this.#parts, `${cluster}-${idText(memberId)}`);
    return { cluster, notes: new Notes(this.#parts.clock), held, holdIndex: 0 };
  }
}
