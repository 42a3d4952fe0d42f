import { expect, test } from "bun:test";
import { totalmem } from "node:os";
import {
  cgroupCpuLimit,
  cgroupMemoryLimit,
  cpuLimit,
  memoryLimit,
  reservableSize,
  shownMemorySize,
  spareTaskCount,
} from "../../../src/io/system/process_limits.ts";

const V2 = "30 23 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";
const v1 = (root: string) =>
  `37 36 0:33 / /cg/cpu rw - cgroup cgroup rw,cpu\n40 36 0:36 ${root} /cg/memory rw - cgroup cgroup rw,memory`;

const CASES: [about: string, mounts: string, groups: string, files: Record<string, string>, limit: number][] = [
  ["a container of v2", V2, "0::/", { "/cg/memory.max": "4096\n" }, 4096],
  ["v2 without a limit", V2, "0::/a", { "/cg/a/memory.max": "max\n" }, Infinity],
  ["a limit of a parent", V2, "0::/a/b", { "/cg/a/memory.max": "4096\n", "/cg/a/b/memory.max": "8192\n" }, 4096],
  ["systemd's MemoryHigh", V2, "0::/a", { "/cg/a/memory.max": "max\n", "/cg/a/memory.high": "4096\n" }, 4096],
  ["v1 on a host", v1("/"), "4:memory:/a\n1:cpu:/b", { "/cg/memory/a/memory.limit_in_bytes": "4096\n" }, 4096],
  ["a container of v1", v1("/pod/a"), "4:memory:/pod/a", { "/cg/memory/memory.limit_in_bytes": "4096\n" }, 4096],
  ["a hidden parent of v1, as of an ECS task", v1("/task/a"), "4:memory:/task/a", {
    "/cg/memory/memory.limit_in_bytes": "9223372036854771712",
    "/cg/memory/memory.stat": "cache 0\nhierarchical_memory_limit 4096\nhierarchical_memsw_limit 1024\n",
  }, 4096],
  [
    "v1 without a limit",
    v1("/"),
    "4:memory:/",
    { "/cg/memory/memory.limit_in_bytes": "9223372036854771712" },
    Infinity,
  ],
  ["both versions", `${v1("/")}\n${V2}`, "4:memory:/a\n0::/", { "/cg/memory/a/memory.limit_in_bytes": "4096" }, 4096],
  ["a system without cgroups", "", "", {}, Infinity],
];

test.each(CASES)("the memory limit of %s", (_, mounts, groups, files, limit) => {
  const all: Record<string, string> = { ...files, "/proc/self/mountinfo": mounts, "/proc/self/cgroup": groups };
  expect(cgroupMemoryLimit((path) => all[path] ?? "")).toBe(limit);
});

test("the memory of an LXC container is what /proc/meminfo shows", () => {
  expect(shownMemorySize(() => "MemTotal:         524288 kB\nMemFree:          1024 kB\n")).toBe(512 << 20);
  expect(shownMemorySize(() => "")).toBe(Infinity);
});

const quota = (group: string, quota: string) => ({
  [`/cg/cpu${group}/cpu.cfs_quota_us`]: quota,
  [`/cg/cpu${group}/cpu.cfs_period_us`]: "100000\n",
});

const CPU_CASES: typeof CASES = [
  ["a container of v2", V2, "0::/", { "/cg/cpu.max": "50000 100000\n" }, 0.5],
  ["v2 without a quota", V2, "0::/", { "/cg/cpu.max": "max 100000\n" }, Infinity],
  ["a parent", V2, "0::/a/b", { "/cg/a/cpu.max": "200000 100000\n", "/cg/a/b/cpu.max": "400000 100000\n" }, 2],
  ["v1", v1("/"), "5:cpuset:/c\n4:memory:/a\n1:cpu,cpuacct:/b", quota("/b", "300000\n"), 3],
  ["v1 without a quota", v1("/"), "1:cpu:/b", quota("/b", "-1\n"), Infinity],
];

test.each(CPU_CASES)("the CPU limit of %s", (_, mounts, groups, files, limit) => {
  const all: Record<string, string> = { ...files, "/proc/self/mountinfo": mounts, "/proc/self/cgroup": groups };
  expect(cgroupCpuLimit((path) => all[path] ?? "")).toBe(limit);
});

test("this process may use at most the physical memory", () => {
  expect(memoryLimit()).toBeWithin(1e6, totalmem() + 1);
});

test.each([
  ["unlimited", "unlimited", 0, Infinity],
  ["1024000", "unlimited", 0, 400],
  ["1024000", "1024000", 0, 100],
  ["unlimited", "unlimited", 2, 2000],
])("ulimit -d %s, ulimit -v %s and overcommit mode %d leave %p KiB to reserve", (data, addresses, mode, left) => {
  const files: Record<string, string> = {
    "/proc/self/limits":
      `Max data size  ${data}  unlimited  bytes\nMax address space  ${addresses}  unlimited  bytes\n`,
    "/proc/self/status": "VmSize:\t  900 kB\nVmData:\t  600 kB\n",
    "/proc/meminfo": "CommitLimit:  5000 kB\nCommitted_AS:  3000 kB\n",
    "/proc/sys/vm/overcommit_memory": `${mode}\n`,
  };
  expect(reservableSize((path) => files[path])).toBe(left * 1024);
});

test("a system without /proc does not limit reservations", () => {
  expect(reservableSize(() => "")).toBe(Infinity);
});

test("the tasks to spare are what the user's limit and the cgroup's leave", () => {
  const files: Record<string, string> = {
    "/proc/self/limits": "Max processes             1000                 2000                 processes\n",
    "/proc/loadavg": "0.1 0.1 0.1 2/700 4242\n",
    "/proc/self/cgroup": "0::/\n",
    "/proc/self/mountinfo": "1 2 0:3 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
  };
  const spareWith = (max: string) => {
    const all = { ...files, "/sys/fs/cgroup/pids.max": max, "/sys/fs/cgroup/pids.current": "90\n" } as typeof files;
    return spareTaskCount((path) => all[path] ?? "");
  };
  expect(["", "max\n", "100\n", "90\n"].map(spareWith)).toEqual([300, 300, 10, 1]);
});

test("GOMAXPROCS caps the cores, unless it is no positive integer", () => {
  const all = cpuLimit("");
  expect(["1", "0", "-1", "two", "100000"].map((text) => cpuLimit(text))).toEqual([
    Math.min(1, all),
    all,
    all,
    all,
    all,
  ]);
});
