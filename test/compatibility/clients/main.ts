/**
 * `bun test/compatibility/clients/main.ts SEED...` runs a random program for each seed through the last two released clients
 * and the current one, on a healthy simulated cluster. It prints each difference as a line of JSON, whether it is intended
 * or not. With `--story`, it also prints every call and result.
 *
 * Read: program, run, compare, intended.
 */

import { parseArgs } from "node:util";
import { withDeploymentLimits } from "../../simulation/deployment/limits.ts";
import { loadProduct } from "../../simulation/os/mod.ts";
import { checkoutOf, RELEASE_NAMES } from "./releases.ts";

const { values, positionals } = parseArgs({ options: { story: { type: "boolean" } }, allowPositionals: true });
const seeds = positionals.map(Number);
if (seeds.length === 0 || !seeds.every(Number.isSafeInteger)) throw new Error("name one or more seeds, as integers");

loadProduct(withDeploymentLimits, RELEASE_NAMES.map(checkoutOf));
const { compareClients }: typeof import("./compare.ts") = require("./compare.ts");
for (const seed of seeds) {
  for (const difference of compareClients(seed, values.story === true)) console.log(JSON.stringify(difference));
}
