/** The file descriptor limit of this process. */

import process from "node:process";
import { attempt } from "../../base/errors/attempt.ts";
import { readOrEmpty } from "./process_limits.ts";

let reported: number | undefined;

/** Returns this process's limit on open files, or Infinity if there is none or the system does not report it. */
export function descriptorLimit(): number {
  // Read the limit on every call, because an operator can change it while the process runs.
  const limit = Number(/^Max open files\s+(\d+)/m.exec(readOrEmpty("/proc/self/limits"))?.[1]);
  // macOS has no /proc, and gVisor may lack this file.
  return limit > 0 ? limit : reported ??= attempt(reportedLimit) ?? Infinity;
}

/** Reads the open-file limit (getrlimit) from the runtime's diagnostic report, which takes milliseconds to generate. */
function reportedLimit(): number {
  const { userLimits } = process.report.getReport() as { userLimits?: { open_files?: { soft: number | string } } };
  return Number(userLimits?.open_files?.soft) || Infinity;
}
