import { expect, test } from "bun:test";
import { seeds } from "../harness/seeds.ts";
import { execute } from "../processes/execute.ts";

const SEED_COUNT = 100;
const TIMEOUT_MS = 300_000;
/** Each of these must happen at least once in four seeds on average, or the test would no longer test what it says. */
const MET = [
  "a member misses a series of membership changes",
  "a process ends directly after a write",
  "a process restarts in a partition",
  "acknowledged writes",
  "barriers",
  "checkpoints",
  "elections",
  "ends by power failure",
  "ends by stop",
  "entries applied ahead of the WAL",
  "installed snapshots",
  "leadership is transferred",
  "lost messages",
  "reads",
  "tails replaced in a WAL",
  "the membership changes",
  "writes repeated after a barrier",
  "writes repeated after a later term",
  "writes repeated after a refusal",
];

/** In a process of its own, since the group has smaller limits than other tests. */
function run(...args: string[]) {
  return execute(process.execPath, [`${import.meta.dirname}/group/main.ts`, ...args], { timeoutMs: TIMEOUT_MS });
}

test("whatever is lost, stalled or restarted, a group agrees, and comes to rest when it is left alone", async () => {
  const { stdout, stderr } = await run("--seeds", `${SEED_COUNT}`, "--seed-start", `${seeds([1])[0]}`);
  expect(stdout + stderr).toContain(`${SEED_COUNT} clean seeds`);
  const countOf = (name: string) => Number(new RegExp(`(\\d+)  ${name}$`, "m").exec(stdout)?.[1] ?? 0);
  expect(MET.filter((name) => countOf(name) < SEED_COUNT / 4)).toEqual([]);
  expect(countOf("groups at rest")).toBeGreaterThan(0.95 * SEED_COUNT);
}, TIMEOUT_MS);

test.each([
  ["SKIP_CHECK", /write \d+ is applied twice/],
  ["EARLIER_CHANGES", /member \d campaigns \d+ membership changes behind its log/],
  ["CHANGE_BEGINS_WRITE", /gets the change \d+ before it commits/],
  ["CHANGE_WAIT", /applies the change at \d+, but its WAL commits/],
  ["INSTALLED_OFFER", /offers no snapshot/],
  ["LAST_VOTER", /does not come to rest/],
])("without the rule %s, a seed fails", async (rule, failure) => {
  const { stdout } = await run("--without", rule, "--seeds", `${SEED_COUNT}`);
  expect(stdout).toMatch(failure);
}, TIMEOUT_MS);
