/** The record of .ci/nightly, in a repository with two steps. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PROJECT_DIRECTORY } from "./mod.ts";

const NIGHTLY = `source "$(dirname "$0")/steps.sh"; source .ci/record.sh
export MAIN=\${MAIN:-$$}
step_only() { eval "$STEP"; }
step_other() { :; }
steps() { step other 1; step only 1; }
main "$@"`;

let directory: string;

function run(script: string, step = "true") {
  const env = { PATH: process.env["PATH"], STEP: step };
  const { status, stdout } = spawnSync("bash", ["-c", script], { cwd: directory, env, encoding: "utf8" });
  return { status, stdout };
}

function commitOf(file: string): string {
  return `echo x >>${file} && git add . && git -c user.name=test -c user.email=test@example.com commit -qm change`;
}

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "keelson-record-"));
  cpSync(join(PROJECT_DIRECTORY, ".ci"), join(directory, ".ci"), { recursive: true });
  writeFileSync(join(directory, ".ci/nightly"), NIGHTLY);
  writeFileSync(join(directory, ".gitignore"), ".cache\n");
  expect(run(`git init -q && mkdir test && ${commitOf("package.json")} && bash .ci/nightly`).status).toBe(0);
});

afterEach(() => rmSync(directory, { recursive: true }));

test("a step that has passed is not repeated", () => {
  expect(run("bash .ci/nightly", "false").status).toBe(0);
});

test.each([["failed", "false"], ["unfinished", "kill $MAIN; sleep 3"]])(
  "a repetition that is %s makes the step outstanding, and stays listed",
  (word, step) => {
    run("bash .ci/nightly only", step);
    expect(run("bash .ci/nightly --status").status).toBe(1);
    const stdout = expect.stringMatching(new RegExp(`only: passed .*; then ${word} .*; then passed `));
    expect(run("bash .ci/nightly")).toEqual({ status: 0, stdout });
  },
);

test.each(["package.json", "README.md", "test/a.ts"])("a commit to %s makes the step outstanding", (file) => {
  expect(run(`${commitOf(file)} && bash .ci/nightly --status`).status).toBe(1);
  expect(run("bash .ci/nightly").status).toBe(0);
});

test("after the repair of a test, the failed step comes first, with its seed and all of its cases", () => {
  run("CI_SEED=7 bash .ci/nightly only", 'echo a >"$CI_PASSED_CASES"; false');
  const { status, stdout } = run(`${commitOf("test/a.ts")} && bash .ci/nightly`, 'test ! -e "$CI_PASSED_CASES"');
  expect(stdout).toMatch(/^seed \d+\n--- only\nok .*then passed at \w+ with seed 7\n.*outstanding at \w+: other\n/s);
  expect(status).toBe(1);
  expect(run("bash .ci/nightly", "false").status).toBe(0);
});

test("a step is outstanding until it passes with the seed that has failed, whatever is committed", () => {
  const step = '[ "$CI_SEED" != 7 ]';
  run("CI_SEED=7 bash .ci/nightly only", step);
  for (
    const script of ["bash .ci/nightly only", `${commitOf("a.ts")} && bash .ci/nightly`, "CI_SEED=8 bash .ci/nightly"]
  ) {
    expect(run(script, step).status).toBe(1);
  }
  expect(run("bash .ci/nightly").status).toBe(0);
});

test("nothing is recorded with an uncommitted test, and a run of all steps is refused", () => {
  run("bash .ci/nightly only", "false");
  expect(run("touch test/a.ts; bash .ci/nightly only; bash .ci/nightly").status).toBe(2);
  expect(run("rm test/a.ts; bash .ci/nightly --status").status).toBe(1);
});

test("a run fails if the product changes meanwhile", () => {
  expect(run(`${commitOf("a.ts")} && bash .ci/nightly`, commitOf("a.ts")).status).toBe(1);
});

test("a second run is refused while a step runs", () => {
  expect(run("bash .ci/nightly only", "bash .ci/nightly other; [ $? = 2 ]").status).toBe(0);
});
