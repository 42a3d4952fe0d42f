/**
 * `npm run test:drill`: runs the built executable through random lives of a deployment, and judges it from outside by five
 * invariants (story.ts). It needs root, Go, and Linux with ext4 and loop devices.
 *
 *   --seed N           the seed of the first life; the next has N + 1
 *   --minutes M        begin no episode after this time (default: run one whole life)
 *   --pairs            first run those lives and episodes, of the seeds from N on, that meet the pairs never met
 *   --jobs N           run this many lives side by side (default 1)
 *   --seeds A,B        run exactly these lives
 *   --kept             run the lives of kept.ts
 *   --steps 3,4,9      run only these steps of the life
 *   --without A,B      do not draw these options of setup.ts, such as "no locks"
 *   --subject COMMAND  test another executable
 *   --hardened         test a build that aborts where one of the compiler's proofs is wrong
 *   --shrink M         minutes for removing steps from each kind of failure (default 10)
 *   --soak M           instead, run one cluster for M minutes, under steady load and a churn of users, watchers and leaders
 *   --plan             only print the plans
 *   --prepare          only build the programs that the lives need
 *
 * Time limits grow with the machine's load, by a factor of up to KEELSON_PATIENCE (default 10).
 * A seed fixes the setup, the events and their choices, but not the timing, so a failure may need several attempts.
 *
 * Each life runs in Linux namespaces of its own. The seed chooses the members and their features, a quota that is 40 to
 * 85 % full, and episodes of overlapping events: faults, old disks, restores, rollbacks and greedy clients. Some lives
 * have the settings of the packages, and leave compaction to the members. Some have the smallest memory limit, and fill
 * it. In some, every second member runs the JIT build. Tenants check every response against a ledger
 * (`test/interop/workload`), and `test/interop/judge` checks their history at the end of the life. An application of
 * the TypeScript client runs beside them. The invariants are:
 *
 *   1. Nothing acknowledged is lost, except what a restore said it would drop, since the last verification. Histories
 *      are linearizable, watches have no gaps, all members have the same HashKV, and none enters quarantine.
 *   2. No good client is refused: no alarm while the retained data fits, no tenant fails because of another, and a
 *      whole cluster fails nothing.
 *   3. The cluster heals, or says why it cannot, within a minute of the last fault. `status` never calls a broken
 *      cluster healthy.
 *   4. Commands tell the truth: a command does what it prints, changes nothing, or prints a line that finishes or
 *      undoes it.
 *   5. Resources stay within limits: memory, file size, disk and descriptors, as docs/sizing.md states them.
 *
 * After each episode the drill verifies the data. From then until the next fault the cluster counts as whole, and any
 * failed request or command is a violation. A timeout or an election is excused only if the kernel shows that a member
 * has just waited half a second for a core; the life is then inconclusive (test/README.md).
 *
 * In half of the lives, an event waits for the machines, network or data that another event uses, so the cluster must
 * always recover. The other half has "no locks": a disk may be reverted during a partition, or a rollback meet a
 * restore. After their founding, those lives are judged only by invariant 1 and by crashes. One ends early if the
 * cluster does not recover; its last episode is then not verified, and meets no pair. Even there, a quorum keeps its
 * data, and the operator runs one restore or resize at a time.
 *
 *   npm run test:drill -- --seed 100 --minutes 30     # the lives of seeds 100, 101, ...
 *   npm run test:drill -- --pairs --jobs 2            # the lives that meet the missing pairs, two side by side
 *   npm run test:drill -- --seed 104 --steps 3,4,9    # only these events of one life; --plan lists them
 *   npm run test:drill -- --without "no locks"        # lives that do not draw this option of test/drill/setup.ts
 *   npm run test:drill -- --kept                      # the lives kept in test/drill/kept.ts
 *   npm run test:drill -- --soak 90                   # steady load: memory, descriptors, files and p99 must stay flat
 *
 * A failure prints its story as commands, after up to `--shrink` minutes of removing events. When you have fixed the
 * fault, keep its life in `kept.ts`. Each run ends with the pairs of (event, event) and (event, feature) that no run in
 * this checkout has met. Two events meet only if they overlap in time. A life takes about half a core.
 *
 * To add an event, export it from `test/drill/events`. It does what a machine, a client or an operator may do, and
 * leaves the judgment to the invariants: write none for a single bug. Stop a member with `whileDown`, so that faults
 * can overlap, and call `errors.allow()` before a new kind of fault.
 *
 * Files in reading order: setup, plan, isolation, isolated, life, founding, site/, workload, typescript/, events/, invariants/, story,
 * shrink, pairs, coverage, kept, soak.
 */
import { basename, join, resolve } from "node:path";
import { readOptions, refuse } from "../harness/options.ts";
import { programPath } from "../interop/tools.ts";
import { builtExecutable, CACHE_ROOT, hardenedExecutable, jitExecutable, onPath, ROOT_USER } from "../runner/mod.ts";
import { isInconclusiveForbidden } from "../runner/starvation.ts";
import { Coverage } from "./coverage.ts";
import { Isolation, type Outcome } from "./isolation.ts";
import { KEPT, planOfKept } from "./kept.ts";
import { MetPairs } from "./pairs.ts";
import { type Plan, planOf, stepNumbersOf, withSteps } from "./plan.ts";
import { describeSetup, isOption } from "./setup.ts";
import { shrink } from "./shrink.ts";
import { commandOf } from "./site/programs.ts";
import { hastenedClockLibrary } from "./soak.ts";
import { INVARIANTS } from "./story.ts";

/** The lines of a story that show a starved member, and the failures that it excuses. */
const EXCUSE = / ms (late|for a core)|excused, since/;

const flags = readOptions({
  seed: { type: "string", default: String(Math.floor(Date.now() / 1000)) },
  minutes: { type: "string" },
  pairs: { type: "boolean" },
  jobs: { type: "string", default: "1" },
  seeds: { type: "string" },
  kept: { type: "boolean" },
  steps: { type: "string" },
  without: { type: "string" },
  subject: { type: "string" },
  hardened: { type: "boolean" },
  shrink: { type: "string", default: "10" },
  soak: { type: "string" },
  plan: { type: "boolean" },
  prepare: { type: "boolean" },
});

const beganMs = Date.now();
const jobCount = numberOf("jobs", flags.jobs);
const firstSeed = numberOf("seed", flags.seed);
const shrinkMinutes = numberOf("shrink", flags.shrink);
const minutes = flags.minutes === undefined ? Infinity : numberOf("minutes", flags.minutes);
const listedSeeds = flags.seeds?.split(",").map((seed) => numberOf("seeds", seed));
const steps = flags.steps?.split(",").filter((step) => step !== "").map((step) => numberOf("steps", step));
const without = (flags.without?.split(",") ?? [])
  .map((name) => isOption(name) ? name : refuse(`--without takes options of setup.ts, not "${name}"`));
if (!Number.isInteger(jobCount) || jobCount === 0) refuse(`--jobs takes a whole number from 1, not "${flags.jobs}"`);
if (flags.hardened && flags.subject !== undefined) {
  refuse("--hardened chooses the executable, so it excludes --subject");
}
if (flags.pairs && (flags.kept ?? flags.seeds ?? flags.steps ?? flags.without ?? flags.soak) !== undefined) {
  refuse("--pairs chooses the lives, so it excludes --kept, --seeds, --steps, --without and --soak");
}

/** Another executable has a file of its own. */
const pairsName = flags.subject === undefined ? "pairs" : `pairs-${basename(flags.subject)}`;
const pairs = new MetPairs(join(CACHE_ROOT, "drill", `${pairsName}.txt`));
const coverage = flags.pairs ? new Coverage(firstSeed) : undefined;
/** The pairs that the running lives should meet, by seed. */
const expected = new Map<number, ReadonlySet<string>>();
const usedSeeds = new Set<number>();
const kinds = new Set<string>();
const inconclusiveSeeds: number[] = [];
const listed = listedPlans();

if (flags.plan) {
  printPlans();
  process.exit(0);
}
provide();
if (flags.prepare) process.exit(0);
const subject = (flags.subject ?? (flags.hardened ? hardenedExecutable() : builtExecutable())).split(/\s+/)
  .map((word) => word.startsWith("./") ? resolve(word) : word);
const isolation = new Isolation();
process.exit(flags.soak === undefined ? await drill() : await runSoak(numberOf("soak", flags.soak)));

function numberOf(flag: string, text: string): number {
  return /^\d+(\.\d+)?$/.test(text) ? Number(text) : refuse(`--${flag} takes numbers, not "${text}"`);
}

function minutesSince(ms: number): number {
  return (Date.now() - ms) / 60_000;
}

function planWithSteps(seed: number): Plan {
  return steps === undefined ? planOf(seed, without) : withSteps(planOf(seed, without), steps);
}

/** Undefined if seeds follow each other until the time is over. */
function listedPlans(): Plan[] | undefined {
  if (flags.kept) return KEPT.map(planOfKept);
  if (listedSeeds !== undefined) return listedSeeds.map(planWithSteps);
  if (minutes !== Infinity && !flags.plan) return undefined;
  return flags.pairs ? [] : [planWithSteps(firstSeed)];
}

function nextPlan(): Plan | undefined {
  if (minutesSince(beganMs) >= minutes) return undefined;
  const choice = coverage?.choose([...expected.values()].reduce((a, b) => a.difference(b), pairs.missing()));
  if (choice !== undefined) {
    expected.set(choice.plan.seed, choice.pairs);
    usedSeeds.add(choice.plan.seed);
    return choice.plan;
  }
  if (listed !== undefined) return listed.shift();
  let seed = firstSeed;
  while (usedSeeds.has(seed)) seed++;
  usedSeeds.add(seed);
  return planWithSteps(seed);
}

function printPlans(): void {
  for (let plan; (plan = nextPlan()) !== undefined;) {
    console.log(`seed ${plan.seed}: ${describeSetup(plan.setup)}`);
    for (const steps of plan.episodes) {
      console.log(`  ${steps.map(({ number, event }) => `${number} ${event.name}`).join(", ")}`);
    }
  }
}

/** Builds block this process, so they come before the lives. */
function provide(): void {
  for (const requirement of [ROOT_USER, ...["unshare", "ip", "mkfs.ext4", "losetup"].map(onPath)]) {
    requirement.provide();
  }
  for (const program of ["workload", "traffic", "judge", "server"] as const) programPath(program);
  if (flags.soak !== undefined) return void hastenedClockLibrary();
  if (flags.pairs || (listed?.some(({ setup }) => setup.features.has("last release")) ?? true)) {
    commandOf("keelson-last-release", []);
  }
  if (flags.pairs || (listed?.some(({ setup }) => setup.features.has("JIT members")) ?? true)) jitExecutable();
}

async function drill(): Promise<number> {
  let lifeCount = 0;
  let brokenCount = 0;
  await Promise.all(Array.from({ length: jobCount }, async () => {
    for (let plan; !isolation.isInterrupted && (plan = nextPlan()) !== undefined; lifeCount++) {
      if (!await runAndReport(plan)) brokenCount++;
    }
  }));
  // The report is long, and would hide why a life has no verdict.
  if (brokenCount === 0) console.log(pairs.report());
  console.log(`${lifeCount} lives in ${minutesSince(beganMs).toFixed(1)} minutes, ${brokenCount} without a verdict`);
  const verdict = kinds.size === 0 ? "no violations" : `${kinds.size} kinds of violation: ${[...kinds].join("; ")}`;
  console.log(inconclusiveSeeds.length === 0 ? verdict : `${verdict}, ${inconclusiveSeeds.length} inconclusive`);
  if (inconclusiveSeeds.length > 0 && isInconclusiveForbidden()) return 1;
  return kinds.size === 0 && brokenCount === 0 ? 0 : 1;
}

/** Returns whether the life has reached a verdict. */
async function runAndReport(plan: Plan): Promise<boolean> {
  const { seed, setup } = plan;
  const sinceMs = Date.now();
  const steps = stepNumbersOf(plan);
  const endsAtMs = minutes === Infinity ? undefined : beganMs + minutes * 60_000;
  const outcome = await isolation.run({ subject, seed, without: plan.without, task: { steps, endsAtMs } });
  expected.delete(seed);
  if (outcome === undefined) {
    console.log(`NO VERDICT for ${flagsFor(plan, steps)}`);
    return false;
  }
  const { violations, cpuSeconds, eventCount, operationCount, directory, ending, wholeSeconds, excusedCount } = outcome;
  pairs.add(outcome.pairs);
  const verdict = violations.length > 0 ? "FAIL" : excusedCount > 0 ? "inconclusive" : "ok  ";
  if (verdict === "inconclusive") inconclusiveSeeds.push(seed);
  console.log(
    `${verdict} seed ${seed} (${Math.round(minutesSince(sinceMs) * 60)} s, ` +
      `${Math.round(cpuSeconds)} s of CPU, ${eventCount} of ${steps.length} events, ` +
      `${operationCount} register operations, whole for ${Math.round(wholeSeconds)} s): ${describeSetup(setup)}`,
  );
  if (excusedCount > 0) console.log(outcome.lines.filter((line) => EXCUSE.test(line)).join("\n"));
  for (const line of outcome.lines.filter((line) => line.includes("expected failure: "))) console.log(line);
  // The tiers print only lines that begin with a result.
  if (ending !== undefined && violations.length === 0) {
    console.log(`skip seed ${seed}: it has ended early, and its last episode is not verified: ${ending}`);
  }
  for (const { invariant, kind, text, step, atMs } of violations) {
    console.log(
      `     minute ${((atMs - beganMs) / 60_000).toFixed(1)}, by step ${step}, invariant ${invariant}: ${kind}`,
    );
    console.log(`       ${text.trim().replaceAll("\n", "\n       ").slice(0, 1000)}`);
  }
  if (violations.length > 0) console.log(`     logs: ${directory}`);
  const news = violations.filter(({ kind }) => !kinds.has(kind));
  for (const { kind } of news) kinds.add(kind);
  if (news.length > 0) await tell(plan, outcome, news[0]!);
  return true;
}

async function runSoak(soakMinutes: number): Promise<number> {
  const outcome = await isolation.run({ subject, seed: firstSeed, task: { soakMinutes } });
  if (outcome === undefined) console.log("NO VERDICT for the soak");
  else if (outcome.violations.length === 0) console.log(`ok   soak of ${soakMinutes} minutes`);
  else console.log(`${outcome.lines.join("\n")}\nFAIL soak; logs: ${outcome.directory}`);
  return outcome?.violations.length === 0 ? 0 : 1;
}

/** Prints the story of the shortest life that has this kind of violation. */
async function tell(plan: Plan, failed: Outcome, { kind, step, invariant }: Outcome["violations"][0]): Promise<void> {
  const sinceMs = Date.now();
  let shortest = failed;
  const kept = await shrink(stepNumbersOf(plan).filter((number) => number <= step), async (steps) => {
    const outcome = await isolation.run({ subject, seed: plan.seed, without: plan.without, task: { steps } });
    if (outcome?.violations.some((violation) => violation.kind === kind)) shortest = outcome;
    return shortest === outcome;
  }, () => isolation.isInterrupted || minutesSince(sinceMs) >= shrinkMinutes);
  console.log(`--- ${INVARIANTS[invariant]}: ${kind}. The story, with seconds since its start:`);
  console.log(shortest.lines.join("\n"));
  console.log(`--- logs: ${shortest.directory}`);
  console.log(`--- to repeat it: npm run test:drill -- ${flagsFor(plan, kept)}`);
}

function flagsFor({ seed, without }: Plan, steps: readonly number[]): string {
  return `--seed ${seed} --steps=${steps.join(",")}${without.length === 0 ? "" : ` --without="${without.join(",")}"`}`;
}
