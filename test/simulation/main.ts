/**
 * npm run sim -- --seed N [--story]              one seed, exactly as it was
 * npm run sim -- --seeds N [--seed-start S]      as many, from that one on
 * npm run sim -- --list [--seeds N ...]          the fixed list, and new ones besides
 * npm run sim -- --mutations [--only a,b]        show that each seeded bug fails one of --seeds (500), or the test file that it names;
 *                                                with --seed or --list, it must fail one of those seeds
 * npm run sim -- --mutants N [--seed-start S]    measure the search: N random changes of the product's decisions,
 *                                                each in at most --tries (10) of --seeds (100); --only takes areas or numbers
 *
 * A seed gives three worlds; `--world members`, `deployments` or `programs` runs only one. `--without a,b` or `--features a,b`
 * limits what deployments may have. `--jobs N` uses so many processes (default: one for each core). `--until-failure` stops
 * at the first seed that fails.
 */

import { availableParallelism } from "node:os";
import { readOptions, refuse } from "../harness/options.ts";
import { type Feature, FEATURES } from "./deployment/setup.ts";
import { runMutants, runSeededBugs } from "./mutants/run.ts";
import { runSeeds } from "./run.ts";
import { readSeedList } from "./seed_list.ts";
import { runInProcesses } from "./workers.ts";
import { WORLD_KINDS, type WorldChoice } from "./worlds.ts";

const values = readOptions({
  "seed": { type: "string" },
  "story": { type: "boolean" },
  "seeds": { type: "string" },
  "seed-start": { type: "string" },
  "list": { type: "boolean" },
  "world": { type: "string" },
  "features": { type: "string" },
  "without": { type: "string" },
  "jobs": { type: "string" },
  "until-failure": { type: "boolean" },
  "mutations": { type: "boolean" },
  "mutants": { type: "string" },
  "tries": { type: "string" },
  "only": { type: "string" },
});

function positive(option: "seed" | "seeds" | "seed-start" | "jobs" | "mutants" | "tries", fallback: number): number {
  const text = values[option], number = Number(text);
  if (text === undefined) return fallback;
  if (!Number.isSafeInteger(number) || number < 1) refuse(`--${option} ${text} is not a positive integer`);
  return number;
}

function namesIn<Name extends string>(option: "world" | "features" | "without", known: readonly Name[]) {
  const names = values[option]?.split(",") as Name[] | undefined;
  const unknown = names?.find((name) => !known.includes(name));
  if (unknown !== undefined) refuse(`--${option} ${unknown} is not one of ${known.join(", ")}`);
  return names;
}

const ALL_FEATURES = Object.keys(FEATURES) as Feature[];
const features = (namesIn("features", ALL_FEATURES) ?? ALL_FEATURES)
  .filter((feature) => !namesIn("without", ALL_FEATURES)?.includes(feature));
const worlds = (namesIn("world", WORLD_KINDS) ?? WORLD_KINDS)
  .map((kind): WorldChoice => kind === "deployments" ? { kind, features } : { kind });
const jobs = positive("jobs", availableParallelism());
const firstSeed = positive("seed-start", 1);
if ((values.seed ?? values.seeds ?? values.list ?? values.mutations ?? values.mutants) === undefined) {
  refuse("one of --seed, --seeds, --list, --mutations and --mutants is required");
}

async function runOne(world: WorldChoice, seed: number): Promise<boolean> {
  const [{ violations, story, coverage, simulatedMs }] = await Array.fromAsync(
    runInProcesses(world, [seed], 1, values.story),
  );
  const counts = values.story ? [] : [...coverage.counts].sort().map(([name, count]) => `${count}  ${name}`);
  const verdict = violations.length === 0 ? "clean" : `${violations.length} violations`;
  const summary = `seed ${seed} of ${world.kind}: ${verdict}, ${(simulatedMs / 1000).toFixed(1)} simulated seconds`;
  await Bun.write(Bun.stdout, `${[...story, ...counts, ...violations, summary].join("\n")}\n`);
  return violations.length === 0;
}

function seedsOf(world: WorldChoice): number[] {
  if (values.seed !== undefined) return [positive("seed", 0)];
  const seeds = values.list ? readSeedList(world.kind) : [];
  for (let i = 0; i < positive("seeds", 0); i++) seeds.push(firstSeed + i);
  return seeds;
}

function runMany(world: WorldChoice): Promise<boolean> {
  return runSeeds({ world, seeds: seedsOf(world), jobs, stopsAtFailure: values["until-failure"] ?? false });
}

async function run(): Promise<boolean> {
  const search = { worlds, jobs, only: values.only?.split(",") };
  if (values.mutations) {
    const isFixed = values.list || values.seed !== undefined;
    return await runSeededBugs({ ...search, seedCount: positive("seeds", 500) }, isFixed ? seedsOf : undefined);
  }
  if (values.mutants !== undefined) {
    const draw = { count: positive("mutants", 0), seed: firstSeed, triesMax: positive("tries", 10) };
    return await runMutants({ ...search, seedCount: positive("seeds", 100) }, draw);
  }
  let isClean = true;
  for (const world of worlds) {
    isClean = await (values.seed === undefined ? runMany(world) : runOne(world, positive("seed", 0))) && isClean;
  }
  return isClean;
}

process.exit(await run() ? 0 : 1);
