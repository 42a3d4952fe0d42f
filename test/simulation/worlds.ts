/** The kinds of world that a seed gives. Each loads the sources in its own way, so a process runs only one of them. */

import { crc32c } from "@node-rs/crc32";
import type { Feature } from "./deployment/mod.ts";
import { type Change, withChanges } from "./mutants/change.ts";
import type { RunSeed } from "./seed_result.ts";

export const WORLD_KINDS = ["members", "deployments", "programs"] as const;

/** The independent lives of a seed of members, in the order in which they run. */
export const LIVES = ["main", "failovers", "overlaps", "stalls", "diverged"] as const;
export type Life = typeof LIVES[number];

export type WorldChoice =
  | { readonly kind: "members"; readonly lives?: readonly Life[] }
  | { readonly kind: "programs" }
  | { readonly kind: "deployments"; readonly features: readonly Feature[] };

export type ChangedWorld = WorldChoice & { readonly changes?: readonly Change[] };

/** A world whose worker has been compiled ahead of time (compiled/build.ts). */
export type CompiledWorld = WorldChoice & { readonly executable: string };

export async function loadWorld(choice: ChangedWorld): Promise<RunSeed> {
  const runSeed = await loadSources(choice);
  // Checksums of pages would take a quarter of a seed's time. A compiled world has no such library, and uses the tables.
  const { accelerateCrc32c } = await import("../../src/base/crc32c.ts");
  accelerateCrc32c(crc32c);
  return runSeed;
}

async function loadSources(choice: ChangedWorld): Promise<RunSeed> {
  const { changes = [] } = choice;
  const change = (text: string, file: string): string => withChanges(text, file, changes);
  if (choice.kind === "deployments") {
    const { loadDeployments } = await import("./deployment/mod.ts");
    const { runDeployment } = loadDeployments(change);
    return (options) => runDeployment(options, choice.features);
  }
  if (choice.kind === "programs") return (await import("./programs/mod.ts")).loadPrograms(change).runPrograms;
  const { withSmallLimits } = await import("./small_limits.ts");
  const { runSeed } = await withSmallLimits(changes, () => import("./seed.ts"));
  return (options) => runSeed(options, choice.lives);
}
