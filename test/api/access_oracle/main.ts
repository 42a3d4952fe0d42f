/**
 * Opens the holes one by one, each in a new member, and shows that the oracle finds it. Exits with 1 if it misses one.
 */

import { withChangedSources } from "../../harness/changed_sources.ts";
import { HOLES, openHole, withHoles } from "./holes.ts";

/** Each hole must be found within this many cases. */
const CASES_MAX = 20_000;

const { tryCases } = await withChangedSources(withHoles(), () => import("./trial.ts"));

const names = new Set(HOLES.map(({ name }) => name));
const missed: string[] = [];
for (const name of names) {
  openHole(name);
  const { difference } = await tryCases(1, CASES_MAX);
  if (difference === undefined) missed.push(name);
  console.log(`${name}: ${difference ?? `not found in ${CASES_MAX} cases`}`);
}
openHole(undefined);
console.log(`${names.size - missed.length} of ${names.size} holes found`);
process.exit(missed.length === 0 ? 0 : 1);
