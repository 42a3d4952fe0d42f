/** A follower's archiver watches the end of the archive, and takes over if the archive stops advancing. */

import type { Clock } from "../../io/clock.ts";
import type { Entropy } from "../../io/entropy.ts";
import type { Archive } from "../archive.ts";
import type { Poll } from "./observer.ts";
import { TimelineFollower } from "./timeline_follower.ts";

/** A standby takes over once the next chunk or heartbeat is overdue by this much. */
export const TAKEOVER_MS = 60_000;
const LOOK_MS = TAKEOVER_MS / 4;

export interface StandbyParts {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly archive: Archive;
  /** How often a working archiver stores a chunk if there are entries, and a heartbeat if there are none. */
  readonly intervalMs: number;
  readonly heartbeatMs: number;
}

export class Standby {
  readonly #parts: StandbyParts;
  /** LOOK_MS plus up to 25% of jitter. Two followers that took over at the same moment would both yield, repeatedly. */
  readonly #lookMs: number;
  readonly #end = new TimelineFollower();
  #uploadedCount = 0;
  #lookedMs = -Infinity;
  /** The monotonic time since which the archive has not changed. */
  #stillMs = Infinity;
  /**
   * When the archive's restorable index was first seen to lag the member's applied index, on the monotonic clock. It is
   * reset to Infinity whenever the restorable index advances or a base upload makes progress.
   */
  #behindMs = Infinity;

  constructor(parts: StandbyParts) {
    this.#parts = parts;
    this.#lookMs = LOOK_MS * (1 + parts.entropy.fill(new Uint8Array(1))[0] / 1024);
  }

  async isNeeded({ status, run }: Poll): Promise<boolean> {
    const { clock, intervalMs, heartbeatMs } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#lookedMs >= this.#lookMs) {
      await this.#look(run.cluster);
      this.#lookedMs = nowMs;
      this.#stillMs = Math.min(this.#stillMs, nowMs);
      if (status.appliedIndex > this.#end.restorableIndex) this.#behindMs = Math.min(this.#behindMs, nowMs);
      run.holdIndex = this.#end.index;
      // Forget when the archived entries were applied, unless the timeline is ahead of the member. The timeline may
      // then belong to another log.
      if (this.#end.index <= status.appliedIndex) run.notes.dropTo(this.#end.index);
    }
    return this.#lookedMs - TAKEOVER_MS >= Math.min(this.#behindMs + intervalMs, this.#stillMs + heartbeatMs);
  }

  /**
   * Checks the archive, and resets the takeover timers if it has advanced. This takes only a few requests, however
   * large the archive is.
   */
  async #look(cluster: string): Promise<void> {
    const { timeline, uploadedCount } = await this.#parts.archive.newestTimeline(cluster);
    const { folder, lastName, restorableIndex } = this.#end;
    if (timeline !== undefined) await this.#end.follow(timeline);
    const hasBaseGrown = uploadedCount !== this.#uploadedCount || folder !== this.#end.folder;
    this.#uploadedCount = uploadedCount;
    if (hasBaseGrown || lastName !== this.#end.lastName) this.#stillMs = Infinity;
    // Progress resets the takeover timer. An archiver that works off a backlog is not replaced, since another one would
    // only upload the same entries again.
    if (hasBaseGrown || this.#end.restorableIndex > restorableIndex) this.#behindMs = Infinity;
  }
}
