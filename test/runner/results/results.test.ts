import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { readJobs } from "./files.ts";
import { statusOf } from "./list.ts";
import { type Job, type Run, type Tier, withExplanation, withPass, withRun } from "./runs.ts";

const run = (verdict: Run["verdict"], sources: string): Run => (
  { verdict, sources, commit: `${sources}-commit`, seed: 7, date: "2030-01-01" }
);
const job = (tier: Tier, ...runs: Run[]): Job => runs.reduce(withRun, { tier, name: "job", runs: [] });
const isReleasable = (...jobs: Job[]) => statusOf(jobs, "new").isReleasable;

test("a release needs a pass of each nightly and release job on its own sources", () => {
  const passed = job("nightly", run("passed", "new"));
  expect(isReleasable(passed, job("release", run("passed", "new")))).toBe(true);
  expect(statusOf([passed, job("release", run("passed", "old"))], "new")).toEqual({
    isReleasable: false,
    lines: [
      "nightly/job  passed  at new-commit on 2030-01-01",
      "release/job  MISSING (passed on other sources at old-commit on 2030-01-01)",
      "",
      "to run what is missing: .ci/release job",
      "not ready for a release: 1 of 2 needed jobs have passed on sources new; open failures: 0",
    ],
  });
});

test("a search or a report need not run, and a report may fail", () => {
  expect(isReleasable(job("search"), job("report"), job("report", run("failed", "new")))).toBe(true);
});

test.each(["nightly", "search"] as const)(
  "a failure in %s outlasts a pass and new sources, until it is explained",
  (tier) => {
    const repeated = job(tier, run("failed", "old"), run("passed", "old"), run("passed", "new"));
    expect(statusOf([repeated], "new").lines).toContain(
      `open failure: ${tier}/job 1, at old-commit on 2030-01-01, seed 7`,
    );
    expect([isReleasable(repeated), isReleasable(withExplanation(repeated, 1, "fixed")!)]).toEqual([false, true]);
  },
);

test("an explanation closes the failure with its number, and is no pass", () => {
  const explained = withExplanation(job("search", run("failed", "old"), run("failed", "new")), 2, "fixed")!;
  expect(explained.runs.map(({ explanation }) => explanation)).toEqual([undefined, "fixed"]);
  expect([isReleasable(explained), isReleasable(withExplanation(explained, 1, "fixed")!)]).toEqual([false, true]);
  expect(withExplanation(explained, 2, "again")).toBeUndefined();
  expect(isReleasable(withExplanation(job("nightly", run("failed", "new")), 1, "fixed")!)).toBe(false);
});

test("a run on new sources drops the earlier passes, and keeps the explanations", () => {
  const earlier = withExplanation(job("nightly", run("failed", "old"), run("passed", "old")), 1, "fixed")!;
  expect(withRun(earlier, run("passed", "new")).runs).toEqual([earlier.runs[0], run("passed", "new")]);
});

test("a pass replaces only the run that has just begun", () => {
  const { runs } = withPass(job("nightly", run("failed", "new"), run("failed", "new")));
  expect(runs.map(({ verdict }) => verdict)).toEqual(["failed", "passed"]);
});

test("the committed results can be read, and each job has its step", () => {
  const lacksStep = ({ tier, name }: Job) => !readFileSync(`.ci/${tier}`, "utf8").includes(`\nstep_${name}() `);
  const jobs = readJobs();
  expect([jobs.length > 0, jobs.filter((one) => one.runs.length === 0 && lacksStep(one))]).toEqual([true, []]);
});
