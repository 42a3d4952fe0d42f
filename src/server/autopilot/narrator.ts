/** Writes actions and refusals to the server log, and keeps the latest for `status`, without repeating itself. */

import type { Condition } from "../../base/conditions/condition.ts";
import { type Decision, isWaiting, wait } from "../../cluster/autopilot/mod.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { AutopilotEvent } from "../../member/mod.ts";

/** A wait is reported only once it has lasted this long, so that members that start together log no warnings. */
const WAIT_PATIENCE_MS = 2000;
/** The same refusal is logged again after this long. */
const REPEAT_MS = 60_000;
/** The maximum numbers of wait reasons and of events that are remembered. */
const REASONS_MAX = 64;
const EVENTS_MAX = 32;

export class Narrator {
  /** The latest actions and refusals, oldest first. */
  readonly events: AutopilotEvent[] = [];
  /** The conditions of the current wait. */
  conditions: readonly Condition[] = [];
  readonly #clock: Clock;
  readonly #log: Logger;
  /** The reasons for refusing to act that the autopilot has logged within `REPEAT_MS`, each with its time. */
  readonly #logged = new Map<string, number>();
  /** When each reason to wait was first given since the last action. */
  readonly #firstMs = new Map<string, number>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Reports the decision of a round. */
  tell(decision: Decision): void {
    const { kind, reason } = decision;
    if (isWaiting(decision)) return this.#wait(decision);
    this.#firstMs.clear();
    this.conditions = [];
    if (kind === "none") return;
    this.#log.info("autopilot action", { action: kind, reason }, "notable");
    this.#add(reason, false);
  }

  /** Reports a failed action as a wait. The action is retried, so a single failure is not logged. */
  tellFailure({ reason }: Decision, error: string): void {
    this.#wait(wait("ACTION_FAILING", { action: reason, error }));
  }

  /** Logs a refusal or another problem, unless the same text was logged within `REPEAT_MS`. */
  warn(reason: string): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [said, loggedMs] of this.#logged) if (nowMs - loggedMs >= REPEAT_MS) this.#logged.delete(said);
    if (this.#logged.has(reason)) return;
    this.#logged.set(reason, nowMs);
    this.#log.warn("autopilot is waiting", { reason });
    if (this.events.at(-1)?.text !== reason) this.#add(reason, true);
  }

  #wait({ reason, conditions = [] }: Decision): void {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#firstMs.has(reason)) {
      if (this.#firstMs.size === REASONS_MAX) this.#firstMs.clear();
      this.#firstMs.set(reason, nowMs);
    }
    const isDue = nowMs - this.#firstMs.get(reason)! >= WAIT_PATIENCE_MS;
    if (isDue || this.conditions.length > 0) this.conditions = conditions;
    if (isDue) this.warn(reason);
  }

  #add(text: string, isRefusal: boolean): void {
    if (this.events.push({ timeMs: this.#clock.wallMs(), text, isRefusal }) > EVENTS_MAX) this.events.shift();
  }
}
