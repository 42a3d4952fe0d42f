/**
 * JavaScriptCore reads its options from the environment only, and only when a process starts. So a server starts itself
 * again with the options below: same process id, arguments and standard streams, about 10 ms later. On systems that
 * count reserved memory as used, every command restarts with `SMALL_RESERVATIONS`, before anything else is loaded.
 */

import { readFileSync } from "node:fs";
import {
  earlyCalls,
  executeWithDescriptors,
  raiseOpenFilesLimit,
  recordDescriptors,
} from "./io/system/inherited/mod.ts";
import { loaderStart } from "./io/system/loader/mod.ts";

/**
 * The runtime's options for servers. Variables that the operator has set take precedence. Bun refuses to start on an
 * option that it does not know, so check these whenever Bun is updated (test/restart.test.ts does).
 */
export const RUNTIME_OPTIONS: Readonly<Record<string, string>> = {
  /**
   * In a JIT build, a function runs thirty times as long as by default before FTL, the top tier, compiles it. That
   * compiler takes about 2 s for the code that handles a put and saves 9 µs per put, so it pays off after 200,000 puts.
   * If it ran earlier, it would take a quarter of the CPU time of a member that has just started, and restarts happen
   * when a cluster is in trouble.
   */
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "2000000",
  /**
   * On a machine with much memory the heap would grow to three times its live size before anything is collected. With
   * these it grows by half: 40,000 puts then take 118 MB instead of 138, at the same CPU time.
   */
  BUN_JSC_heapGrowthMaxIncrease: "0.5",
  BUN_JSC_heapGrowthFunctionThresholdInMB: "0",
  /**
   * With that heap growth and the default ratio of a third, every second collection is a full one, which stops the
   * member for 10 ms. With this ratio, one comes only when old objects have left less than a fifth of the heap free.
   */
  BUN_JSC_minEdenToOldGenerationRatio: "0.2",
  /**
   * Despite its name, this makes young objects be collected after this many bytes were allocated. Otherwise garbage
   * grows with the data, since the collector counts the large buffers that store the data as heap. Hostile clients then
   * made a member use 400 MB while its memory budget accounted for 110 MB.
   */
  BUN_JSC_gcMaxHeapSize: "8000000",
  /**
   * The interval of Bun's timed garbage collections, in milliseconds. At the default of 1,000, they take a third of an
   * idle member's CPU time. The timer stays on: its full collection returns the memory of a load that has ended.
   */
  BUN_GC_TIMER_INTERVAL: "10000",
  /**
   * Milliseconds for which the allocator keeps freed pages, instead of 100. Buffers of large values are freed by each
   * collection and needed again at once. With the default, nearly every page of them causes a page fault; with this
   * value a quarter do.
   */
  MIMALLOC_PURGE_DELAY: "1000",
  MIMALLOC_PURGE_HOLES_MIN_INTERVAL: "2000",
  /**
   * Threads for file operations, started when needed. The default is one per core, so on a small machine a checkpoint
   * and one slow read of a value would make the WAL wait. DNS lookups, JWT signatures and compression share these
   * threads, so some must remain when every file operation hangs on a stalled disk. See io/system/read_threads.ts.
   */
  UV_THREADPOOL_SIZE: "32",
};

/**
 * By default the runtime reserves 6 GB that it never touches: 4 for the shapes of objects, 1 for the JIT's code and 1
 * as the allocator's first arena. With these options an idle member reserves 0.6 GB. They are not the default because
 * the first two are hard limits. If the runtime crashes before this file runs, the user must set them: the manual's
 * known limits list them.
 */
export const SMALL_RESERVATIONS: Readonly<Record<string, string>> = {
  BUN_JSC_structureHeapSizeInKB: String(256 << 10),
  BUN_JSC_jitMemoryReservationSize: String(128 << 20),
  MIMALLOC_ARENA_RESERVE: "64MiB",
};

/** This variable of a restarted process lists the added variables, and the reasons for its restarts. */
const MARK = "KEELSON_RESTARTED";
const MARKED: readonly string[] = process.env[MARK]?.split(",") ?? [];

/** A process restarts at most once for each reason. */
const REASONS = ["limits", "server", "memory-lock"] as const;
type Reason = typeof REASONS[number];

/** The variables that restarts have added. They are not meant for the programs that a command runs. */
export const ADDED_VARIABLES: readonly string[] = MARKED.filter((name) => !REASONS.includes(name as Reason));

delete process.env[MARK];
// If this was set to 0 for another program, it would turn off TLS verification by default. Only flags may do that.
delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"];
if (process.platform === "linux" && isProgram()) {
  recordDescriptors();
  if (canRestart("limits") && areReservationsLimited(readOrEmpty)) restart("limits", SMALL_RESERVATIONS);
  // This follows the restart, after which the raised limit would count as the inherited one.
  raiseOpenFilesLimit();
}

/** Restarts with `RUNTIME_OPTIONS`, from which short commands gain nothing. Call it before a server does anything. */
export function restartAsServer(): void {
  if (!canRestart("server")) return;
  if (hasSmallReservations()) limitAddressSpace();
  restart("server", RUNTIME_OPTIONS);
}

/** Restarts with `SMALL_RESERVATIONS` if `ulimit -l` is finite, since reservations count against that limit. */
export function restartForMemoryLock(): void {
  if (!canRestart("memory-lock") || hasSmallReservations()) return;
  if (!/^Max locked memory +\d/m.test(readOrEmpty("/proc/self/limits"))) return;
  limitAddressSpace();
  restart("memory-lock", SMALL_RESERVATIONS);
}

/** The restart has been tested only on Linux. */
function canRestart(reason: Reason): boolean {
  return process.platform === "linux" && !MARKED.includes(reason) && isProgram();
}

/** Whether an earlier restart, or the operator, has reduced the reservations. */
function hasSmallReservations(): boolean {
  return process.env["BUN_JSC_structureHeapSizeInKB"] !== undefined;
}

/** Whether this process is Keelson running on Bun, and not a test that imports this file. */
function isProgram(): boolean {
  if (process.versions["bun"] === undefined) return false;
  // The entry point may be the source file or the npm package's bundle.
  const isMain = (path: string) => Bun.main === Bun.fileURLToPath(new URL(path, import.meta.url));
  return Bun.isStandaloneExecutable || isMain("main.ts") || isMain("../dist/server/main.cjs");
}

/** Whether vm.overcommit_memory=2, `ulimit -d` or `ulimit -v` is in effect. `read` returns "" for a missing file. */
export function areReservationsLimited(read: (path: string) => string): boolean {
  return read("/proc/sys/vm/overcommit_memory").trim() === "2" ||
    /^Max (?:data size|address space) +\d/m.test(read("/proc/self/limits"));
}

/**
 * Compiled ahead of time, the runtime reserves 32 GB for each thread's heap. Under any limit on address space, it
 * instead reserves a heap as it grows. So this sets a limit that is never reached, unless there is one.
 */
function limitAddressSpace(): void {
  if (!/^Max address space +unlimited/m.test(readOrEmpty("/proc/self/limits"))) return;
  const RLIMIT_AS = 9;
  const UNLIMITED = (1n << 64n) - 1n;
  earlyCalls()?.setrlimit(RLIMIT_AS, BigUint64Array.of(1n << 50n, UNLIMITED));
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/** Replaces this process by execve. If that is impossible it returns, and the server runs a little slower at first. */
function restart(reason: Reason, options: Readonly<Record<string, string>>): void {
  const added = Object.keys(options).filter((name) => process.env[name] === undefined);
  const mark = [...new Set([MARK, ...MARKED, reason, ...added])].join(",");
  const environment = { ...options, ...process.env, [MARK]: mark } as NodeJS.ProcessEnv;
  const program = loaderStart()?.words ??
    (Bun.isStandaloneExecutable ? [process.argv0] : [process.argv0, ...process.execArgv, Bun.main]);
  // Do not restart if an argument or setting contains U+FFFD, which may stand for bytes that are not UTF-8. The restart
  // would lose the original bytes, which cli/raw_arguments.ts needs to see.
  const settings = Object.entries(process.env).filter(([name]) => /^(?:ETCD|KEELSON)_/.test(name)).flat();
  if ([...process.argv.slice(2), ...settings].some((text) => text?.includes("\ufffd"))) return;
  const words = [...program, ...process.argv.slice(2)];
  // A command may pass its descriptors on. A server would only keep them open, so it lets the runtime close them.
  if (reason === "limits") executeWithDescriptors(process.execPath, words, environment);
  try {
    process.execve?.(process.execPath, words, environment);
  } catch {
    // The executable was replaced or removed since this process began.
  }
}
