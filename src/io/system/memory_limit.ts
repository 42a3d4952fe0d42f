/** The memory that this process may use. The runtimes' own function misses the limits of cgroup v1 and of parent cgroups. */

import { readFileSync } from "node:fs";
import { totalmem } from "node:os";

/** Bytes: the physical memory, or the limit of the process's cgroup if that is lower. */
export function memoryLimit(): number {
  return Math.min(totalmem(), cgroupMemoryLimit(readOrEmpty));
}

/** The lowest limit of this process's cgroup and its visible ancestors; Infinity if there is none. `read` gives "" for a missing file. */
export function cgroupMemoryLimit(read: (path: string) => string): number {
  const groups = read("/proc/self/cgroup");
  let limit = Infinity;
  for (const line of read("/proc/self/mountinfo").split("\n")) {
    const [, root, mountPoint, type, options] = /^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/.exec(line) ?? [];
    const isV2 = type === "cgroup2";
    if (!isV2 && !options?.split(",").includes("memory")) continue;
    const group = (isV2 ? /^0::(.*)$/m : /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m).exec(groups)?.[1];
    if (group === undefined) continue;
    // A container's mount may show only its own part of the hierarchy.
    const prefix = unescaped(root).replace(/\/?$/, "/");
    const names = `${group}/`.startsWith(prefix) ? group.slice(prefix.length).split("/").filter(Boolean) : [];
    for (let depth = 0; depth <= names.length; depth++) {
      const readHere = (file: string): string =>
        read([unescaped(mountPoint), ...names.slice(0, depth), file].join("/"));
      // The kernel throttles a cgroup above memory.high. Version 1 also tells the limit of ancestors that the mount hides.
      const sizes = isV2
        ? [readHere("memory.max"), readHere("memory.high")]
        : [readHere("memory.limit_in_bytes"), /^hierarchical_memory_limit (\d+)$/m.exec(readHere("memory.stat"))?.[1]];
      limit = Math.min(limit, ...sizes.map(Number).filter((size) => size > 0));
    }
  }
  // Version 1 writes "no limit" as a number just below 2^63.
  return limit > Number.MAX_SAFE_INTEGER ? Infinity : limit;
}

/** mountinfo writes spaces and backslashes in octal. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)));
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
