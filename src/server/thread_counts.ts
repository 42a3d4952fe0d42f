/** Chooses the most threads for `--front-threads auto`. docs/performance.md has the measurements behind it. */

import { FRONT_THREAD_SIZE } from "../base/limits.ts";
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
  // The runtime crashes at a limit on reserved or locked memory, and a thread would bring it 140 MB nearer to that.
  const mayCrash = limits.reservableSize < Infinity || settings.memoryMlock || limits.spareTaskCount < SPARE_TASKS_MIN;
  if (mayCrash || limits.coreCount < CORE_COUNT_MIN) return 0;
  const memorySize = Math.min(limits.memorySize, settings.frontThreadsAutoBytes || Infinity);
  return Math.floor(Math.min(
    limits.coreCount - 1,
    spareSize(memorySize) / FRONT_THREAD_SIZE,
    frontCountWithin(limits.descriptorCount),
    AUTO_COUNT_MAX,
  ));
}

/** `doctor` reads this metric instead of computing the count, because it may run on another machine or cgroup. */
export function autoFrontMetric(count: number): Metric {
  return gauge("keelson_front_threads_auto", "The most front threads that --front-threads=auto starts here.", count);
}
