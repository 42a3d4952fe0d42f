/** Selects the cases of a suite, provides what they need, runs them, and prints a line for each and the totals. */
import { constants } from "node:os";
import { CASE_FILES, type CaseDescription, tierOf } from "./case.ts";
import {
  type Assignment,
  killRunningCases,
  type Outcome,
  outcomeOfError,
  ownAssignment,
  runAndReport,
  runInProcess,
} from "./case_process.ts";
import { builtExecutable } from "./executable.ts";
import { isSkipForbidden, type Requirement, SetupFailure } from "./requirement.ts";
import { isInconclusiveForbidden } from "./starvation.ts";

const CASE_TIMEOUT_MS = 900_000;
/** A case takes at most 90 ports, and some count on the next ones. */
const PORTS_PER_JOB = 100;
const EXIT_USAGE = 2;

/** The options of every suite, for `readOptions`. test/README.md describes them. */
export const COMMON_OPTIONS = {
  only: { type: "string" },
  tier: { type: "string" },
  part: { type: "string" },
  list: { type: "boolean" },
  prepare: { type: "boolean" },
  subject: { type: "string" },
  seed: { type: "string" },
  port: { type: "string" },
  jobs: { type: "string" },
  long: { type: "boolean" },
} as const;

type CommonFlags = {
  readonly [Name in keyof typeof COMMON_OPTIONS]?: typeof COMMON_OPTIONS[Name]["type"] extends "string" ? string
    : boolean;
};

export interface Suite<Case extends CaseDescription> {
  readonly cases: readonly Case[];
  readonly flags: CommonFlags;
  /** Default of --port. */
  readonly port: number;
  /** What all of its cases need. */
  readonly needs?: readonly Requirement[];
  /** Called in the process of the case. Throws if the case fails; the result is printed after its name. */
  run(test: Case, assignment: Assignment): Promise<string | void>;
  /** Called in the runner's process after the last case. */
  finish?(subject: string): void;
}

class UsageError extends Error {}

/** Resolves to the exit code. */
export async function runSuite<Case extends CaseDescription>(suite: Suite<Case>): Promise<number> {
  const assignment = ownAssignment;
  if (assignment !== undefined) {
    return await runAndReport(() => suite.run(suite.cases.find(({ name }) => name === assignment.name)!, assignment));
  }
  try {
    const chosen = select(suite.cases, suite.flags);
    if (!suite.flags.list) return await runChosen(suite, chosen);
    for (const test of chosen) {
      const reason = test.release === undefined ? "" : `: ${test.release}`;
      console.log(`${test.name.padEnd(22)} ${test.about} [${tierOf(test)}${reason}]`);
    }
    return 0;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(error.message);
    return EXIT_USAGE;
  }
}

function select<Case extends CaseDescription>(cases: readonly Case[], { only, tier, part }: CommonFlags): Case[] {
  if (![undefined, "ci", "nightly", "release"].includes(tier)) {
    throw new UsageError("--tier must be ci, nightly or release");
  }
  const named = only?.split(",").flatMap((name) => {
    const pattern = new Bun.Glob(name);
    const found = cases.filter((test) => pattern.match(test.name) || test.aliases?.includes(name));
    if (found.length === 0) throw new UsageError(`no case is called "${name}"; --list shows all cases`);
    return found;
  });
  const chosen = [...new Set(named ?? cases)].filter((test) => tier === undefined || tier === tierOf(test));
  const inPart = part === undefined ? chosen : partOf(chosen, part);
  if (inPart.length === 0) throw new UsageError("no case is selected");
  return inPart;
}

/** A case's name decides its part, so that a new case moves no other out of a part that has yet to run. */
function partOf<Case extends CaseDescription>(cases: readonly Case[], text: string): Case[] {
  const [, number, count] = /^([1-9]\d*)\/([1-9]\d*)$/.exec(text)?.map(Number) ?? [];
  if (!(number <= count)) throw new UsageError(`--part must be like 2/4, not "${text}"`);
  return cases.filter(({ name }) => Bun.hash.crc32(name) % count === number - 1);
}

function positiveInteger(flag: string, text: string | undefined, fallback: number): number {
  if (text === undefined) return fallback;
  if (!/^[1-9]\d*$/.test(text)) throw new UsageError(`--${flag} must be a positive integer, not "${text}"`);
  return Number(text);
}

async function runChosen<Case extends CaseDescription>(suite: Suite<Case>, chosen: Case[]): Promise<number> {
  const { flags } = suite;
  const seed = positiveInteger("seed", flags.seed, Math.floor(Math.random() * 1_000_000_000) + 1);
  const firstPort = positiveInteger("port", flags.port, suite.port);
  const jobs = positiveInteger("jobs", flags.jobs, 1);
  const report = new Report();

  // All set-up comes first, so that no compiler runs beside a case.
  const provided = new Map<Requirement, Outcome | undefined>();
  const ready = chosen.filter((test) => {
    for (const requirement of [...suite.needs ?? [], ...test.needs ?? []]) {
      if (!provided.has(requirement)) provided.set(requirement, provide(requirement));
      const obstacle = provided.get(requirement);
      if (obstacle === undefined) continue;
      report.add(test.name, obstacle, 0);
      return false;
    }
    return true;
  });
  if (flags.prepare) return report.hasFailures ? 1 : 0;

  const subject = flags.subject ?? builtExecutable();
  console.log(`seed ${seed}, subject ${subject}`);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => {
      killRunningCases();
      process.exit(128 + constants.signals[signal]);
    });
  }
  const work = async (queue: Case[], job: number) => {
    for (let test = queue.shift(); test !== undefined; test = queue.shift()) {
      const startMs = performance.now();
      const port = firstPort + job * PORTS_PER_JOB;
      const assignment = { name: test.name, file: CASE_FILES.get(test), subject, seed, port };
      const outcome = await runInProcess(assignment, flags.long ? undefined : test.timeoutMs ?? CASE_TIMEOUT_MS);
      report.add(test.name, outcome, performance.now() - startMs);
    }
  };
  const together = ready.filter(({ isTimed }) => !isTimed);
  await Promise.all(Array.from({ length: jobs }, (_, job) => work(together, job)));
  await work(ready.filter(({ isTimed }) => isTimed), 0);
  suite.finish?.(subject);
  report.printTotals();
  return report.hasFailures ? 1 : 0;
}

/** Returns why the cases that need it cannot run, if they cannot. A registry may fail once; the CI scripts list that. */
function provide(requirement: Requirement, isLastAttempt = false): Outcome | undefined {
  try {
    requirement.provide();
    return undefined;
  } catch (error) {
    if (isLastAttempt || !(error instanceof SetupFailure)) return outcomeOfError(error);
    console.log(`retried set-up: ${error.message}`);
    return provide(requirement, true);
  }
}

class Report {
  readonly #names: Record<Outcome["verdict"], string[]> = { ok: [], FAIL: [], skip: [], inconclusive: [] };

  get hasFailures(): boolean {
    return this.#names.FAIL.length > 0 || this.#names.inconclusive.length > 0 && isInconclusiveForbidden();
  }

  add(name: string, outcome: Outcome, elapsedMs: number): void {
    const verdict = outcome.verdict === "skip" && isSkipForbidden() ? "FAIL" : outcome.verdict;
    this.#names[verdict].push(name);
    const cpu = outcome.cpuSeconds === undefined ? "" : `cpu ${outcome.cpuSeconds.toFixed(1).padStart(5)} s`;
    const times = `${(elapsedMs / 1000).toFixed(1).padStart(6)} s  ${cpu.padEnd(11)}`;
    console.log(
      `${verdict.padEnd(4)} ${name.padEnd(22)} ${times}  ${outcome.detail.replaceAll("\n", "\n      ")}`.trimEnd(),
    );
  }

  printTotals(): void {
    const { ok, FAIL: failed, skip: skipped, inconclusive } = this.#names;
    if (failed.length > 0) console.log(`failed: ${failed.join(",")}`);
    if (skipped.length > 0) console.log(`skipped: ${skipped.join(",")}`);
    if (inconclusive.length > 0) console.log(`no verdict: ${inconclusive.join(",")}`);
    const undecided = inconclusive.length > 0 ? `, ${inconclusive.length} inconclusive` : "";
    const skips = skipped.length > 0 ? `, ${skipped.length} skipped` : "";
    console.log(`${ok.length} passed, ${failed.length} failed${undecided}${skips}`);
  }
}
