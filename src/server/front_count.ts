/**
 * Chooses the count for `--front-threads auto`. "Large machines" in docs/performance.md has the measurements behind it.
 */

import process from "node:process";
import { cpuLimit, memoryLimit, reservableSize } from "../io/system/mod.ts";
import { gauge, type Metric } from "../observability/prometheus/mod.ts";

/**
 * The minimum number of front threads, which serve client connections. A single one would make handshakes no faster
 * than the main thread does.
 */
const AUTO_COUNT_MIN = 2;
/**
 * A new connection costs its front thread eight times as much as it costs the main thread. With more front threads than
 * this, the main thread is the bottleneck.
 */
const AUTO_COUNT_MAX = 8;
/**
 * The bytes of the process's memory limit that are required per front thread. A thread takes about 25 MB, or 50 MB
 * under load, which the member's memory reserve does not cover. Under the JIT, a thread also reserves up to 70 MB of
 * `ulimit -d` and 140 MB of `ulimit -v`. Compiled ahead of time, it reserves less under those limits. The value is
 * a little less than 500 MB, because the kernel rounds a limit down to whole pages.
 */
const MEMORY_PER_THREAD = 499e6;

interface ProcessLimits {
  readonly coreCount: number;
  readonly memorySize: number;
  readonly reservableSize: number;
}

let knownLimits: ProcessLimits | undefined;

/** The limits are read once, since threads start only with the member. */
function ownLimits(): ProcessLimits {
  return knownLimits ??= { coreCount: cpuLimit(), memorySize: memoryLimit(), reservableSize: reservableSize() };
}

/**
 * Chooses the number of front threads from the process's CPU and memory limits. `memorySizeMax` is
 * `--front-threads-auto-bytes`, a further limit on memory, or 0 for none.
 */
export function autoFrontCount(memorySizeMax: number = 0, limits: ProcessLimits = ownLimits()): number {
  const memorySize = Math.min(limits.memorySize, limits.reservableSize, memorySizeMax || Infinity);
  return frontCountFor(limits.coreCount, memorySize, process.platform);
}

/** `doctor` reads this metric instead of computing the count, because it may run on another machine or cgroup. */
export function autoFrontMetric(memorySizeMax: number): Metric {
  return gauge(
    "keelson_front_threads_auto",
    "Front threads that --front-threads=auto chooses here.",
    autoFrontCount(memorySizeMax),
  );
}

/**
 * The number of front threads for a process that may use so many cores and bytes. The main thread keeps a whole core.
 */
export function frontCountFor(coreCount: number, memorySize: number, platform: NodeJS.Platform): number {
  const count = Math.floor(Math.min(coreCount - 1, memorySize / MEMORY_PER_THREAD, AUTO_COUNT_MAX));
  // Only Linux balances the connections of one port across threads.
  return platform === "linux" && count >= AUTO_COUNT_MIN ? count : 0;
}
