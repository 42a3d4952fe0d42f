/**
 * The autopilot's decisions under random faults. Raft, disks and the network are models; the decisions are src/cluster/autopilot.
 *
 * npm run sim:autopilot -- --seeds N [--seed-start S]   that many seeds, with about 25 faults each
 * npm run sim:autopilot -- --seed N [--bug NAME]        the story of one seed
 * npm run sim:autopilot -- --bugs                       show that every seeded bug is found
 * npm run sim:autopilot -- --bug NAME                   the same for one
 *
 * Read in this order: world, machine, group, consensus, operator, checkers, run, bugs.
 */

import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";
import { withChangedSources } from "../../harness/changed_sources.ts";
import { type Bug, BUGS } from "./bugs.ts";

/** Each seeded bug must be found within this many. */
const SEEDS_MAX = 2000;

const { values } = parseArgs({
  options: {
    "seed": { type: "string" },
    "seeds": { type: "string", default: "100" },
    "seed-start": { type: "string", default: "1" },
    "bug": { type: "string" },
    "bugs": { type: "boolean" },
  },
});

function positive(option: "seed" | "seeds" | "seed-start"): number {
  const number = Number(values[option]);
  if (Number.isSafeInteger(number) && number > 0) return number;
  throw new Error(`--${option} ${values[option]} is not a positive integer`);
}

function load(bug: Bug | undefined): Promise<typeof import("./run.ts")> {
  if (bug === undefined) return import("./run.ts");
  const changes = Array.from(Map.groupBy(bug.replacements, ({ file }) => file), ([file, replacements]) => {
    const change = (text: string) =>
      replacements.reduce((text, { before, after }) => text.replace(before, after), text);
    return [file, change] as const;
  });
  return withChangedSources(new Map(changes), () => import("./run.ts"));
}

async function main(): Promise<boolean> {
  if (values.bugs) {
    // A module is loaded once, so each bug needs a process.
    const run = ({ name }: Bug) =>
      spawnSync(process.execPath, [import.meta.filename, "--bug", name], { stdio: "inherit" });
    const found = BUGS.filter((bug) => run(bug).status === 0);
    console.log(`${found.length} of ${BUGS.length} seeded bugs found`);
    return found.length === BUGS.length;
  }
  const bug = BUGS.find(({ name }) => name === values.bug);
  if (values.bug !== undefined && bug === undefined) throw new Error(`there is no seeded bug "${values.bug}"`);
  const { runSeed, runSeeds } = await load(bug);
  if (values.seed !== undefined) {
    const { story, violation } = runSeed(positive("seed"));
    console.log([...story, violation ?? "clean"].join("\n"));
    return violation === undefined;
  }
  if (bug !== undefined) {
    for (let seed = 1; seed <= SEEDS_MAX; seed++) {
      const { violation } = runSeed(seed);
      if (!violation?.startsWith(`${bug.rule}:`)) continue;
      console.log(`ok   ${bug.name}: seed ${seed}: ${violation}`);
      return true;
    }
    console.log(`FAIL ${bug.name}: no violation of "${bug.rule}" in ${SEEDS_MAX} seeds`);
    return false;
  }
  const { failures, counts } = runSeeds(positive("seed-start"), positive("seeds"));
  for (const [name, count] of [...counts].sort()) console.log(`${count}  ${name}`);
  console.log([...failures, `${failures.length} of ${values.seeds} seeds failed`].join("\n"));
  return failures.length === 0;
}

process.exitCode = await main() ? 0 : 1;
