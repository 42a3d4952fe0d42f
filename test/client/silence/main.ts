/**
 * `bun test/client/silence/main.ts SEED...` runs the stories on the simulated operating system, and prints the outcome of
 * each as a line of JSON. The client's time limits count simulated time there, so the machine's speed changes no outcome.
 *
 * Read: freezing_proxy, stories, run.
 */

import { withDeploymentLimits } from "../../simulation/deployment/limits.ts";
import { loadProduct } from "../../simulation/os/mod.ts";

loadProduct(withDeploymentLimits);
const { runStories }: typeof import("./run.ts") = require("./run.ts");
for (const seed of process.argv.slice(2)) {
  for (const outcome of runStories(Number(seed))) console.log(JSON.stringify(outcome));
}
