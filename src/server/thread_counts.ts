/** Chooses which threads a member may start. docs/performance.md has the measurements behind it. */

import { FRONT_THREAD_SIZE, STAGE_THREAD_SIZE } from "../base/limits.ts";
import type { Config } from "../config/mod.ts";
import {
  CAN_PASS_CONNECTIONS,
  cpuLimit,
  descriptorLimit,
  memoryLimit,
  reservableSize,
  spareTaskCount,
} from "../io/system/mod.ts";
import { spareSize } from "../member/mod.ts";
import { gauge, type Metric } from "../observability/prometheus/mod.ts";
import { frontCountWithin } from "./descriptors.ts";

/** On two cores, the disk's threads, the collector and the kernel need the second core, so a front thread only costs. */
const CORE_COUNT_MIN = 3;
/** The first front threads gain more than the stages do, so they get the cores and the memory first. */
const FRONTS_BEFORE_STAGES = 3;
const STAGE_COUNT = 2;
/**
 * A new connection costs its front thread eight times as much as it costs the main thread. With more front threads than
 * this, the main thread is the bottleneck.
 */
const AUTO_COUNT_MAX = 8;
/** If the system allows fewer further threads than this, the runtime's own may need them all. */
const SPARE_TASKS_MIN = 128;

export interface ProcessLimits {
  readonly coreCount: number;
  readonly memorySize: number;
  readonly reservableSize: number;
  readonly spareTaskCount: number;
  readonly descriptorCount: number;
}

type AutoSettings = Pick<Config, "frontThreadsAutoBytes" | "memoryMlock">;
type StageSettings = AutoSettings & Pick<Config, "frontThreads">;

let knownLimits: ProcessLimits | undefined;

/** The limits are read once, so that the metric shows what the member has chosen. */
function ownLimits(): ProcessLimits {
  return knownLimits ??= {
    coreCount: cpuLimit(),
    memorySize: memoryLimit(),
    reservableSize: reservableSize(),
    spareTaskCount: spareTaskCount(),
    descriptorCount: descriptorLimit(),
  };
}

export function autoFrontCount(settings: AutoSettings): number {
  return CAN_PASS_CONNECTIONS ? frontCountFor(settings, ownLimits()) : 0;
}

/**
 * The main thread keeps a whole core, and the threads take only memory and descriptors that the member can spare. So a
 * member holds as many keys and connections with them as without.
 */
export function frontCountFor(settings: AutoSettings, limits: ProcessLimits): number {
  if (mayCrash(settings, limits) || limits.coreCount < CORE_COUNT_MIN) return 0;
  const stageCount = fitsStages({ ...settings, frontThreads: "auto" }, limits) ? STAGE_COUNT : 0;
  return Math.floor(Math.min(limits.coreCount - 1, frontsBeside(stageCount, settings, limits), AUTO_COUNT_MAX));
}

export function hasStages(settings: StageSettings): boolean {
  return CAN_PASS_CONNECTIONS && fitsStages(settings, ownLimits());
}

/** An operator who has set the number of front threads has vouched for the cores, but not for more memory. */
export function fitsStages(settings: StageSettings, limits: ProcessLimits): boolean {
  const { frontThreads } = settings;
  if (frontThreads === 0 || mayCrash(settings, limits)) return false;
  const frontCount = frontsBeside(STAGE_COUNT, settings, limits);
  if (frontThreads !== "auto") return frontCount >= frontThreads;
  return frontCount >= FRONTS_BEFORE_STAGES && limits.coreCount > FRONTS_BEFORE_STAGES;
}

/** Returns how many front threads fit into the spare memory and descriptors that `stageCount` stages leave. */
function frontsBeside(stageCount: number, { frontThreadsAutoBytes }: AutoSettings, limits: ProcessLimits): number {
  const size = spareSize(Math.min(limits.memorySize, frontThreadsAutoBytes || Infinity));
  return Math.min(
    (size - stageCount * STAGE_THREAD_SIZE) / FRONT_THREAD_SIZE,
    frontCountWithin(limits.descriptorCount) - stageCount,
  );
}

/** The runtime crashes at a limit on reserved or locked memory, and a thread would bring it 140 MB nearer to that. */
function mayCrash({ memoryMlock }: AutoSettings, limits: ProcessLimits): boolean {
  return limits.reservableSize < Infinity || memoryMlock || limits.spareTaskCount < SPARE_TASKS_MIN;
}

/** `doctor` reads this metric instead of computing the count, because it may run on another machine or cgroup. */
export function autoFrontMetric(count: number): Metric {
  return gauge("keelson_front_threads_auto", "The most front threads that --front-threads=auto starts here.", count);
}
