/** A follower's archiver watches the end of the archive, and takes over if the archive stops advancing. */

import { isSameIncarnation } from "../../cluster/membership/mod.ts";
import type { Clock } from "../../io/clock.ts";
import type { Entropy } from "../../io/entropy.ts";
import type { Archive } from "../archive.ts";
import { parseTimelineName } from "../names.ts";
import type { Poll } from "./observer.ts";
import { Timeline } from "../timeline.ts";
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
  /** The newest timeline, and the archive's counts of registered timelines and uploaded objects, at the last search. */
  #timeline: Timeline | undefined;
  #registeredCount = 0;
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
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#lookedMs >= this.#lookMs) {
      await this.#look(run.cluster, nowMs);
      this.#lookedMs = nowMs;
      this.#stillMs = Math.min(this.#stillMs, nowMs);
      if (status.appliedIndex > this.#end.restorableIndex) this.#behindMs = Math.min(this.#behindMs, nowMs);
      run.holdIndex = this.#end.index;
      // Forget when the archived entries were applied, unless the timeline is ahead of the member. The timeline may
      // then belong to another log.
      if (this.#end.index <= status.appliedIndex) run.notes.dropTo(this.#end.index);
    }
    return this.#lookedMs - TAKEOVER_MS >= this.#dueMs;
  }

  /** When the next chunk or heartbeat is due, on the monotonic clock. */
  get #dueMs(): number {
    return Math.min(this.#behindMs + this.#parts.intervalMs, this.#stillMs + this.#parts.heartbeatMs);
  }

  /**
   * Checks the archive, and resets the takeover timers if it has advanced. This takes only a few requests, however
   * large the archive is.
   *
   * A listing costs far more than a read, so the search for a newer timeline runs only if a pointer shows one, or if
   * the known timeline is overdue. The second case finds timelines that have no pointer: those whose first base is
   * still being uploaded, and those of releases up to 0.6.0.
   */
  async #look(cluster: string, nowMs: number): Promise<void> {
    const { archive } = this.#parts;
    const known = this.#timeline?.name.cluster === cluster ? this.#timeline : undefined;
    const registeredCount = await archive.registeredCount();
    if (known !== undefined && registeredCount === this.#registeredCount) {
      await this.#follow(known);
      if (nowMs < this.#dueMs) return;
    }
    const { timeline: newest, uploadedCount } = await archive.newestTimeline(cluster);
    const timeline = newest && await this.#ownersOr(newest);
    if (timeline !== undefined) await this.#follow(timeline);
    if (uploadedCount !== this.#uploadedCount) this.#stillMs = this.#behindMs = Infinity;
    this.#timeline = timeline;
    this.#registeredCount = registeredCount;
    this.#uploadedCount = uploadedCount;
  }

  /** A copy with the same cluster ID may have left a newer timeline than the owner's. */
  async #ownersOr(newest: Timeline): Promise<Timeline> {
    const { owner } = await this.#parts.archive.heads.read();
    const named = parseTimelineName(owner?.timeline ?? "");
    if (named?.cluster !== newest.name.cluster || named.folder === newest.name.folder) return newest;
    const history = (await newest.bases()).at(-1)?.origin.history;
    return history === undefined || isSameIncarnation(history, owner!.history)
      ? newest
      : new Timeline(newest.parts, named);
  }

  async #follow(timeline: Timeline): Promise<void> {
    const { folder, lastName, restorableIndex } = this.#end;
    await this.#end.follow(timeline);
    const isNew = folder !== this.#end.folder;
    if (isNew || lastName !== this.#end.lastName) this.#stillMs = Infinity;
    // Progress resets the takeover timer. An archiver that works off a backlog is not replaced, since another one would
    // only upload the same entries again.
    if (isNew || this.#end.restorableIndex > restorableIndex) this.#behindMs = Infinity;
  }
}
