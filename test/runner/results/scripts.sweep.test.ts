/** Runs the real steps.sh and .ci/status in a small repository, with jobs of its own. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { TIERS } from "./runs.ts";

const COPIED = [".ci/steps.sh", ".ci/status", "test/runner/results", "test/runner/cache.ts", "test/harness/options.ts"];
const JOB = `
  source "$(dirname "$0")/steps.sh"
  CI_SEED=1
  install_packages() { :; }
  step_check() { [ "\${KEELSON_CONCLUSIVE:-}" = 1 ] && [ -z "\${ETCD_FRONT_THREADS:-}" ] && [ ! -e src/fault ]; }
  steps() { job check 1; }
  main "$@"
`;

const root = mkdtempSync(join(tmpdir(), "keelson-jobs-"));
afterAll(() => rmSync(root, { recursive: true }));

const script = (name: string, ...args: string[]) =>
  execute("bash", [join(root, ".ci", name), ...args], { environment: { ETCD_FRONT_THREADS: "2" } });
const git = (...args: string[]) =>
  executeOrThrow("git", ["-C", root, "-c", "user.name=test", "-c", "user.email=test@example.test", ...args]);

test("jobs run conclusively, and a release needs their passes and the explanation of a failure", async () => {
  for (const path of COPIED) cpSync(path, join(root, path), { recursive: true });
  for (const tier of Object.keys(TIERS)) writeFileSync(join(root, ".ci", tier), JOB);
  symlinkSync(resolve("node_modules"), join(root, "node_modules"));
  mkdirSync(join(root, "src"));
  writeFileSync(join(root, ".gitignore"), "node_modules\n.cache\n");
  await git("init");
  await git("add", "--all");
  await git("commit", "--message", "start");

  writeFileSync(join(root, "src/fault"), "");
  expect((await script("nightly")).code).toBe(1);
  rmSync(join(root, "src/fault"));
  for (const tier of ["nightly", "release"]) expect(await script(tier)).toMatchObject({ code: 0 });
  writeFileSync(join(root, "nohup.out"), "");

  const { code, stdout } = await script("status");
  expect([code, stdout]).toEqual([1, expect.stringContaining("2 of 2 needed jobs have passed")]);
  expect((await script("status", "explain", /^open failure: (\S+)/m.exec(stdout)![1], "fixed")).code).toBe(0);
  expect((await script("status")).code).toBe(0);
});
