/** A memory limit for a server: a child of this process's own cgroup, in v1 or v2. The parent's settings are not changed. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MissingRequirement, type Requirement } from "../runner/mod.ts";

const V1 = { root: "/sys/fs/cgroup/memory", limit: "memory.limit_in_bytes", events: "memory.oom_control" };
const V2 = { root: "/sys/fs/cgroup", limit: "memory.max", events: "memory.events" };

export class MemoryCgroup implements Disposable {
  readonly #path: string;
  readonly #version: typeof V1;

  /** Removes one that a killed process has left behind. */
  static remove(name: string): void {
    const { path } = placeOf(name);
    if (existsSync(path)) rmdirSync(path);
  }

  /** Throws a MissingRequirement where this process may not create one. */
  constructor(size: number, name: string = "keelson-bench") {
    ({ path: this.#path, version: this.#version } = placeOf(name));
    try {
      // An interrupted run may have left it. This fails while it is in use.
      this[Symbol.dispose]();
      mkdirSync(this.#path);
      // In v2 the file exists only if the parent delegates the memory controller.
      this.#set(this.#version.limit, size);
      // Swap would hide what exceeds the limit. v1 limits the sum of both.
      const [swapFile, swapSize] = this.#version === V1
        ? ["memory.memsw.limit_in_bytes", size]
        : ["memory.swap.max", 0];
      if (existsSync(join(this.#path, swapFile))) this.#set(swapFile, swapSize);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EBUSY") this[Symbol.dispose]();
      throw new MissingRequirement(`cannot create a cgroup with a memory limit: ${(error as Error).message}`);
    }
  }

  /** A command that enters the cgroup and becomes `command`, with the same process ID. Its script goes into `directory`. */
  wrap(command: string, directory: string): string {
    const script = join(directory, "enter_cgroup.sh");
    writeFileSync(script, `echo $$ >'${this.#path}/cgroup.procs' && exec "$@"\n`);
    return `sh ${script} ${command}`;
  }

  /** Like `wrap`, as words to put before a command. */
  get entering(): string[] {
    return entering(this.#path);
  }

  /** Where the hierarchy is mounted. A process reads its limit there. */
  get root(): string {
    return this.#version.root;
  }

  /** Whether the kernel has killed a process at the limit. */
  get hasKilled(): boolean {
    return /^oom_kill [1-9]/m.test(readFileSync(join(this.#path, this.#version.events), "utf8"));
  }

  /** Its processes must have ended. */
  [Symbol.dispose](): void {
    if (existsSync(this.#path)) rmdirSync(this.#path);
  }

  #set(file: string, value: number): void {
    writeFileSync(join(this.#path, file), String(value), { flag: "r+" });
  }
}

function placeOf(name: string): { path: string; version: typeof V1 } {
  const { path, isV1 } = childCgroup("memory", name);
  return { path, version: isV1 ? V1 : V2 };
}

export function childCgroup(controller: string, name: string): { path: string; isV1: boolean } {
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const parentV1 = new RegExp(`^\\d+:(?:[^:]*,)?${controller}(?:,[^:]*)?:(.*)$`, "m").exec(own)?.[1];
  const parent = parentV1 === undefined ? /^0::(.*)$/m.exec(own)?.[1] ?? "" : join(controller, parentV1);
  return { path: join(V2.root, parent, name), isV1: parentV1 !== undefined };
}

/** Words to put before a command, so that it runs in the cgroup at `path`. */
export function entering(path: string): string[] {
  return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(path, "cgroup.procs")];
}

export const MEMORY_CGROUP: Requirement = {
  provide: () => new MemoryCgroup(2 ** 30, `keelson-probe-${process.pid}`)[Symbol.dispose](),
};
