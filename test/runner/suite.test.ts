import { expect, test } from "bun:test";
import { join } from "node:path";

/** The exit code, and the lines that follow the seed's, without their times. */
async function run(args: string[], variables: Record<string, string> = {}) {
  const command = [process.execPath, join(import.meta.dirname, "example_suite.ts"), "--subject", "none", ...args];
  const env = { ...process.env, KEELSON_NO_SKIP: "", KEELSON_CONCLUSIVE: "", ...variables };
  const suite = Bun.spawn(command, { env, stderr: "ignore" });
  const text = (await new Response(suite.stdout).text()).replace(/^seed .*\n/m, "").replace(/(cpu +)?[\d.]+ s /g, "");
  const lines = text.split("\n").map((line) => line.replace(/ +cpu.*/, "").replace(/ +/g, " ").trim());
  return { code: await suite.exited, lines: lines.filter((line) => line !== "") };
}

test("a case that fails, exits or hangs fails once, and the next one runs", async () => {
  expect(await run(["--only", "loses,exits,hangs,passes"])).toEqual({
    code: 1,
    lines: [
      "one attempt",
      "FAIL loses a write is lost",
      "FAIL exits its process ended with 0 before it had a result",
      "FAIL hangs no result after 0.05 s",
      "ok passes",
      "failed: loses,exits,hangs",
      "1 passed, 3 failed",
    ],
  });
});

test("what a case leaves running is killed, so that the output ends", async () => {
  expect(await run(["--only", "leaks"])).toEqual({ code: 0, lines: ["ok leaks", "1 passed, 0 failed"] });
});

test("a missing requirement is a visible skip, and a failure where skips are forbidden", async () => {
  expect(await run(["--only", "lacks"])).toEqual({
    code: 0,
    lines: ["skip lacks no-such-program is not installed", "skipped: lacks", "0 passed, 0 failed, 1 skipped"],
  });
  expect((await run(["--only", "lacks"], { KEELSON_NO_SKIP: "1" })).code).toBe(1);
});

test("starvation makes a late operation inconclusive, but excuses no other failure and no release", async () => {
  const [late, lost, released] = await Promise.all([
    run(["--only", "starves"]),
    run(["--only", "starves_and_loses"]),
    run(["--only", "starves"], { KEELSON_CONCLUSIVE: "1" }),
  ]);
  expect(late.lines[0]).toMatch(/^inconclusive starves .* \d+ ms .*: a put is late$/);
  expect([late, lost, released].map(({ code, lines }) => [code, lines.at(-1)])).toEqual([
    [0, "0 passed, 0 failed, 1 inconclusive"],
    [1, "0 passed, 1 failed"],
    [1, "0 passed, 0 failed, 1 inconclusive"],
  ]);
});

test("a set-up is tried twice, and the retry is named", async () => {
  expect(await run(["--only", "installs,cannot_install"])).toEqual({
    code: 1,
    lines: [
      "retried set-up: the registry is down",
      "retried set-up: the registry is down",
      "FAIL cannot_install the registry is down",
      "ok installs",
      "failed: cannot_install",
      "1 passed, 1 failed",
    ],
  });
});

test("a case is in the nightly tier unless it is marked for another", async () => {
  const list = async (tier: string) => (await run(["--list", "--only", "pass*,slow*", "--tier", tier])).lines;
  expect(await list("ci")).toEqual(["passes an example [ci]"]);
  expect(await list("nightly")).toEqual(["slow an example [nightly]"]);
  expect(await list("release")).toEqual(["slower an example [release: takes longer]"]);
});

test("the parts of a selection have each case once", async () => {
  const list = async (...args: string[]) => (await run(["--list", ...args])).lines;
  const [whole, first, second] = await Promise.all([list(), list("--part", "1/2"), list("--part", "2/2")]);
  expect([first.length > 0, second.length > 0, [...first, ...second].sort()]).toEqual([true, true, whole.sort()]);
});

test("--help prints the head of the main file, and the options", async () => {
  const lines = [expect.stringMatching(/^A suite with one case/), expect.stringMatching(/^Options: --only --tier/)];
  expect(await run(["--help"])).toEqual({ code: 0, lines });
});

test.each([["--onyl", "passes"], ["--only", "nothing"], ["--tier", "weekly"], ["--jobs", "0"], ["--part", "3/2"]])(
  "%s %s is refused",
  async (flag, value) => {
    expect(await run([flag, value])).toEqual({ code: 2, lines: [] });
  },
);
