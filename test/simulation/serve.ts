/** A worker's side of the exchange with its parent, whether it runs from the sources or is compiled. See workers.ts. */

import type { RunSeed, SeedOptions, SeedResult } from "./seed_result.ts";
import type { Report } from "./workers.ts";

/** Runs each seed that the parent sends, and ends the process when the parent disconnects. */
export function serveSeeds(loading: RunSeed | Promise<RunSeed>): void {
  process.on("message", async (options) => {
    const { coverage, ...result } = await withRejections(await loading, options as SeedOptions);
    process.send!({ ...result, counts: [...coverage.counts] } satisfies Report);
  });
  process.on("disconnect", () => process.exit(0));
}

/** An unhandled rejection would end a real process, so it is a violation of the seed. */
async function withRejections(run: RunSeed, options: SeedOptions): Promise<SeedResult> {
  const rejections: string[] = [];
  const onRejection = (reason: unknown): void => {
    if (reason instanceof Error && reason.name === "ProcessExit") return;
    rejections.push(`crash: an unhandled rejection: ${reason instanceof Error ? reason.stack : reason}`);
  };
  process.on("unhandledRejection", onRejection);
  const result = run(options);
  // Rejections are reported in a later iteration of the real event loop.
  await new Promise((resolve) => setImmediate(resolve));
  process.off("unhandledRejection", onRejection);
  return rejections.length === 0 ? result : { ...result, violations: [...result.violations, ...rejections] };
}
