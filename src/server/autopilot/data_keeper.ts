/**
 * Reports the state of a member's opened data to the autopilot, and records holds and marks in its IncarnationFile. A
 * hold keeps a member with conflicting data out of Raft. Marks are random values that identify a cluster's initial
 * members.
 */

import { assert } from "../../base/assert.ts";
import { type DataReport, type Decision, learnIncarnation, type View } from "../../cluster/autopilot/mod.ts";
import type { IncarnationRecord, OpenedData, Resolution } from "../../cluster/membership/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { DiskError } from "../../io/disk.ts";

/**
 * A member counts as serving for this long after it has lost its leader. Otherwise, if two groups of members have
 * diverged, every leader election in the serving group would let the other group win.
 */
const SERVING_GRACE_MS = 10_000;

export class DataKeeper {
  readonly data: OpenedData;
  readonly #clock: Clock;
  readonly #warn: (reason: string) => void;
  #isAdmitted = false;
  #servedMs = -Infinity;
  /** The current hold. It is kept in memory so that it applies even if it could not be written to disk. */
  #held: Pick<IncarnationRecord, "supersededBy" | "hold">;
  #finalHold: Decision | undefined;

  constructor(data: OpenedData, clock: Clock, warn: (reason: string) => void) {
    this.#warn = warn;
    this.data = data;
    this.#clock = clock;
    this.#held = { supersededBy: data.file.record.supersededBy, hold: data.file.record.hold };
  }

  /** The autopilot's decision, if any, to keep this member out of Raft until the process is restarted. */
  get finalHold(): Decision | undefined {
    return this.#finalHold;
  }

  report(hasLeader: boolean): DataReport {
    const nowMs = this.#clock.monotonicMs();
    if (hasLeader) this.#servedMs = nowMs;
    const resting = this.#finalHold === undefined ? "held" : "stopped";
    const active = nowMs - this.#servedMs < SERVING_GRACE_MS ? "serving" : "running";
    return { ...this.data.standing(), ...this.#held, state: this.#isAdmitted ? active : resting };
  }

  async admit(): Promise<void> {
    assert(this.#finalHold === undefined, "stopped data takes no part in Raft until the process is restarted");
    await this.#setHold(undefined);
    this.#isAdmitted = true;
  }

  async hold(decision: Extract<Decision, { kind: "hold" }>): Promise<void> {
    if (decision.lasts === "process") this.#finalHold = decision;
    if (decision.lasts === "disk") await this.#setHold(decision);
  }

  /**
   * Consumes the pending `keelson resolve` request, and returns it only if the member has a persistent hold. "keep"
   * lifts the hold, and forgets which log entries the peers and the backup have shown to be committed (the `Floor`).
   */
  async takeResolution(): Promise<Resolution | undefined> {
    const resolution = await this.data.file.takeResolution();
    if (this.#held.supersededBy === undefined) return undefined;
    if (resolution === "keep") {
      this.data.floor.clear();
      await this.#setHold(undefined);
    }
    return resolution;
  }

  learn(view: View): Promise<void> {
    assert(this.#isAdmitted, "a member asks its peers and its backup before it takes part in Raft");
    return this.#record({ history: learnIncarnation(view) });
  }

  #setHold(decision: Decision | undefined): Promise<void> {
    const why = decision?.conditions?.[0];
    this.#held = { supersededBy: decision?.reason, hold: why && { code: why.code, facts: why.facts } };
    return this.#record(this.#held);
  }

  /**
   * Disk errors are only logged. A member whose disk is full must still start, so that clients can read and make space.
   */
  async #record(change: Partial<IncarnationRecord>): Promise<void> {
    await this.data.file.update(() => change).catch((error) => {
      if (!(error instanceof DiskError)) throw error;
      this.#warn(`cannot write member/history: ${error.message}`);
    });
  }
}
