/** A process that runs the seeds that its parent sends, in the world that its argument describes. See workers.ts. */

import type { SeedOptions } from "./seed_result.ts";
import type { Report } from "./workers.ts";
import { loadWorld } from "./worlds.ts";

let probeCounts: Record<number, number> = {};
/** What the probes of mutants/draw.ts call. */
function probeMutant<Value>(number: number, isChanged: Value): Value {
  if (isChanged) probeCounts[number] = (probeCounts[number] ?? 0) + 1;
  return isChanged;
}
Object.assign(globalThis, { probeMutant });

const loading = loadWorld(JSON.parse(process.argv[2]));
process.on("message", async (options) => {
  const { coverage, ...result } = await (await loading)(options as SeedOptions);
  process.send!({ ...result, counts: [...coverage.counts], probeCounts } satisfies Report);
  probeCounts = {};
});
process.on("disconnect", () => process.exit(0));
