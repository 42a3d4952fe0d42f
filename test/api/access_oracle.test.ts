/**
 * Compares a member's permission checks with an oracle that shares no code with it. KEELSON_ACCESS_CASES sets the
 * number of cases, and KEELSON_SEED the first seed. `bun test/api/access_oracle/main.ts` shows that a missing check is
 * found.
 */
import { expect, test } from "bun:test";
import { TestMember } from "../harness/member.ts";
import { seeds } from "../harness/seeds.ts";
import { isKnown } from "./access_oracle/rights.ts";
import { tryCases } from "./access_oracle/trial.ts";

const SEEDS = seeds([1]);
const CASE_COUNT = Math.ceil(Number(process.env.KEELSON_ACCESS_CASES ?? 1500) / SEEDS.length);

const TRIALS = SEEDS.flatMap((seed) => [{ seed, who: "users" }, { seed, who: "guests", guestRole: "reader" }]);

test.each(TRIALS)("$who get what the oracle allows, and nothing else (seed $seed)", async ({ seed, guestRole }) => {
  const { difference, allowedCount, refusedCount } = await tryCases(seed, CASE_COUNT, guestRole);
  expect(difference).toBeUndefined();
  // Both outcomes must be frequent, or the cases would show little.
  expect(Math.min(allowedCount, refusedCount)).toBeGreaterThan(CASE_COUNT / 5);
}, 3_600_000);

test("the oracle knows what it takes to call each method: a new one is to be added to rights.ts ", async () => {
  const server = await TestMember.start();
  expect([...server.methods.keys()].filter((path) => !isKnown(path))).toEqual([]);
  await server.stop();
});
