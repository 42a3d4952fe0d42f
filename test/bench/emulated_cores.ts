/**
 * Emulates a machine with many slow cores on a small one. A member sees that many cores, each of its threads may use only
 * a small share of a real core, and the whole member as many shares as it has cores.
 *
 * This shows how well a program spreads its work, including the batching of a saturated server. It does not show
 * contention for memory, and it favors etcd a little, because a goroutine can leave a thread that has used its share.
 * Only the ratio of two programs' figures has a meaning. It needs cgroup v1, which limits single threads, and a C compiler.
 */
import { existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../src/base/errors/attempt.ts";
import { MissingRequirement, onPath, type Requirement, runSetup } from "../runner/mod.ts";
import { childCgroup } from "./memory_cgroup.ts";

/** The CPU time that a thread gets in each period. The kernel accepts no less. */
const SHARE_MICROSECONDS = 1000;
/** The period is long enough that three members together get at most 1.2 real cores. The rest is for the clients. */
const PERIOD_MICROSECONDS_PER_CORE = 2500;
const PERIOD_MICROSECONDS_MIN = 20_000;
/** A new thread shares its creator's limit for at most this long. */
const PLACING_INTERVAL_MS = 200;

const SHIM = `
#define _GNU_SOURCE
#include <sched.h>
#include <unistd.h>
long __sysconf(int name);
long sysconf(int name) { return name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF ? CORES : __sysconf(name); }
int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set) {
  CPU_ZERO_S(size, set);
  for (int core = 0; core < CORES; core++) CPU_SET_S(core, size, set);
  return 0;
}
`;

export const THREAD_CGROUPS: Requirement = {
  provide() {
    onPath("cc").provide();
    if (!childCgroup("cpu", "").isV1) {
      throw new MissingRequirement("emulated cores need the CPU controller of cgroup v1");
    }
  },
};

/** Returns words to put before a command, so that it sees `coreCount` cores. Go does not ask the C library. */
export function seeingCores(coreCount: number, directory: string): string[] {
  const [source, library] = ["cores.c", "cores.so"].map((name) => join(directory, name));
  writeFileSync(source, SHIM);
  runSetup(["cc", "-shared", "-fPIC", `-DCORES=${coreCount}`, "-o", library, source]);
  return ["env", `GOMAXPROCS=${coreCount}`, `LD_PRELOAD=${library}`];
}

/** Limits the threads of running processes, until it is disposed of. */
export class SlowCores implements Disposable {
  readonly #root = childCgroup("cpu", `keelson-cores-${process.pid}`).path;
  readonly #pids: readonly number[];
  readonly #periodMicroseconds: number;
  readonly #timer: ReturnType<typeof setInterval>;

  constructor(coreCount: number, pids: readonly number[]) {
    this.#pids = pids;
    this.#periodMicroseconds = Math.max(PERIOD_MICROSECONDS_MIN, PERIOD_MICROSECONDS_PER_CORE * coreCount);
    for (const pid of pids) this.#limit(join(this.#root, `${pid}`), coreCount);
    this.#placeThreads();
    this.#timer = setInterval(() => this.#placeThreads(), PLACING_INTERVAL_MS);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    for (const pid of this.#pids) {
      const member = join(this.#root, `${pid}`);
      // The member may have exited.
      attempt(() => writeFileSync(join(this.#root, "..", "cgroup.procs"), `${pid}`));
      for (const thread of readdirSync(member).filter((name) => /^\d+$/.test(name))) rmdirSync(join(member, thread));
      rmdirSync(member);
    }
    rmdirSync(this.#root);
  }

  #limit(path: string, shareCount: number): void {
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, "cpu.cfs_period_us"), `${this.#periodMicroseconds}`);
    writeFileSync(join(path, "cpu.cfs_quota_us"), `${shareCount * SHARE_MICROSECONDS}`);
  }

  #placeThreads(): void {
    for (const pid of this.#pids) {
      for (const thread of attempt(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
        const path = join(this.#root, `${pid}`, thread);
        if (existsSync(path)) continue;
        this.#limit(path, 1);
        // The thread may have ended.
        attempt(() => writeFileSync(join(path, "tasks"), thread));
      }
    }
  }
}
