import process from "node:process";
import { descriptorLimit, residentSize } from "../io/system/mod.ts";
import { withoutSecrets } from "../config/mod.ts";

/** Returns the process variables of /debug/vars, under the names that Go gives them. */
export function processVars() {
  const { heapTotal, heapUsed } = heapSizes();
  const limit = descriptorLimit();
  return {
    "cmdline": withoutSecrets(process.argv),
    "file_descriptor_limit": limit === Infinity ? 0 : limit,
    "memstats": { Sys: residentSize(), HeapSys: heapTotal, HeapAlloc: heapUsed },
  };
}

/** The runtime reports heap sizes only together with the resident size, and so throws if it cannot read /proc. */
function heapSizes(): { heapTotal: number; heapUsed: number } {
  try {
    return process.memoryUsage();
  } catch {
    return { heapTotal: 0, heapUsed: 0 };
  }
}
