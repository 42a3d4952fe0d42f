/**
 * npm run sim:compiled -- --seeds N [--seed-start S]   each seed must tell the same story when it is compiled ahead of time
 * npm run sim:compiled -- --seeds N --seeded           with a change in the compiled copy only, a story must differ
 *
 * `--seeds A,B,C` gives the worlds of members, deployments and programs their own counts; 0 leaves one out. `--jobs N` uses
 * so many processes (default: one for each core).
 *
 * `sim:compiled` applies the simulation's rewrites to a copy of `src` in `.cache/compiled_simulation`, and compiles
 * that with the executable's options. The compiler checks its types, so a rewrite and a replacement in
 * `test/simulation/os` must be type-correct. Both runs of a seed together take about 2.5 s for members, 12 s for a
 * deployment and 1.5 s for programs. The nightly job therefore needs about 13 minutes on two
 * cores.
 *
 * For a seed that differs, the command prints the first different line and keeps both stories. Either the compiler is
 * wrong, or the code relies on something in which compiled programs differ
 * (https://bun.com/docs/compiler/compatibility). Reduce it to a small program before a release. The comparison sees
 * stored data only through the stories' hashes, sizes and responses. The compiler also optimizes each program as a
 * whole, so the machine code of these checks is not identical to the executable's.
 */

import { availableParallelism } from "node:os";
import { join } from "node:path";
import { readOptions, refuse } from "../../harness/options.ts";
import { type Feature, FEATURES } from "../deployment/setup.ts";
import { ROOT } from "../mutants/change.ts";
import { WORLD_KINDS, type WorldChoice } from "../worlds.ts";
import { compileWorker, seededMiscompilation, workerKindOf } from "./build.ts";
import { compareSeeds } from "./compare.ts";

const values = readOptions({
  "seeds": { type: "string" },
  "seed-start": { type: "string", default: "1" },
  "jobs": { type: "string", default: `${availableParallelism()}` },
  "seeded": { type: "boolean", default: false },
});

function positive(option: "seed-start" | "jobs"): number {
  const text = values[option];
  return /^[1-9]\d{0,14}$/.test(text) ? Number(text) : refuse(`--${option} ${text} is not a positive integer`);
}

const firstSeed = positive("seed-start");
const jobs = positive("jobs");
if (!/^\d+(,\d+,\d+)?$/.test(values.seeds ?? "")) refuse("--seeds takes one count, or three with commas");
const counts = values.seeds!.split(",").map(Number);
if (counts.every((count) => count === 0)) refuse(`--seeds ${values.seeds} leaves nothing to compare`);

const folder = join(ROOT, ".cache/compiled_simulation", values.seeded ? "seeded" : "plain");
const executables = new Map<string, string>();

function secondsSince(startMs: number): string {
  return `${Math.round((performance.now() - startMs) / 1000)} s`;
}

async function executableOf(world: WorldChoice): Promise<string> {
  const kind = workerKindOf(world);
  const startMs = performance.now();
  if (!executables.has(kind)) {
    executables.set(kind, await compileWorker(kind, values.seeded ? [seededMiscompilation()] : [], join(folder, kind)));
    console.log(`compiled the ${kind} worker in ${secondsSince(startMs)}`);
  }
  return executables.get(kind)!;
}

async function check(world: WorldChoice, count: number): Promise<boolean> {
  const compiled = { ...world, executable: await executableOf(world) };
  const startMs = performance.now();
  const seeds = Array.from({ length: count }, (_, i) => firstSeed + i);
  const { lineCount, differences, lostSeed } = await compareSeeds(
    compiled,
    seeds,
    jobs,
    join(folder, "stories", world.kind),
  );
  for (const difference of differences) console.log(difference);
  if (lostSeed !== undefined) console.log(`only when compiled, ${lostSeed.message}; later seeds were not compared`);
  // A worker that cannot run does not show that the comparison works.
  const isRight = values.seeded ? differences.length > 0 : differences.length === 0 && lostSeed === undefined;
  console.log(
    `${isRight ? "ok  " : "FAIL"} ${world.kind}${values.seeded ? ", with a seeded change" : ""}: ` +
      `${differences.length} of ${count} seeds from ${firstSeed} differ; the others have ${lineCount} equal lines ` +
      `(${secondsSince(startMs)})`,
  );
  return isRight;
}

let isRight = true;
for (const [i, kind] of WORLD_KINDS.entries()) {
  const world = kind === "deployments" ? { kind, features: Object.keys(FEATURES) as Feature[] } : { kind };
  const count = counts[i] ?? counts[0];
  if (count > 0) isRight = await check(world, count) && isRight;
}
process.exit(isRight ? 0 : 1);
