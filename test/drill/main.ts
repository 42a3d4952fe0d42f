/**
 * `npm run test:drill`: runs the built executable through random lives of a deployment, and judges it from outside by five
 * invariants (story.ts). It needs root, Go, and Linux with ext4 and loop devices.
 *
 *   --seed N           the seed of the first life; the next has N + 1
 *   --minutes M        begin no episode after this time (default: run one whole life)
 *   --seeds A,B        run exactly these lives
 *   --tier ci|nightly  run the lives of kept.ts
 *   --steps 3,4,9      run only these steps of the life
 *   --subject COMMAND  test another executable
 *   --shrink M         minutes for removing steps from each kind of failure (default 10)
 *   --soak M           instead, run one cluster under steady load for M minutes
 *   --plan             only print the plans
 *   --prepare          only build the programs that the lives need
 *
 * Time limits grow with the machine's load, by a factor of up to KEELSON_PATIENCE (default 10).
 * A seed fixes the setup, the events and their choices, but not the timing, so a failure may need several attempts.
 *
 * Files in reading order: setup, plan, life, founding, site/, workload, events/, invariants/, story, shrink, pairs, kept, soak.
 */
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { programPath } from "../interop/tools.ts";
import { Context } from "../robustness/context.ts";
import { builtExecutable, CACHE_ROOT, onPath, ROOT_USER } from "../runner/mod.ts";
import { DRILL_ID, isolate } from "./isolation.ts";
import { KEPT, planOfKept } from "./kept.ts";
import { type Life, live } from "./life.ts";
import { MetPairs, pairsOf } from "./pairs.ts";
import { type Plan, planOf, stepNumbersOf, withSteps } from "./plan.ts";
import { describeSetup, type Setup } from "./setup.ts";
import { shrink } from "./shrink.ts";
import { commandOf } from "./site/programs.ts";
import { hastenedClockLibrary, soak, SOAK_SETUP } from "./soak.ts";
import { INVARIANTS } from "./story.ts";

const { values: flags } = parseArgs({
  options: {
    seed: { type: "string", default: String(Math.floor(Date.now() / 1000)) },
    minutes: { type: "string" },
    seeds: { type: "string" },
    tier: { type: "string" },
    steps: { type: "string" },
    subject: { type: "string" },
    shrink: { type: "string", default: "10" },
    soak: { type: "string" },
    plan: { type: "boolean" },
    prepare: { type: "boolean" },
  },
});

const beganMs = performance.now();
const firstSeed = numberOf("seed", flags.seed), shrinkMinutes = numberOf("shrink", flags.shrink);
const minutes = flags.minutes === undefined ? Infinity : numberOf("minutes", flags.minutes);
const listedSeeds = flags.seeds?.split(",").map((seed) => numberOf("seeds", seed));
const steps = flags.steps?.split(",").filter((step) => step !== "").map((step) => numberOf("steps", step));
if (![undefined, "ci", "nightly"].includes(flags.tier)) refuse(`--tier is ci or nightly, not "${flags.tier}"`);

if (flags.plan) printPlans();
else if (DRILL_ID === undefined) process.exit(await begin());
else process.exit(flags.soak === undefined ? await drill() : await runSoak(numberOf("soak", flags.soak)));

function numberOf(flag: string, text: string): number {
  return /^\d+(\.\d+)?$/.test(text) ? Number(text) : refuse(`--${flag} takes numbers, not "${text}"`);
}

function refuse(text: string): never {
  console.error(text);
  process.exit(2);
}

function minutesSince(ms: number): number {
  return (performance.now() - ms) / 60_000;
}

function* plans(): Generator<Plan> {
  if (flags.tier !== undefined) return yield* KEPT.filter(({ tier }) => tier === flags.tier).map(planOfKept);
  const seeds = listedSeeds ?? (minutes === Infinity || flags.plan ? [firstSeed] : undefined);
  for (let i = 0; i < (seeds?.length ?? Infinity) && minutesSince(beganMs) < minutes; i++) {
    const plan = planOf(seeds?.[i] ?? firstSeed + i);
    yield steps === undefined ? plan : withSteps(plan, steps);
  }
}

function printPlans(): void {
  for (const { seed, setup, episodes } of plans()) {
    console.log(`seed ${seed}: ${describeSetup(setup)}`);
    for (const steps of episodes) {
      console.log(`  ${steps.map(({ number, event }) => `${number} ${event.name}`).join(", ")}`);
    }
  }
}

function subject(): string[] {
  return (flags.subject ?? builtExecutable()).split(/\s+/).map((word) => word.startsWith("./") ? resolve(word) : word);
}

/** Provides what the lives need, and runs them in a process of their own. */
async function begin(): Promise<number> {
  for (const requirement of [ROOT_USER, ...["unshare", "ip", "mkfs.ext4", "losetup"].map(onPath)]) {
    requirement.provide();
  }
  for (const program of ["workload", "history", "server"] as const) programPath(program);
  if (flags.soak !== undefined) hastenedClockLibrary();
  if (flags.prepare) return 0;
  return await isolate([...process.argv.slice(1), "--subject", subject().join(" "), "--seed", String(firstSeed)]);
}

/** The files of a life stay if it has failed. */
async function run(name: string, seed: number, setup: Setup, action: (life: Life) => Promise<void>): Promise<Life> {
  if (setup.features.has("last release")) commandOf("keelson-last-release", []);
  const settings = { subject: subject(), guest: undefined, seed, port: DRILL_ID!, isLong: false, rounds: undefined };
  const context = new Context(name, settings);
  const life = await live(context, setup, action);
  if (life.story.violations.length === 0) context.removeFiles();
  return life;
}

async function drill(): Promise<number> {
  const pairs = new MetPairs(join(CACHE_ROOT, "drill", "pairs.txt")), kinds = new Set<string>();
  for (const plan of plans()) {
    const { seed, setup } = plan, sinceMs = performance.now();
    const life = await run(
      `drill-${seed}`,
      seed,
      setup,
      (life) => life.run(plan, () => minutesSince(beganMs) > minutes),
    );
    const { happened, story, registers } = life;
    pairs.add(happened.flatMap((events) => pairsOf(events, setup.features)));
    console.log(
      `${story.violations.length === 0 ? "ok  " : "FAIL"} seed ${seed} (${Math.round(minutesSince(sinceMs) * 60)} s, ` +
        `${happened.flat().length} events, ${registers.operationCount} register operations): ${describeSetup(setup)}`,
    );
    for (const { invariant, kind, text, step } of story.violations) {
      console.log(`     minute ${minutesSince(beganMs).toFixed(1)}, by step ${step}, invariant ${invariant}: ${kind}`);
      console.log(`       ${text.trim().replaceAll("\n", "\n       ").slice(0, 1000)}`);
    }
    const news = story.violations.filter(({ kind }) => !kinds.has(kind));
    for (const { kind } of news) kinds.add(kind);
    if (news.length > 0) await tell(plan, life, news[0]!.kind);
  }
  console.log(pairs.report());
  console.log(kinds.size === 0 ? "no violations" : `${kinds.size} kinds of violation: ${[...kinds].join("; ")}`);
  return kinds.size === 0 ? 0 : 1;
}

async function runSoak(minutes: number): Promise<number> {
  const { story, site } = await run("soak", firstSeed, SOAK_SETUP, (life) => soak(life, minutes));
  if (story.violations.length === 0) console.log(`ok   soak of ${minutes} minutes`);
  else console.log(`${story.lines.join("\n")}\nFAIL soak; logs: ${site.context.directory}`);
  return story.violations.length === 0 ? 0 : 1;
}

/** Prints the story of the shortest life that has this kind of violation. */
async function tell(plan: Plan, failed: Life, kind: string): Promise<void> {
  const sinceMs = performance.now(), violationOf = ({ story }: Life) => story.violations.find((v) => v.kind === kind);
  const { step, invariant } = violationOf(failed)!;
  let shortest = failed, attemptCount = 0;
  const kept = await shrink(stepNumbersOf(plan).filter((number) => number <= step), async (numbers) => {
    const name = `drill-${plan.seed}-shrunk-${++attemptCount}`;
    const life = await run(name, plan.seed, plan.setup, (life) => life.run(withSteps(plan, numbers), () => false));
    if (violationOf(life) !== undefined) shortest = life;
    return shortest === life;
  }, () => minutesSince(sinceMs) >= shrinkMinutes);
  console.log(`--- ${INVARIANTS[invariant]}: ${kind}. The story, with seconds since its start:`);
  console.log(shortest.story.lines.join("\n"));
  console.log(`--- logs: ${shortest.site.context.directory}`);
  console.log(`--- to repeat it: npm run test:drill -- --seed ${plan.seed} --steps=${kept.join(",")}`);
}
