/**
 * The memory and CPU that this process may use. The runtimes' own functions miss the limits of cgroup v1 and of parent
 * cgroups.
 */

import { readFileSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { attempt } from "../../base/errors/attempt.ts";

/** Returns the text of a file, or "" if it is missing. */
type Read = (path: string) => string;

const MOUNTS_PATH = "/proc/self/mountinfo";
/** The memory limit may change while the process runs, and is read again after this long. */
const MEMORY_LIMIT_AGE_MS = 2000;

let memory = { limit: 0, readMs: -Infinity };
/** A Kubernetes node has thousands of mounts, so they are read once. */
let cgroupMounts: string | undefined;

/** Returns the bytes of physical memory, or the limit of the process's cgroup if that is lower. It is cheap to call. */
export function memoryLimit(): number {
  const nowMs = performance.now();
  if (nowMs - memory.readMs < MEMORY_LIMIT_AGE_MS) return memory.limit;
  cgroupMounts ??= readOrEmpty(MOUNTS_PATH).split("\n").filter((line) => line.includes(" - cgroup")).join("\n");
  const read: Read = (path) => path === MOUNTS_PATH ? cgroupMounts! : readOrEmpty(path);
  memory = { limit: Math.min(totalmem(), shownMemorySize(read), cgroupMemoryLimit(read)), readMs: nowMs };
  return memory.limit;
}

/**
 * Returns the number of cores that the process may run on. The quota of its cgroup, which may be a fraction, lowers
 * that. So does GOMAXPROCS, by which etcd's users cap its CPU; like Go, this ignores any value but a positive integer.
 */
export function cpuLimit(maxProcs: string = process.env["GOMAXPROCS"] ?? ""): number {
  const cap = /^0*[1-9]\d*$/.test(maxProcs) ? Number(maxProcs) : Infinity;
  return Math.min(availableParallelism(), cgroupCpuLimit(readOrEmpty), cap);
}

/**
 * Bytes that the process may still reserve under `ulimit -d`, `ulimit -v` and vm.overcommit_memory=2; Infinity without
 * them. They count memory that is never touched, and the runtime crashes when it reaches one of them.
 */
export function reservableSize(read: Read = readOrEmpty): number {
  const limits = read("/proc/self/limits");
  const sizes = `${read("/proc/self/status")}\n${read("/proc/meminfo")}`;
  const limitOf = (name: string): number =>
    Number(new RegExp(`^Max ${name} +(\\d+)`, "m").exec(limits)?.[1] ?? Infinity);
  const sizeOf = (name: string): number =>
    1024 * Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(sizes)?.[1] ?? 0);
  const isStrict = read("/proc/sys/vm/overcommit_memory").trim() === "2";
  return Math.min(
    limitOf("data size") - sizeOf("VmData"),
    limitOf("address space") - sizeOf("VmSize"),
    isStrict ? sizeOf("CommitLimit") - sizeOf("Committed_AS") : Infinity,
  );
}

/**
 * Returns how many more threads `ulimit -u` and the cgroup allow at least. The runtime crashes if it gets no thread of
 * its own. The system does not show a user's tasks, so all tasks count against that limit.
 */
export function spareTaskCount(read: Read = readOrEmpty): number {
  const userLimit = Number(/^Max processes +(\d+)/m.exec(read("/proc/self/limits"))?.[1] ?? Infinity);
  const taskCount = Number(/\/(\d+)/.exec(read("/proc/loadavg"))?.[1] ?? 0);
  const ofCgroup = cgroupLimit(read, "pids", (readHere) => [
    Math.max(1, Number(readHere("pids.max") || NaN) - Number(readHere("pids.current"))),
  ]);
  return Math.min(userLimit - taskCount, ofCgroup);
}

/**
 * Returns MemTotal from /proc/meminfo, the only place that shows an LXC container's limit. The container cannot see the
 * cgroup that has the limit, and `totalmem` reports the host's memory.
 */
export function shownMemorySize(read: Read): number {
  return 1024 * Number(/^MemTotal: +(\d+) kB$/m.exec(read("/proc/meminfo"))?.[1]) || Infinity;
}

export function cgroupMemoryLimit(read: Read): number {
  // memory.high counts as a limit, because the kernel throttles a cgroup above it. In cgroup v1, memory.stat also shows
  // the limit inherited from ancestors that are not visible in the mount.
  const limit = cgroupLimit(read, "memory", (readHere, isV2, isOwn) => {
    if (isV2) return [readHere("memory.max"), readHere("memory.high")].map(Number);
    const inherited = isOwn ? /^hierarchical_memory_limit (\d+)$/m.exec(readHere("memory.stat"))?.[1] : undefined;
    return [readHere("memory.limit_in_bytes"), inherited].map(Number);
  });
  // Version 1 writes "no limit" as a number just below 2^63.
  return limit > Number.MAX_SAFE_INTEGER ? Infinity : limit;
}

export function cgroupCpuLimit(read: Read): number {
  return cgroupLimit(read, "cpu", (readHere, isV2) => {
    const [quota, period] = isV2
      ? readHere("cpu.max").split(" ")
      : ["cpu.cfs_quota_us", "cpu.cfs_period_us"].map(readHere);
    return [Number(quota) / Number(period)];
  });
}

/** The lowest positive limit of this process's cgroup and its visible ancestors; Infinity if there is none. */
function cgroupLimit(
  read: Read,
  controller: string,
  limitsOf: (readHere: Read, isV2: boolean, isOwn: boolean) => number[],
): number {
  const groups = [...read("/proc/self/cgroup").matchAll(/^\d+:([^:\n]*):(.*)/gm)];
  let limit = Infinity;
  for (const line of read(MOUNTS_PATH).split("\n")) {
    const [, root, mountPoint, type, options] = /^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/.exec(line) ?? [];
    const isV2 = type === "cgroup2";
    if (!isV2 && !options?.split(",").includes(controller)) continue;
    const group = groups.find(([, names]) => names.split(",").includes(isV2 ? "" : controller))?.[2];
    if (group === undefined) continue;
    // A container's mount may show only its own part of the hierarchy.
    const prefix = unescaped(root).replace(/\/?$/, "/");
    const names = `${group}/`.startsWith(prefix) ? group.slice(prefix.length).split("/").filter(Boolean) : [];
    for (let depth = 0; depth <= names.length; depth++) {
      const readHere: Read = (file) => read([unescaped(mountPoint), ...names.slice(0, depth), file].join("/"));
      limit = Math.min(limit, ...limitsOf(readHere, isV2, depth === names.length).filter((value) => value > 0));
    }
  }
  return limit;
}

/** mountinfo writes spaces and backslashes in octal. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)));
}

/** Returns the text of a file, or "" if it cannot be read. */
export function readOrEmpty(path: string): string {
  return attempt(() => readFileSync(path, "utf8")) ?? "";
}
