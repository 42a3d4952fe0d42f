/** The file descriptor limit of this process. */

import { readFileSync } from "node:fs";
import process from "node:process";

let reported: number | undefined;

/** Returns this process's limit on open files, or Infinity if there is none or the system does not report it. */
export function descriptorLimit(): number {
  try {
    // Read the limit on every call, because an operator can change it while the process runs.
    const limit = Number(/^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1]);
    if (limit > 0) return limit;
  } catch {
    // macOS has no /proc, and gVisor may lack this file.
  }
  return reported ??= reportedLimit();
}

/** Reads the open-file limit (getrlimit) from the runtime's diagnostic report, which takes milliseconds to generate. */
function reportedLimit(): number {
  try {
    const { userLimits } = process.report.getReport() as { userLimits?: { open_files?: { soft: number | string } } };
    return Number(userLimits?.open_files?.soft) || Infinity;
  } catch {
    return Infinity;
  }
}
