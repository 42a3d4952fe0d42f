import { RELEASE_0_4 } from "../cluster/releases.ts";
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
  release: "repeats leaks for minutes",
  async run(context) {
    const { seed, isLong } = context.settings;
    for (const [index, flags] of [[], [GUESTS], [GUESTS, "--front-threads=2"]].entries()) {
      await expectNoLeak(context, seed + index, flags, isLong ? 100_000 : 8000);
    }
  },
};

export const leaksOfRelease: Case = {
  name: "leaks_0_4",
  about: "the search for leaks finds that 0.4.0's error for a large transaction tells whether a private key exists",
  release: "repeats the search for leaks with an earlier release",
  needs: [RELEASE_0_4],
  async run(context) {
    const { seed } = context.settings;
    const leak = await searchForLeak(context, { command: RELEASE_0_4.path, flags: [], seed, callCount: 50_000 });
    if (leak?.path !== "/etcdserverpb.KV/Txn" || !leak.report.includes("--max-buffered-bytes")) {
      throw new Error(`expected the leak of a large transaction, but found: ${leak?.report ?? "none"}`);
    }
    return leak.report.split(":")[0];
  },
};

async function expectNoLeak(context: Context, seed: number, flags: string[], callCount: number): Promise<void> {
  const leak = await searchForLeak(context, { command: context.settings.subject, flags, seed, callCount });
  if (leak !== undefined) throw new Error(leak.report);
}
