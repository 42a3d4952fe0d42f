/**
 * Raft's random test, through the production driver.
 *
 * npx bun test/replication/group/main.ts --seeds N [--seed-start S]    ends at the first seed that fails
 * npx bun test/replication/group/main.ts --seed N [--story]            one seed
 * npx bun test/replication/group/main.ts --without RULE --seeds N      with one rule of removals.ts removed
 * npx bun test/replication/group/main.ts --removals [--seeds N]        each removal must fail one of N (3000) seeds
 *
 * Up to six processes run `src/replication` with the real Raft, and the real WAL on a simulated disk. Only the state
 * machine, its database and the network are stand-ins. Each process plays Keelson or etcd. Disks
 * stall, power fails, old connections deliver late, and leaders and members change.
 *
 * The checks are those of the models in test/models and of Raft's paper. `stored_log.ts` judges each call of the WAL as
 * if the power failed during it, and `writes.ts` checks that writes are applied once and in order. The sweeps run 100
 * seeds. A thousand take about a minute.
 *
 * `removals.ts` removes each rule of docs/internals/raft-extensions.md, such as HOLD, that lies in `src/replication` or
 * in Raft, and names the others. `test/tidy` requires one or the other for a new rule. Scripted tests of the module
 * start from `test/replication/follower.ts`.
 */

import { withChangedSources } from "../../harness/changed_sources.ts";
import { readOptions, refuse } from "../../harness/options.ts";
import { execute } from "../../processes/execute.ts";
import { Coverage } from "../../simulation/world/coverage.ts";
import { OTHER_REMOVALS, REMOVALS } from "./removals.ts";

/** With these limits a backlog has several pieces, and the log leaves memory early. */
const LIMITS = [
  ["src/replication/append_queue.ts", "APPEND_SIZE", 600],
  ["src/replication/log_memory.ts", "LOG_COMPACTION_SLACK", 5],
  ["src/replication/proposer.ts", "FORWARD_WINDOW_SIZE", 2000],
  ["src/storage/wal/wal.ts", "WAL_BUFFER_SIZE", 4096],
] as const;
/** A process that plays another program marks its Readys, and then does not begin a write at each membership change. */
const SKIPPED_ORDER = [
  ["src/replication/append_queue.ts", "mustSync }: Ready)", "mustSync, skipsOrder }: Ready)"],
  ["src/replication/append_queue.ts", "if (entry.type !==", "if (!skipsOrder && entry.type !=="],
] as const;
const ALL_REMOVALS = { ...REMOVALS, ...OTHER_REMOVALS };
const REMOVAL_MS_MAX = 1_200_000;

const values = readOptions({
  "seed": { type: "string" },
  "story": { type: "boolean" },
  "seeds": { type: "string" },
  "seed-start": { type: "string" },
  "without": { type: "string" },
  "removals": { type: "boolean" },
});

function positive(option: "seed" | "seeds" | "seed-start", fallback: number): number {
  const number = Number(values[option] ?? fallback);
  if (!Number.isSafeInteger(number) || number < 1) refuse(`--${option} ${values[option]} is not a positive integer`);
  return number;
}

function load(rule: string | undefined) {
  const changes = new Map<string, (text: string) => string>();
  const add = (file: string, before: string | RegExp, after: string): void => {
    const earlier = changes.get(file) ?? ((text) => text);
    changes.set(file, (text) => {
      const parts = earlier(text).split(before);
      if (parts.length !== 2) throw new Error(`${before} is not exactly once in ${file}`);
      return parts.join(after);
    });
  };
  for (const [file, name, limit] of LIMITS) add(file, new RegExp(`const ${name} = [^;]+`), `const ${name} = ${limit}`);
  for (const [file, before, after] of SKIPPED_ORDER) add(file, before, after);
  if (rule !== undefined && !Object.hasOwn(ALL_REMOVALS, rule)) refuse(`--without ${rule} is not in removals.ts`);
  for (const change of rule === undefined ? [] : ALL_REMOVALS[rule]) add(...change);
  return withChangedSources(changes, () => import("./seed.ts"));
}

async function runSeeds(first: number, count: number): Promise<boolean> {
  const { runSeed } = await load(values.without);
  const coverage = new Coverage();
  const startUsage = process.cpuUsage();
  let eventCount = 0;
  for (let seed = first; seed < first + count; seed++) {
    const { group, failure } = runSeed(seed, values.story ?? false);
    if (values.story) await Bun.write(Bun.stdout, `${group.story.lines.join("\n")}\n`);
    if (failure !== undefined) {
      console.log(`seed ${seed} failed: ${count === 1 ? failure.stack : failure.message}`);
      return false;
    }
    coverage.add(group.coverage);
    eventCount += group.scheduler.eventCount;
  }
  const { user, system } = process.cpuUsage(startUsage);
  const seconds = (user + system) / 1e6;
  for (const [name, met] of [...coverage.counts].sort()) console.log(`${String(met).padStart(10)}  ${name}`);
  const rate = Math.round(eventCount / seconds);
  console.log(
    `${count} clean seeds, ${eventCount} events, ${seconds.toFixed(1)} s of CPU time: ${rate} events a second`,
  );
  return true;
}

/** A removal is found if it fails a seed that is clean without it. Each needs a process, since it changes the sources. */
async function runRemovals(): Promise<boolean> {
  const run = (...args: string[]) =>
    execute(process.execPath, [import.meta.path, ...args], { timeoutMs: REMOVAL_MS_MAX });
  const { runSeed } = await load(undefined);
  const rules = Object.keys(ALL_REMOVALS);
  const range = ["--seeds", `${positive("seeds", 3000)}`, "--seed-start", `${positive("seed-start", 1)}`];
  let foundCount = 0;
  for (const rule of rules) {
    const { stdout, stderr } = await run("--without", rule, ...range);
    const failure = /^seed (\d+) failed: .*/m.exec(stdout);
    const isFound = failure !== null && runSeed(Number(failure[1]), false).failure === undefined;
    if (isFound) foundCount++;
    console.log(`${isFound ? "ok  " : "FAIL"} ${rule}: ${failure?.[0] ?? (stderr || "not found")}`);
  }
  console.log(`${foundCount} of ${rules.length} removals found`);
  return foundCount === rules.length;
}

function run(): Promise<boolean> {
  if (values.removals) return runRemovals();
  if (values.seed !== undefined) return runSeeds(positive("seed", 1), 1);
  if (values.seeds === undefined) refuse("one of --seed, --seeds and --removals is required");
  return runSeeds(positive("seed-start", 1), positive("seeds", 1));
}

process.exit(await run() ? 0 : 1);
