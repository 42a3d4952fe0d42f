/** Runs seeds in other processes, each of which takes the next seed when it has finished one. A seed is the same in any. */

import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { engineEnvironment } from "./engine.ts";
import type { SeedOptions, SeedResult } from "./seed_result.ts";
import { Coverage } from "./world/coverage.ts";
import type { ChangedWorld, CompiledWorld } from "./worlds.ts";

/** A result as it is sent from one process to another. */
export type Report = Omit<SeedResult, "coverage"> & { readonly counts: readonly (readonly [string, number])[] };

const WORKER = fileURLToPath(new URL("worker.ts", import.meta.url));
/** CPU time, fifty times what a seed takes. Only a loop within one event gets here, which the scheduler cannot see. */
const SEED_MS_MAX = 300_000;
/** A process grows by megabytes with each deployment, so it is replaced after so many. */
const DEPLOYMENTS_MAX = 250;

/** A seed has exceeded its CPU time, or its process has ended without a result. */
export class LostSeed extends Error {
  readonly seed: number;

  constructor(seed: number, exit: string | number | null) {
    super(`seed ${seed} hung, or ended its process (${exit})`);
    this.seed = seed;
  }
}

/** Results in the order in which they are finished. The processes end when the caller stops reading. */
export async function* runInProcesses(
  world: ChangedWorld | CompiledWorld,
  seeds: readonly number[],
  count: number,
  tellsStory = false,
  seedMsMax = SEED_MS_MAX,
): AsyncGenerator<SeedResult> {
  const waiting = seeds.values();
  const finished: Report[] = [];
  /** The seed that each process runs now, and its time limit. */
  const running = new Map<ChildProcess, { seed: number; timer: ReturnType<typeof setInterval> }>();
  const exits: Promise<unknown>[] = [];
  let wake = (): void => {};
  let failure: Error | undefined;
  const next = (child: ChildProcess, isSpent = false): void => {
    clearInterval(running.get(child)?.timer);
    running.delete(child);
    const seed = isSpent ? undefined : waiting.next().value;
    if (seed === undefined) return child.disconnect();
    const endMs = processorMsOf(child) + seedMsMax;
    running.set(child, { seed, timer: setInterval(() => processorMsOf(child) > endMs && child.kill("SIGKILL"), 1000) });
    child.send({ seed, tellsStory } satisfies SeedOptions);
  };
  const seedCountMax = world.kind === "members" ? Infinity : DEPLOYMENTS_MAX;
  const env = engineEnvironment(Math.min(seeds.length / count, seedCountMax));
  const launch = (): void => {
    const args = [JSON.stringify(world)];
    const child = "executable" in world
      ? spawn(world.executable, args, { stdio: ["ignore", "inherit", "inherit", "ipc"] })
      : fork(WORKER, args, { env });
    exits.push(once(child, "exit"));
    let leftCount = seedCountMax;
    child.on("message", (report) => {
      finished.push(report as Report);
      next(child, --leftCount === 0);
      if (leftCount === 0) launch();
      wake();
    });
    child.on("exit", (code, signal) => {
      const seed = running.get(child)?.seed;
      if (seed !== undefined) failure ??= new LostSeed(seed, signal ?? code);
      wake();
    });
    next(child);
  };
  for (let i = 0; i < Math.min(count, seeds.length); i++) launch();
  try {
    while (running.size > 0 || finished.length > 0) {
      if (failure !== undefined) throw failure;
      const report = finished.shift();
      if (report === undefined) await new Promise<void>((resolve) => wake = resolve);
      else yield { ...report, coverage: new Coverage(report.counts) };
    }
  } finally {
    for (const [child, { timer }] of running) {
      clearInterval(timer);
      child.kill("SIGKILL");
    }
    // Only then does their CPU time count as this process's, for `time` and the like.
    await Promise.all(exits);
  }
}

/** The CPU time of a process so far, or 0 if it has ended. */
function processorMsOf({ pid }: ChildProcess): number {
  try {
    const [userTicks, systemTicks] = readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13, 15).map(Number);
    return (userTicks + systemTicks) * 10;
  } catch {
    return 0;
  }
}
