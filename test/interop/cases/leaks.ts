import type { Case, Context } from "../context.ts";
import { searchForLeak } from "../leaks/mod.ts";

const GUESTS = "--auth-guest-role=reader";

export const leaks: Case = {
  name: "leaks",
  about: "two members that differ only in private data give equal responses to callers without access to it",
  // A fixed seed, so that a change is not blamed for an old fault.
  run: (context) => expectNoLeak(context, 1, [GUESTS], 600),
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

async function expectNoLeak(context: Context, seed: number, flags: string[], callCount: number): Promise<void> {
  const leak = await searchForLeak(context, { command: context.settings.subject, flags, seed, callCount });
  if (leak !== undefined) throw new Error(leak.report);
}
