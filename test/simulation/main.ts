/**
 * npm run sim -- --seed N [--story]              one seed, exactly as it was
 * npm run sim -- --seeds N [--seed-start S]      as many, from that one on
 * npm run sim -- --list [--seeds N ...]          the fixed list, and new ones besides
 * npm run sim -- --mutations [--only a,b]        show that each seeded bug fails one of --seeds (500);
 *                                                with --seed or --list, it must fail one of those seeds
 * npm run sim -- --mutants N [--seed-start S]    measure the search: N random changes of the product's decisions,
 *                                                each in at most --tries (10) of --seeds (100); --only takes areas or numbers
 *
 * A seed gives three worlds; `--world members`, `deployments` or `programs` runs only one. `--without a,b` or `--features a,b`
 * limits what deployments may have, and `--lives a,b` which lives members have. `--jobs N` uses so many processes (default: one for each core). `--until-failure` stops
 * at the first seed that fails.
 *
 * Safety is judged always, and liveness once the faults have stopped. That a write survives a failover, and that a
 * stalled disk stops no client, is judged in lives with one fault at a time.
 *
 * A seed fixes time, randomness and the order of events, so it gives the same run on every machine. There are three
 * worlds:
 *
 * - members (`test/simulation/world`) watches Raft and the store from inside, and checks linearizability, watches and
 *   leases under faults of clocks, networks and disks. Some events are timed by what a member does, since chance would
 *   seldom hit the moment: successive leaders crash in mid-replication, power fails again during recovery, and requests
 *   race with a lease's expiry. `stored_log.ts` checks that a commit is durable on a quorum, and that no stored state
 *   is ahead of its WAL. That is the life `main`. Even seeds also have `failovers` and `overlaps`, and odd ones `stalls`,
 *   whose clients never retry (`failovers.ts`). In `diverged`, members begin with different data.
 * - deployments (`test/simulation/deployment`) runs the product's command lines on a simulated operating system:
 *   self-managing members, archivers, `restore`, `recover` and `rollback`, with disks and memory of limited size. An
 *   operator follows the advice of `status`. `violation.ts` lists what must never happen: a lost write, but also a
 *   refusal or a hold that was not needed. Once faults end, each member must serve puts, reads, transactions, leases
 *   and watches. Seeds draw full or short names, a DNS cache, typos in lists, and stalled disks. Each seed turns most
 *   features off. Faults and a minority of old disks overlap freely, but a disaster, such as a reverted quorum or a
 *   restore, happens alone.
 * - programs (`test/simulation/programs`) runs random programs of the client on that operating system, over gRPC and
 *   Connect, through faults, compactions, expired tokens and token functions that misbehave for a while. It checks the
 *   four rules in `src/client/mod.ts`, and that each observer ends equal to the store. So must each synced state of a
 *   call of Observe. `outage.ts` checks the time limits of failover, behind a load balancer and with distant members.
 *   Give a new kind of handle an action in `actions.ts`.
 *
 * Examples:
 *
 *   npm run sim -- --world deployments --seeds 200 --seed-start 5000   # about 9 s of CPU time each
 *   npm run sim -- --world deployments --features quota,disk --seed 7 --story
 *   npm run sim -- --mutations                                         # each seeded bug must be found
 *   npm run sim -- --mutations --list --only keep-torn-tail            # and this one by the nightly tier's seeds
 *   npm run sim -- --mutants 48 --seed-start 3                         # a random draw of changed decisions
 *
 * `--mutations` seeds the bugs of `mutants/seeded.ts`. For a bug that few seeds find, `mutants/rare_bugs.ts` records a
 * seed, which runs first, and a test file, which must find it too. If that seed no longer finds it, the run prints `STALE`
 * and searches on. `--list` and `--seed` ignore these records, so use them with `--only`. `--mutants` measures the search:
 * it negates or ignores a condition, or moves a limit, in the areas of `mutants/draw.ts`. A first run of the seeds
 * records which decisions each mutant would change, and the mutant then runs only seeds that it affects. The score is
 * the mutants caught of all drawn, so one that no seed reaches is missed. It is reported, and has no pass mark. For a
 * survivor, add the missing event or check, or delete the rule from the product. Write no check for a single bug.
 *
 * A run of 100 seeds or more (50 of deployments) also fails if it has met too few of the faults and checks that
 * `minimums.ts` lists. That is an alarm about the search, and not a fault of the product.
 *
 * For deployments, `deployment/mod.ts` says what they leave out, `deployment/exemptions.ts` when a check may let the
 * product fail, and `deployment/trials/mod.ts` how they test the limits of the manual.
 */

import { availableParallelism } from "node:os";
import { readOptions, refuse } from "../harness/options.ts";
import { type Feature, FEATURES } from "./deployment/setup.ts";
import { runMutants, runSeededBugs } from "./mutants/run.ts";
import { runSeeds } from "./run.ts";
import { readSeedList } from "./seed_list.ts";
import { runInProcesses } from "./workers.ts";
import { LIVES, WORLD_KINDS, type WorldChoice } from "./worlds.ts";

const values = readOptions({
  "seed": { type: "string" },
  "story": { type: "boolean" },
  "seeds": { type: "string" },
  "seed-start": { type: "string" },
  "list": { type: "boolean" },
  "world": { type: "string" },
  "features": { type: "string" },
  "without": { type: "string" },
  "lives": { type: "string" },
  "jobs": { type: "string" },
  "until-failure": { type: "boolean" },
  "mutations": { type: "boolean" },
  "mutants": { type: "string" },
  "tries": { type: "string" },
  "only": { type: "string" },
});

function positive(option: "seed" | "seeds" | "seed-start" | "jobs" | "mutants" | "tries", fallback: number): number {
  const text = values[option];
  const number = Number(text);
  if (text === undefined) return fallback;
  if (!Number.isSafeInteger(number) || number < 1) refuse(`--${option} ${text} is not a positive integer`);
  return number;
}

function namesIn<Name extends string>(option: "world" | "features" | "without" | "lives", known: readonly Name[]) {
  const names = values[option]?.split(",") as Name[] | undefined;
  const unknown = names?.find((name) => !known.includes(name));
  if (unknown !== undefined) refuse(`--${option} ${unknown} is not one of ${known.join(", ")}`);
  return names;
}

const ALL_FEATURES = Object.keys(FEATURES) as Feature[];
const features = (namesIn("features", ALL_FEATURES) ?? ALL_FEATURES)
  .filter((feature) => !namesIn("without", ALL_FEATURES)?.includes(feature));
const CHOICES = {
  members: { kind: "members", lives: namesIn("lives", LIVES) },
  deployments: { kind: "deployments", features },
  programs: { kind: "programs" },
} satisfies Record<string, WorldChoice>;
const worlds = (namesIn("world", WORLD_KINDS) ?? WORLD_KINDS)
  .map((kind) => CHOICES[kind]);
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
