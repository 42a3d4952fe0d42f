/**
 * `bun test/compatibility/clients/main.ts SEED...` runs a random program for each seed through the last released client
 * and the current one, on a healthy simulated cluster. It prints each difference as a line of JSON, whether it is intended
 * or not. With `--story`, it also prints every call and result.
 *
 * The nightly tier runs this folder, which compares the client's behavior with that of the last release. A seed
 * gives a program with overlapping calls, every kind of handle, pauses and `close()`. Each client runs it on a healthy
 * simulated cluster, over gRPC and `fetch`, with one URL and with three. Its results, its changes of keys and the final
 * state must equal those of a run that awaits every call, and the current client must send no more requests than the
 * release. `intended.ts` lists the exceptions. The simulated `fetch` delivers requests in order here, which a real one
 * need not do. `decisions.nightly.test.ts` compares the decisions of failover with the last release's, on random facts.
 *
 *   npx bun test test/compatibility/clients                # KEELSON_SEED=N adds new seeds
 *   npx bun test/compatibility/clients/main.ts 7 --story   # every call and difference of one seed
 *
 * Read: program, run, compare, intended.
 */

import { parseArgs } from "node:util";
import { withDeploymentLimits } from "../../simulation/deployment/limits.ts";
import { loadProduct } from "../../simulation/os/mod.ts";
import { checkoutOf } from "../checkout.ts";

const { values, positionals } = parseArgs({ options: { story: { type: "boolean" } }, allowPositionals: true });
const seeds = positionals.map(Number);
if (seeds.length === 0 || !seeds.every(Number.isSafeInteger)) throw new Error("name one or more seeds, as integers");

loadProduct(withDeploymentLimits, [checkoutOf("released")]);
const { compareClients }: typeof import("./compare.ts") = require("./compare.ts");
for (const seed of seeds) {
  for (const difference of compareClients(seed, values.story === true)) console.log(JSON.stringify(difference));
}
