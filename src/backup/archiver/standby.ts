/** An archiver next to a follower watches the end of the archive, and takes over if that stands still. */

import type { Clock } from "../../io/clock.ts";
import type { Entropy } from "../../io/entropy.ts";
import type { Archive } from "../archive.ts";
import type { Seen } from "./observer.ts";
import { TimelineEnd } from "./timeline_ends.ts";

/** How much longer than expected the archive may stand still. */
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
  /** Up to a quarter longer than LOOK_MS. Two followers that take over at the same moment would both yield, again and again. */
  readonly #lookMs: number;
  readonly #end = new TimelineEnd();
  #uploadedCount = 0;
  #lookedMs = -Infinity;
  /** Since when the archive has not changed, and since when it has lacked entries without making a later time restorable. */
  #stillMs = Infinity;
  #behindMs = Infinity;

  constructor(parts: StandbyParts) {
    this.#parts = parts;
    this.#lookMs = LOOK_MS * (1 + parts.entropy.fill(new Uint8Array(1))[0] / 1024);
  }

  async isNeeded({ status, run }: Seen): Promise<boolean> {
    const { clock, intervalMs, heartbeatMs } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#lookedMs >= this.#lookMs) {
      await this.#look(run.cluster);
      this.#lookedMs = nowMs;
      this.#stillMs = Math.min(this.#stillMs, nowMs);
      if (status.appliedIndex > this.#end.restorableIndex) this.#behindMs = Math.min(this.#behindMs, nowMs);
      run.holdIndex = this.#end.index;
      // The end of a timeline with a higher index than the member's may be another log's.
      if (this.#end.index <= status.appliedIndex) run.notes.dropTo(this.#end.index);
    }
    return this.#lookedMs - TAKEOVER_MS >= Math.min(this.#behindMs + intervalMs, this.#stillMs + heartbeatMs);
  }

  /** Resets the waits that the archive's progress has ended. It takes a few requests, however large the archive is. */
  async #look(cluster: string): Promise<void> {
    const { timeline, uploadedCount } = await this.#parts.archive.newestTimeline(cluster);
    const { folder, lastName, restorableIndex } = this.#end;
    if (timeline !== undefined) await this.#end.follow(timeline);
    const hasBaseGrown = uploadedCount !== this.#uploadedCount || folder !== this.#end.folder;
    this.#uploadedCount = uploadedCount;
    if (hasBaseGrown || lastName !== this.#end.lastName) this.#stillMs = Infinity;
    // An archiver that works off a backlog is not replaced, since another one would only upload the same entries again.
    if (hasBaseGrown || this.#end.restorableIndex > restorableIndex) this.#behindMs = Infinity;
  }
}
