import process from "node:process";
import { attempt } from "../base/errors/attempt.ts";
import { descriptorLimit, residentSize } from "../io/system/mod.ts";
import { withoutSecrets } from "../config/mod.ts";

/** Returns the process variables of /debug/vars, under the names that Go gives them. */
export function processVars() {
  // The runtime reports heap sizes only together with the resident size, and so throws if it cannot read /proc.
  const { heapTotal = 0, heapUsed = 0 } = attempt(() => process.memoryUsage()) ?? {};
  const limit = descriptorLimit();
  return {
    "cmdline": withoutSecrets(process.argv),
    "file_descriptor_limit": limit === Infinity ? 0 : limit,
    "memstats": { Sys: residentSize(), HeapSys: heapTotal, HeapAlloc: heapUsed },
  };
}
