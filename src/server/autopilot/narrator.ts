/** Writes actions and refusals to the server log and the journal, without repeating itself. */

import { type Decision, Journal, type JournalEntry } from "../../cluster/autopilot/mod.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { ProcessStatistics } from "../../member/mod.ts";

/** A wait is reported once it has lasted this long: members that start together say nothing of each other. */
const WAIT_PATIENCE_MS = 2000;
/** The same refusal is logged again after this long. */
const REPEAT_MS = 60_000;
/** Reasons of one wait that are remembered. */
const REASONS_MAX = 64;

export class Narrator {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #journal = new Journal();
  /** Refusals of the last `REPEAT_MS`, with the time at which each was logged. */
  readonly #logged = new Map<string, number>();
  /** Since the last action: when each reason to wait was first given. */
  readonly #firstMs = new Map<string, number>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  get statistics(): NonNullable<ProcessStatistics["autopilot"]> {
    const { entries, waiting } = this.#journal;
    return {
      events: entries.map(({ timeMs, kind, reason }) => ({ timeMs, text: reason, isRefusal: isRefusal(kind) })),
      refusal: waiting?.reason,
    };
  }

  /** The outcome of a round. */
  tell({ kind, reason }: Decision): void {
    if (kind === "wait" || kind === "apply" || kind === "hold") return this.#wait("wait", reason);
    this.#firstMs.clear();
    this.#journal.waiting = undefined;
    if (kind === "none") return;
    this.#log.info("autopilot action", { action: kind, reason });
    this.#journal.add({ timeMs: this.#clock.wallMs(), kind, reason });
  }

  /** The outcome of a round whose action failed. It is tried again, so one failure is not worth a line. */
  tellFailure({ reason }: Decision, error: string): void {
    this.#wait("failed", `${reason}; not done yet (${error})`);
  }

  /** A problem beside the decisions. */
  warn(reason: string): void {
    this.#refuse({ timeMs: this.#clock.wallMs(), kind: "failed", reason });
  }

  #wait(kind: "wait" | "failed", reason: string): void {
    const nowMs = this.#clock.monotonicMs();
    const entry = { timeMs: this.#clock.wallMs(), kind, reason };
    if (!this.#firstMs.has(reason)) {
      if (this.#firstMs.size === REASONS_MAX) this.#firstMs.clear();
      this.#firstMs.set(reason, nowMs);
    }
    const isDue = nowMs - this.#firstMs.get(reason)! >= WAIT_PATIENCE_MS;
    if (isDue || this.#journal.waiting !== undefined) this.#journal.waiting = entry;
    if (isDue) this.#refuse(entry);
  }

  #refuse(entry: JournalEntry): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [reason, loggedMs] of this.#logged) if (nowMs - loggedMs >= REPEAT_MS) this.#logged.delete(reason);
    if (this.#logged.has(entry.reason)) return;
    this.#logged.set(entry.reason, nowMs);
    this.#log.warn("autopilot is waiting", { reason: entry.reason });
    if (this.#journal.entries.at(-1)?.reason !== entry.reason) this.#journal.add(entry);
  }
}

function isRefusal(kind: JournalEntry["kind"]): boolean {
  return kind === "wait" || kind === "failed";
}
