import { QUOTA_WARNING_RATIO } from "../../base/thresholds.ts";
import { formatSize } from "../../base/text/size.ts";
import { jobOf, type JobState } from "../../base/steps.ts";
import { type Common, MARGIN } from "../common/mod.ts";
import { type PrefixSize, surveyPrefixes } from "./prefix_survey.ts";
import type { SpaceAlarm } from "./space_alarm.ts";

/** How many of the largest key prefixes are named in the server log and in metrics. */
const SURVEY_NAMED_MAX = 5;

export interface SpaceMonitorParts
  extends Pick<Common, "tasks" | "log" | "keyspace" | "memberId" | "runJob" | "options"> {
  readonly alarm: SpaceAlarm;
  /** Whether the alarm is cleared once there is space again. */
  readonly quotaAlarmAutoDisarm: boolean;
}

const CHECK_INTERVAL_MS = 1000;

/** The fractions of the quota at which a warning is logged. It is repeated only after usage has fallen by MARGIN. */
const WARNING_RATIOS = [QUOTA_WARNING_RATIO, 0.9];

/** The alarm is cleared once the quota's usage has stayed below CLEAR_RATIO for CLEAR_AFTER_MS. */
const CLEAR_RATIO = 0.9;
const CLEAR_AFTER_MS = 10_000;

/** Watches how much of the quota is used: warns in time, and clears the alarm where the operator wants that. */
export class SpaceMonitor {
  readonly #parts: SpaceMonitorParts;
  #isMeasuring = false;
  /** How many of the thresholds in WARNING_RATIOS the quota usage has reached. */
  #warnings = 0;
  #largestPrefixes: readonly PrefixSize[] = [];
  #isSurveying = false;
  /** Since when quota usage has been below CLEAR_RATIO with a NOSPACE alarm to clear, on the monotonic clock. */
  #roomSinceMs: number | undefined;
  #isClearing = false;

  constructor(parts: SpaceMonitorParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#measure();
    this.#parts.tasks.every(CHECK_INTERVAL_MS, () => this.#measure() && this.#check());
  }

  /** The highest warning threshold that is currently in effect: 0, 0.8 or 0.9. */
  get warningRatio(): number {
    return this.#warnings === 0 ? 0 : WARNING_RATIOS[this.#warnings - 1];
  }

  /**
   * The prefixes that held the most bytes at the last warning; empty if no warning is in effect. Metrics and health
   * show them to any client, so the list is also empty if access to keys is restricted. Only the server log names them
   * then.
   */
  get largestPrefixes(): readonly PrefixSize[] {
    const { keyspace, options } = this.#parts;
    return this.#warnings === 0 || keyspace.auth.isEnabled || options.protection ? [] : this.#largestPrefixes;
  }

  /**
   * Returns whether the quota's usage is known exactly. If it still includes rows that a running compaction will
   * remove, this starts a background job that measures the exact usage.
   */
  #measure(): boolean {
    const { keyspace, runJob } = this.#parts;
    if (keyspace.quota.measure()) return true;
    const step = (): JobState => {
      this.#isMeasuring = !keyspace.quota.measure();
      return this.#isMeasuring ? "running" : "done";
    };
    if (!this.#isMeasuring) runJob({ step });
    this.#isMeasuring = true;
    return false;
  }

  #check(): void {
    const { usedRatio } = this.#parts.keyspace.quota;
    while (this.#warnings > 0 && usedRatio < WARNING_RATIOS[this.#warnings - 1] - MARGIN) this.#warnings--;
    const before = this.#warnings;
    while (this.#warnings < WARNING_RATIOS.length && usedRatio >= WARNING_RATIOS[this.#warnings]) this.#warnings++;
    if (this.#warnings > before) this.#warn();
    if (this.#parts.quotaAlarmAutoDisarm) this.#clearAlarm(usedRatio);
  }

  /** Finds the largest prefixes, and then logs the warning. Naming them is worth the short delay. */
  #warn(): void {
    // Start no second survey. The warning that follows the running one also covers the newly crossed threshold.
    if (this.#isSurveying) return;
    this.#isSurveying = true;
    const { keyspace, runJob } = this.#parts;
    runJob(jobOf(surveyPrefixes(keyspace.store, SURVEY_NAMED_MAX), (largest) => {
      this.#isSurveying = false;
      this.#largestPrefixes = largest;
      this.#logWarning();
    }));
  }

  #logWarning(): void {
    const { keyspace, log } = this.#parts;
    const { used, limit, usedRatio } = keyspace.quota;
    log.warn("much of the space quota is used; compact the history, delete keys or raise --quota-backend-bytes", {
      "used-percent": Math.floor(usedRatio * 100),
      "used-bytes": used,
      "used-size": formatSize(used),
      "quota-size-bytes": limit,
      "quota-size": formatSize(limit),
      "largest-prefixes": this.#largestPrefixes.map(({ prefix, size }) =>
        `${JSON.stringify(prefix)} ${formatSize(size)}`
      ),
    });
  }

  #clearAlarm(usedRatio: number): void {
    const { tasks, alarm, log } = this.#parts;
    const [memberId] = alarm.clearable;
    if (memberId === undefined || usedRatio >= CLEAR_RATIO) {
      this.#roomSinceMs = undefined;
      return;
    }
    const now = tasks.monotonicMs();
    this.#roomSinceMs ??= now;
    if (this.#isClearing || now - this.#roomSinceMs < CLEAR_AFTER_MS) return;
    this.#isClearing = true;
    const isOwn = memberId === this.#parts.memberId;
    alarm.clear(memberId, () => {
      this.#isClearing = false;
      if (alarm.clearable.includes(memberId)) return;
      log.info(`cleared ${isOwn ? "this" : "a former"} member's NOSPACE alarm: there is room again`, {
        "used-percent": Math.floor(usedRatio * 100),
      });
    });
  }
}
