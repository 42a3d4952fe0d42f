import { join } from "node:path";
import { buildSeeded } from "../../runner/mod.ts";
import { type Case, type Context, expectMatch } from "../context.ts";
import { searchForLeak, SEEDED_LEAKS } from "../leaks/mod.ts";

const GUESTS = "--auth-guest-role=reader";
const CALL_COUNT = 600;

export const leaks: Case = {
  name: "leaks",
  about: "two members that differ only in private data give equal responses to callers without access to it",
  // A fixed seed, so that a change is not blamed for an old fault.
  run: (context) => expectNoLeak(context, 1, [GUESTS], CALL_COUNT),
};

export const leaksLong: Case = {
  name: "leaks_long",
  about: "the search for leaks on new seeds, with and without guests and front threads",
  release: "takes minutes",
  async run(context) {
    const { seed, isLong } = context.settings;
    for (const [index, flags] of [[], [GUESTS], [GUESTS, "--front-threads=2"]].entries()) {
      await expectNoLeak(context, seed + index, flags, isLong ? 100_000 : 8000);
    }
  },
};

export const leaksSeeded: Case = {
  name: "leaks_seeded",
  about: "the search for leaks finds each permission check that a changed executable skips",
  async run(context) {
    const commandWith = buildSeeded(join(context.directory, "build"), SEEDED_LEAKS);
    const results: string[] = [];
    for (const seeded of SEEDED_LEAKS) {
      // These are the calls of the case `leaks`, so that case is shown to find each leak.
      const plan = { command: commandWith(seeded).join(" "), flags: [GUESTS], seed: 1, callCount: CALL_COUNT };
      const leak = await searchForLeak(context, plan);
      if (leak === undefined) throw new Error(`the search has missed the seeded leak "${seeded.name}"`);
      expectMatch(`the report of "${seeded.name}"`, leak.report, seeded.report);
      results.push(`${seeded.name}: ${leak.report.split(":")[0]}`);
    }
    return results.join("; ");
  },
};

async function expectNoLeak(context: Context, seed: number, flags: string[], callCount: number): Promise<void> {
  const leak = await searchForLeak(context, { command: context.settings.subject, flags, seed, callCount });
  if (leak !== undefined) throw new Error(leak.report);
}
