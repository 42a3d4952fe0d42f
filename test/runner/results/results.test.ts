import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { readJobs } from "./files.ts";
import { statusOf } from "./list.ts";
import { type Job, outdatedRunsOf, type Run, type Tier } from "./runs.ts";

const run = (verdict: Run["verdict"], sources: string, explanation?: string): Run => (
  { id: "tier/job/start", verdict, sources, commit: `${sources}-commit`, seed: 7, explanation }
);
const job = (tier: Tier, ...runs: Run[]): Job => ({ tier, name: "job", runs });
const isReleasable = (...jobs: Job[]) => statusOf(jobs, "new").isReleasable;

test("a release needs a pass of each nightly and release job on its own sources", () => {
  const passed = job("nightly", run("passed", "new"));
  expect(isReleasable(passed, job("release", run("passed", "new")))).toBe(true);
  expect(statusOf([passed, job("release", run("passed", "old"))], "new")).toEqual({
    isReleasable: false,
    lines: [
      "nightly/job  passed  at new-commit, start",
      "release/job  MISSING (passed on other sources at old-commit, start)",
      "",
      "to run what is missing: .ci/release job",
      "not ready for a release: 1 of 2 needed jobs have passed on sources new; open failures: 0",
    ],
  });
});

test("a pass in a checkout with changes does not count", () => {
  expect(isReleasable(job("nightly", { ...run("passed", "new"), commit: "1a2b3c4+" }))).toBe(false);
});

test("a search or a report need not run, and a report may fail", () => {
  expect(isReleasable(job("search"), job("report"), job("report", run("failed", "new")))).toBe(true);
});

test.each(["nightly", "search"] as const)("a failure in %s stays open until it is explained", (tier) => {
  const withFailure = (explanation?: string) => job(tier, run("failed", "old", explanation), run("passed", "new"));
  expect(statusOf([withFailure()], "new").lines).toContain("open failure: tier/job/start at old-commit, seed 7");
  expect([isReleasable(withFailure()), isReleasable(withFailure("fixed"))]).toEqual([false, true]);
});

test("an explanation is no pass, and neither is an earlier run", () => {
  expect(isReleasable(job("nightly", run("passed", "new"), run("failed", "new", "not fixed")))).toBe(false);
});

test("new sources outdate the earlier passes, but no failure of a check", () => {
  const runs = [run("failed", "old", "fixed"), run("passed", "old"), run("passed", "new")];
  expect(outdatedRunsOf(job("nightly", ...runs), "new")).toEqual([runs[1]]);
  expect(outdatedRunsOf(job("report", ...runs), "new")).toEqual([runs[0], runs[1]]);
});

test("the committed results can be read, and each job has its step", () => {
  const lacksStep = ({ tier, name }: Job) => !readFileSync(`.ci/${tier}`, "utf8").includes(`\nstep_${name}() `);
  const jobs = readJobs();
  expect([jobs.length > 0, jobs.filter((one) => one.runs.length === 0 && lacksStep(one))]).toEqual([true, []]);
});
