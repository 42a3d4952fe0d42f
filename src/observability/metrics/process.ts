/** The standard process metrics of Prometheus' client libraries. On Linux they are read from /proc. */

import { statSync } from "node:fs";
import { readdir } from "node:fs/promises";
import process from "node:process";
import { descriptorLimit, readOrEmpty, residentSize } from "../../io/system/mod.ts";
import { counter, gauge, type Metric } from "../prometheus/mod.ts";

/** Linux reports times in /proc in hundredths of a second (USER_HZ), on every machine. */
const TICKS_PER_SECOND = 100;
/** The value that Go's client library reports for unlimited memory: the largest 64-bit number. */
const UNBOUNDED = 2 ** 64;
/** How long the count of file descriptors is cached, on kernels where counting means listing /proc/self/fd. */
const DESCRIPTORS_AGE_MS = 10_000;

export class ProcessMetrics {
  readonly #startSeconds = startSeconds();
  #descriptorCount = 0;
  #countedMs = -Infinity;

  constructor() {
    this.#descriptors();
  }

  read(): Metric[] {
    const { user, system } = process.cpuUsage();
    const mainThread = process.threadCpuUsage();
    const descriptors = this.#descriptors();
    const limit = descriptorLimit();
    return [
      counter(
        "process_cpu_seconds_total",
        "Total user and system CPU time spent in seconds.",
        (user + system) / 1e6,
      ),
      counter(
        "keelson_main_thread_cpu_seconds_total",
        "CPU time of the main thread, which limits a member's throughput.",
        (mainThread.user + mainThread.system) / 1e6,
      ),
      ...schedulerMetrics(),
      gauge("process_resident_memory_bytes", "Resident memory size in bytes.", residentSize()),
      gauge(
        "process_start_time_seconds",
        "Start time of the process since unix epoch in seconds.",
        this.#startSeconds,
      ),
      ...memoryMetrics(),
      ...networkMetrics(),
      ...(descriptors === 0 ? [] : [
        gauge("process_open_fds", "Number of open file descriptors.", descriptors),
        gauge("os_fd_used", "The number of used file descriptors.", descriptors),
      ]),
      ...(limit === Infinity ? [] : [
        gauge("process_max_fds", "Maximum number of open file descriptors.", limit),
        gauge("os_fd_limit", "The file descriptor limit.", limit),
      ]),
    ];
  }

  /**
   * Returns the number of open file descriptors, or 0 if it is unknown. Newer kernels report it as the size of
   * /proc/self/fd. On older ones, this returns a recent count.
   */
  #descriptors(): number {
    try {
      const { size } = statSync("/proc/self/fd");
      if (size > 0) return size;
    } catch {
      return 0;
    }
    const nowMs = performance.now();
    if (nowMs - this.#countedMs > DESCRIPTORS_AGE_MS) {
      this.#countedMs = nowMs;
      readdir("/proc/self/fd").then((names) => this.#descriptorCount = names.length, () => {});
    }
    return this.#descriptorCount;
  }
}

function startSeconds(): number {
  // Prefer the kernel's start time of the process, which is not reset by an exec.
  const bootSeconds = Number(/^btime (\d+)$/m.exec(readOrEmpty("/proc/stat"))?.[1]);
  const ticks = statFields()[19];
  return Number.isNaN(bootSeconds) || ticks === undefined
    ? (Date.now() - performance.now()) / 1000
    : bootSeconds + Number(ticks) / TICKS_PER_SECOND;
}

/** The second field of /proc/self/schedstat is the main thread's time in the run queue, in nanoseconds. */
function schedulerMetrics(): Metric[] {
  const waitNs = readOrEmpty("/proc/self/schedstat").split(" ")[1];
  if (waitNs === undefined) return [];
  return [
    counter(
      "keelson_main_thread_wait_seconds_total",
      "Time for which the main thread was ready to run, but waited for a core. Linux only.",
      Number(waitNs) / 1e9,
    ),
  ];
}

function memoryMetrics(): Metric[] {
  const size = statFields()[20];
  if (size === undefined) return [];
  const limit = /^Max address space\s+(\d+)/m.exec(readOrEmpty("/proc/self/limits"));
  return [
    gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.", Number(size)),
    gauge(
      "process_virtual_memory_max_bytes",
      "Maximum amount of virtual memory available in bytes.",
      limit === null ? UNBOUNDED : Number(limit[1]),
    ),
  ];
}

/** Reports the traffic of the whole network namespace, as Go's client library does. */
function networkMetrics(): Metric[] {
  const [names, values] = readOrEmpty("/proc/self/net/netstat").split("\n").filter((line) => line.startsWith("IpExt:"))
    .map((line) => line.split(" "));
  const valueOf = (name: string) => Number(values?.[names.indexOf(name)]);
  if (Number.isNaN(valueOf("InOctets"))) return [];
  return [
    counter(
      "process_network_receive_bytes_total",
      "Number of bytes received by the process over the network.",
      valueOf("InOctets"),
    ),
    counter(
      "process_network_transmit_bytes_total",
      "Number of bytes sent by the process over the network.",
      valueOf("OutOctets"),
    ),
  ];
}

/** The fields of /proc/self/stat after the name of the program, which may hold blanks and brackets. */
function statFields(): string[] {
  const text = readOrEmpty("/proc/self/stat");
  return text.slice(text.lastIndexOf(")") + 2).split(" ");
}
