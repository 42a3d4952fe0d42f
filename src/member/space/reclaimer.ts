/**
 * `--quota-auto-compaction`: compacts the oldest history, in batches, for whichever of quota, disk and memory needs it.
 */

import { assert } from "../../base/assert.ts";
import { formatSize } from "../../base/text/size.ts";
import { sizeToReclaim, triggerOf, type Use } from "./capacity_model.ts";
import type { Common } from "../common/mod.ts";
import { compact } from "./auto_compaction.ts";
import { type CompactionPoint, HistorySurvey } from "./history_survey.ts";
import type { PeerCapacity } from "./peer_capacity.ts";

/** History younger than this is never compacted for the disk or memory of only a minority of members. */
const PROTECTED_HISTORY_MS = 300_000;
/**
 * A follower waits this long before it proposes a due compaction, so that the leader can do so first. This is also the
 * minimum pause after an attempt that freed nothing.
 */
const RECLAIM_PAUSE_MS = 500;
/** Surveys of the history that find nothing to compact are spaced out to take at most this share of elapsed time. */
const SURVEY_TIME_SHARE = 1 / 20;

export type Resource = "quota" | "disk" | "memory";
const UNITS = { quota: "stored", disk: "stored", memory: "memory" } as const;

export interface Need extends Use {
  readonly resource: Resource;
  /** Whether a write waits for this resource, or the NOSPACE alarm is raised. */
  readonly isAwaited: boolean;
}

export interface ReclaimerParts
  extends Pick<Common, "tasks" | "log" | "keyspace" | "isLeader" | "propose" | "runJob" | "wake"> {
  readonly peers: PeerCapacity;
  /** Returns the current usage of each resource. One is omitted while a running compaction distorts its usage. */
  readonly needs: () => readonly Need[];
  /** The newest revision that is known to be at least this old; 0: none. */
  readonly revisionBefore: (ageMs: number) => number;
  /** Called when no compaction can make space in the quota now. */
  readonly onFutile: () => void;
}

export class Reclaimer {
  readonly #parts: ReclaimerParts;
  #isRunning = false;
  #notBeforeMs = 0;
  #dueSinceMs = Infinity;
  #survey: HistorySurvey | undefined;
  /**
   * For each resource, the peak size of the live keys within the retained history, plus the tombstones of deleted keys,
   * as the last HistorySurvey measured it. Only a compaction lowers it.
   */
  #peakSizes: Partial<Record<Resource, number>> = {};

  constructor(parts: ReclaimerParts) {
    this.#parts = parts;
  }

  /** Starts a compaction if one is due. `isHurried` skips the pauses, because a write waits for space in the quota. */
  consider(nowMs: number, isHurried: boolean): void {
    const { tasks, keyspace: { store }, needs, isLeader } = this.#parts;
    if (this.#isRunning) return;
    if (this.#survey?.describes(store) === false) {
      this.#survey = undefined;
      this.#peakSizes = {};
    }
    const isDue = needs().some((need) =>
      need.isAwaited || need.used >= triggerOf(need, this.#peakSizes[need.resource] ?? 0)
    );
    this.#dueSinceMs = isDue ? Math.min(this.#dueSinceMs, nowMs) : Infinity;
    const startMs = Math.max(this.#notBeforeMs, this.#dueSinceMs + (isLeader() ? 0 : RECLAIM_PAUSE_MS));
    if (!isDue || (nowMs < startMs && !isHurried)) return;
    this.#isRunning = true;
    const { revision } = store;
    tasks.run(() => this.#run(nowMs).finally(() => this.#onEnded(revision)));
  }

  /** Writes that were applied during a run could not start the next one, and a write that waits may need it. */
  #onEnded(startRevision: number): void {
    this.#isRunning = false;
    if (this.#parts.keyspace.store.revision !== startRevision) this.#parts.wake();
  }

  async #run(startMs: number): Promise<void> {
    const { tasks, keyspace, needs, peers, runJob, onFutile } = this.#parts;
    if (needs().some((need) => need.resource !== "quota" && need.used >= triggerOf(need, 0))) await peers.exchange();
    const survey = this.#survey?.revision === keyspace.store.revision
      ? this.#survey
      : await new Promise<HistorySurvey>((resolve) => runJob(new HistorySurvey(keyspace.store, resolve)));
    if (!survey.describes(keyspace.store)) return;
    this.#survey = survey;
    const chosen = needs().map((need) => ({ need, mark: this.#markFor(need, survey) }));
    if (chosen.some(({ need, mark }) => need.resource === "quota" && mark === undefined)) onFutile();
    const [best] = chosen.filter(({ mark }) => mark !== undefined).sort((a, b) => b.mark!.revision - a.mark!.revision);
    const isStillDue = chosen.some(({ need }) => need.used >= triggerOf(need, this.#peakSizes[need.resource]!));
    if (best !== undefined) await this.#compact(best.need, best.mark!);
    else if (isStillDue || chosen.some(({ need }) => need.isAwaited)) {
      const nowMs = tasks.monotonicMs();
      this.#notBeforeMs = nowMs + Math.max(RECLAIM_PAUSE_MS, (nowMs - startMs) / SURVEY_TIME_SHARE);
    }
    this.#dueSinceMs = Infinity;
  }

  #markFor(need: Need, { history, decline, tombstones, marks }: HistorySurvey): CompactionPoint | undefined {
    const { peers, revisionBefore } = this.#parts;
    const unit = UNITS[need.resource];
    const liveSize = Math.max(0, need.used - history[unit]);
    const peakSize = this.#peakSizes[need.resource] = liveSize + decline[unit] + tombstones[unit];
    const size = sizeToReclaim(need, liveSize, peakSize, need.isAwaited);
    if (size === 0) return undefined;
    // PROTECTED_HISTORY_MS does not apply to the quota, since one member's NOSPACE alarm stops the whole cluster.
    const isMinority = need.resource !== "quota" && peers.isQuorumAtEase;
    const revisionMax = isMinority ? revisionBefore(PROTECTED_HISTORY_MS) : Infinity;
    const allowed = marks.filter(({ revision }) => revision <= revisionMax);
    const mark = allowed.find((one) => one[unit] >= size) ?? allowed.at(-1);
    return mark !== undefined && need.used - mark[unit] < need.limits.at(-1)! ? mark : undefined;
  }

  async #compact({ resource, used, limits }: Need, mark: CompactionPoint): Promise<void> {
    const { tasks, keyspace: { store } } = this.#parts;
    const { revision, stored } = mark;
    assert(revision > store.compactRevision, "a compaction drops history that is still there");
    assert(used - mark[UNITS[resource]] < limits.at(-1)!, "a compaction brings its resource within the limit");
    const fields = {
      resource,
      "dropped-revisions": revision - Math.max(store.compactRevision, 1),
      "dropped-size": formatSize(stored),
      "kept-revisions": store.revision - revision + 1,
      "used-size": formatSize(used),
      "limit-size": formatSize(limits.at(-1)!),
    };
    const isDone = await new Promise((done) => compact(this.#parts, "quota", revision, fields, RECLAIM_PAUSE_MS, done));
    if (!isDone) await tasks.sleep(RECLAIM_PAUSE_MS);
  }
}
