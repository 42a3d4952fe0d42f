/** The file descriptor limit of this process. */

import { readFileSync } from "node:fs";
import process from "node:process";

let reported: number | undefined;

/** Infinity if there is no limit, or the system does not tell it. */
export function descriptorLimit(): number {
  try {
    // An operator can change it while the process runs.
    const limit = Number(/^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1]);
    if (limit > 0) return limit;
  } catch {
    // macOS has no /proc, and gVisor may lack this file.
  }
  return reported ??= reportedLimit();
}

/** The runtime's report has the result of getrlimit, and takes milliseconds. */
function reportedLimit(): number {
  try {
    const { userLimits } = process.report.getReport() as { userLimits?: { open_files?: { soft: number | string } } };
    return Number(userLimits?.open_files?.soft) || Infinity;
  } catch {
    return Infinity;
  }
}
