/** A CPU limit for a server, as Kubernetes sets it: a child of this process's own cgroup, in v1 or v2. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MissingRequirement, type Requirement } from "../runner/mod.ts";
import { childCgroup, entering } from "./memory_cgroup.ts";

/** The kernel's default, and that of Kubernetes. */
const PERIOD_MICROSECONDS = 100_000;

export class CpuCgroup implements Disposable {
  /** Words to put before a command. */
  readonly entering: readonly string[];
  readonly #path: string;

  /** Throws a MissingRequirement where this process may not create one. */
  constructor(cores: number, name: string) {
    const { path, isV1 } = childCgroup("cpu", name);
    this.#path = path;
    this.entering = entering(path);
    try {
      if (!existsSync(path)) mkdirSync(path);
      const quota = String(Math.round(cores * PERIOD_MICROSECONDS));
      writeFileSync(join(path, isV1 ? "cpu.cfs_quota_us" : "cpu.max"), quota, { flag: "r+" });
    } catch (error) {
      this[Symbol.dispose]();
      throw new MissingRequirement(`cannot create a cgroup with a CPU limit: ${(error as Error).message}`);
    }
  }

  get hasThrottled(): boolean {
    return /^nr_throttled [1-9]/m.test(readFileSync(join(this.#path, "cpu.stat"), "utf8"));
  }

  /** Its processes must have ended. */
  [Symbol.dispose](): void {
    if (existsSync(this.#path)) rmdirSync(this.#path);
  }
}

export const CPU_CGROUP: Requirement = {
  provide: () => new CpuCgroup(0.1, `keelson-probe-${process.pid}`)[Symbol.dispose](),
};
