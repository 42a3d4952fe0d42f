/** A process that runs the seeds that its parent sends, in the world that its argument describes. See workers.ts. */

import { serveSeeds } from "./serve.ts";
import { loadWorld } from "./worlds.ts";

let probeCounts: Record<number, number> = {};
/** What the probes of mutants/draw.ts call. */
function probeMutant<Value>(number: number, isChanged: Value): Value {
  if (isChanged) probeCounts[number] = (probeCounts[number] ?? 0) + 1;
  return isChanged;
}
Object.assign(globalThis, { probeMutant });

serveSeeds(
  loadWorld(JSON.parse(process.argv[2])).then((run) => (options) => {
    const result = { ...run(options), probeCounts };
    probeCounts = {};
    return result;
  }),
);
