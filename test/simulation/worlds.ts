/** The kinds of world that a seed gives. Each loads the sources in its own way, so a process runs only one of them. */

import type { Feature } from "./deployment/mod.ts";
import { type Change, withChanges } from "./mutants/change.ts";
import type { SeedOptions, SeedResult } from "./seed_result.ts";

export const WORLD_KINDS = ["members", "deployments", "programs"] as const;

export type WorldChoice =
  | { readonly kind: "members" | "programs" }
  | { readonly kind: "deployments"; readonly features: readonly Feature[] };

export type ChangedWorld = WorldChoice & { readonly changes?: readonly Change[] };

type RunSeed = (options: SeedOptions) => SeedResult;

export async function loadWorld(choice: ChangedWorld): Promise<(options: SeedOptions) => Promise<SeedResult>> {
  const run = await load(choice);
  return (options) => withRejections(run, options);
}

async function load(choice: ChangedWorld): Promise<RunSeed> {
  const { changes = [] } = choice;
  const change = (text: string, file: string): string => withChanges(text, file, changes);
  if (choice.kind === "deployments") {
    const { loadDeployments } = await import("./deployment/mod.ts");
    const { runDeployment } = loadDeployments(change);
    return (options) => runDeployment(options, choice.features);
  }
  if (choice.kind === "programs") return (await import("./programs/mod.ts")).loadPrograms(change).runPrograms;
  const { withSmallLimits } = await import("./small_limits.ts");
  return (await withSmallLimits(changes, () => import("./seed.ts"))).runSeed;
}

/** An unhandled rejection would end a real process, so it is a violation of the seed. */
async function withRejections(run: RunSeed, options: SeedOptions): Promise<SeedResult> {
  const rejections: string[] = [];
  const onRejection = (reason: unknown): void => {
    if (reason instanceof Error && reason.name === "ProcessExit") return;
    rejections.push(`crash: an unhandled rejection: ${reason instanceof Error ? reason.stack : reason}`);
  };
  process.on("unhandledRejection", onRejection);
  const result = run(options);
  // Rejections are reported in a later iteration of the real event loop.
  await new Promise((resolve) => setImmediate(resolve));
  process.off("unhandledRejection", onRejection);
  return rejections.length === 0 ? result : { ...result, violations: [...result.violations, ...rejections] };
}
