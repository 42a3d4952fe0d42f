/**
 * Each life runs in a process with network, mount and PID namespaces of its own. So its traffic reaches nothing else, and
 * its processes and volumes vanish however it ends.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryCgroup } from "../bench/memory_cgroup.ts";
import { until } from "../harness/until.ts";
import { directoryOf } from "../robustness/context.ts";
import type { Feature } from "./setup.ts";
import { cgroupNameOf } from "./site/machine.ts";
import { CLONE_INDEX } from "./site/site.ts";
import { type Story, STORY_FILE } from "./story.ts";

const TAIL_LINES = 40;

export interface Order {
  readonly subject: readonly string[];
  readonly seed: number;
  readonly without?: readonly Feature[];
  /** The steps of the seed's plan to run, or a soak. */
  readonly task: { readonly steps: readonly number[]; readonly endsAtMs?: number } | { readonly soakMinutes: number };
}

/** The input of isolated.ts. */
export interface PlacedOrder extends Order {
  /** Differs between the lives that run on one machine. */
  readonly id: number;
  readonly outcomePath: string;
}

export interface Outcome {
  readonly violations: Story["violations"];
  readonly lines: readonly string[];
  /** The directory of the logs. It is kept only if the life has failed. */
  readonly directory: string;
  readonly pairs: readonly string[];
  readonly eventCount: number;
  readonly ending: Story["ending"];
  /** The time in which every error was judged, and the errors that the machine's load has excused. */
  readonly wholeSeconds: number;
  readonly excusedCount: number;
  readonly operationCount: number;
  readonly cpuSeconds: number;
}

export function lifeNameOf(seed: number): string {
  return `drill-${seed}`;
}

export class Isolation {
  isInterrupted = false;
  readonly #children = new Set<ChildProcess>();

  constructor() {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
      process.on(signal, () => {
        this.isInterrupted = true;
        for (const child of this.#children) child.kill("SIGKILL");
      });
    }
  }

  /** Undefined if the life was interrupted, or if the drill itself has failed. The end of its story is then printed. */
  async run(order: Order): Promise<Outcome | undefined> {
    const namespaces = ["--net", "--mount", "--pid", "--mount-proc", "--kill-child"];
    const script = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
    const command = [process.execPath, join(import.meta.dirname, "isolated.ts")];
    const directory = mkdtempSync(join(tmpdir(), "keelson-drill-"));
    const outcomePath = join(directory, "outcome.json");
    const child = spawn("unshare", [...namespaces, ...script, ...command], { stdio: ["pipe", "inherit", "inherit"] });
    this.#children.add(child);
    child.stdin.on("error", () => {});
    child.stdin.end(JSON.stringify({ ...order, id: child.pid!, outcomePath } satisfies PlacedOrder));
    try {
      const [status] = await once(child, "exit") as [number | null];
      if (status === 0) return JSON.parse(readFileSync(outcomePath, "utf8")) as Outcome;
      const storyPath = join(directoryOf(child.pid!, lifeNameOf(order.seed)), STORY_FILE);
      if (existsSync(storyPath)) console.log(readFileSync(storyPath, "utf8").split("\n").slice(-TAIL_LINES).join("\n"));
      // Only cgroups outlive the namespaces.
      await until(() => removeCgroups(child.pid!), "the processes of a life to end");
      return undefined;
    } finally {
      this.#children.delete(child);
      rmSync(directory, { recursive: true });
    }
  }
}

/** Returns false while one of the cgroups still has a process. */
function removeCgroups(id: number): boolean {
  try {
    for (let index = 0; index <= CLONE_INDEX; index++) MemoryCgroup.remove(cgroupNameOf(id, index));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EBUSY") return false;
    throw error;
  }
}
