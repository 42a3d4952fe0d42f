/** The opened data of a member: what the autopilot reports of it, and what it records in its history file. */

import { randomUUID } from "node:crypto";
import { type DataReport, type Decision, learnHistory, startsAfter, type View } from "../../cluster/autopilot/mod.ts";
import type { HistoryRecord, OpenedData } from "../../cluster/membership/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { DiskError } from "../../io/disk.ts";

/** A history still serves during an election. Otherwise a waiting successor would take over at every failover. */
const SERVING_GRACE_MS = 10_000;

export class DataKeeper {
  readonly data: OpenedData;
  readonly #clock: Clock;
  readonly #warn: (reason: string) => void;
  #admittedMs: number | undefined;
  #servedMs = -Infinity;
  #finalHold: Decision | undefined;

  constructor(data: OpenedData, clock: Clock, warn: (reason: string) => void) {
    this.#warn = warn;
    this.data = data;
    this.#clock = clock;
  }

  /** The decision that stands until the process is restarted, if any. */
  get finalHold(): Decision | undefined {
    return this.#finalHold;
  }

  /** See `View.runningMs`. */
  get runningMs(): number {
    return this.#admittedMs === undefined ? 0 : this.#clock.monotonicMs() - this.#admittedMs;
  }

  report(hasLeader: boolean): DataReport {
    const nowMs = this.#clock.monotonicMs();
    if (hasLeader) this.#servedMs = nowMs;
    const resting = this.#finalHold === undefined ? "held" : "stopped";
    const active = nowMs - this.#servedMs < SERVING_GRACE_MS ? "serving" : "running";
    return { ...this.data.standing(), state: this.#admittedMs === undefined ? resting : active };
  }

  async admit(): Promise<void> {
    await this.#record(() => ({ starts: this.#nextStarts(), supersededBy: undefined }));
    this.#admittedMs = this.#clock.monotonicMs();
  }

  async hold(decision: Extract<Decision, { kind: "hold" }>): Promise<void> {
    if (decision.lasts === "process") this.#finalHold = decision;
    await this.#record(({ starts, supersededBy }) => ({
      supersededBy: decision.lasts === "disk" ? decision.reason : supersededBy,
      // A machine that was reverted together with its memory has served without a start.
      starts: this.#admittedMs === undefined ? starts : this.#nextStarts(),
    }));
  }

  learn(view: View): Promise<void> {
    return this.#record(() => learnHistory(view));
  }

  /** A member whose disk is full must still start, so that clients can read and make space. */
  async #record(change: (record: HistoryRecord) => Partial<HistoryRecord>): Promise<void> {
    await this.data.file.update(change).catch((error) => {
      if (!(error instanceof DiskError)) throw error;
      this.#warn(`cannot record the history: ${error.message}`);
    });
  }

  #nextStarts(): readonly string[] {
    return startsAfter(this.data.standing(), randomUUID().slice(0, 13));
  }
}
