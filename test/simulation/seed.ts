/** Lives through one seed, and says what was wrong. */

import { checkAll, violationsOf } from "./checkers/all.ts";
import { checkLeaderCompleteness } from "./checkers/leader_completeness.ts";
import type { LeaseTolerance } from "./checkers/lease.ts";
import type { SeedOptions, SeedResult } from "./seed_result.ts";
import { Coverage } from "./world/coverage.ts";
import { runDivergedStart } from "./world/diverged_start.ts";
import { FAILOVERS, MIXED_OVERLAPS, OVERLAPS, runFailovers, STALLS } from "./world/failovers.ts";
import { ELECTION_TICKS, TICK_MS } from "./world/machine.ts";
import { FAULTS_MIN, SIMULATED_MS_MIN, World } from "./world/world.ts";
import { type Life, LIVES } from "./worlds.ts";

/** Machines' clocks run up to 5 % too fast or too slow; the leader looks for expired leases twice a second. */
const LEASE_TOLERANCE: LeaseTolerance = {
  clockDrift: 0.06,
  revokeMs: 2500,
  // One election timeout, and up to another one after an early election.
  extensionMs: 2.2 * ELECTION_TICKS * TICK_MS,
};

/** Each returns its world after its end, or undefined if the seed has no such life. */
const RUNS: Readonly<Record<Life, (options: SeedOptions) => World | undefined>> = {
  main: runMainLife,
  failovers: (options) => options.seed % 2 === 0 ? runFailovers(options, FAILOVERS) : undefined,
  overlaps: (options) =>
    options.seed % 2 === 0 ? runFailovers(options, options.seed % 4 === 0 ? MIXED_OVERLAPS : OVERLAPS) : undefined,
  stalls: (options) => options.seed % 2 === 1 ? runFailovers(options, STALLS) : undefined,
  diverged: runDivergedStart,
};

/** The first life that has a violation is the last. */
export function runSeed(options: SeedOptions, lives: readonly Life[] = LIVES): SeedResult {
  const startUsage = process.cpuUsage();
  const worlds: World[] = [];
  for (const life of lives) {
    const world = RUNS[life](options);
    if (world === undefined) continue;
    worlds.push(world);
    if (world.violations.length > 0) break;
  }
  const coverage = new Coverage();
  for (const world of worlds) coverage.add(world.coverage);
  const sumOf = (count: (world: World) => number): number => worlds.reduce((sum, world) => sum + count(world), 0);
  const { user, system } = process.cpuUsage(startUsage);
  return {
    seed: options.seed,
    violations: worlds.flatMap(({ violations }) => violations),
    story: worlds.flatMap(({ story }) => story.lines),
    coverage,
    simulatedMs: sumOf(({ scheduler }) => scheduler.nowMs),
    processorMs: (user + system) / 1000,
    operationCount: sumOf(({ observations }) => observations.operations.length),
    faultCount: sumOf(({ faultCount }) => faultCount),
  };
}

/** Runs the life with all kinds of faults, and adds what the checkers find to its violations. */
function runMainLife(options: SeedOptions): World {
  const world = new World(options);
  world.run();
  const { violations, coverage, observations, scheduler } = world;
  // A world that did not live to its end has told why; what is missing in it would only hide that.
  if (violations.length > 0) {
    // This holds for any part of a life, and may be the cause: a member whose committed log has forked is kept out.
    violations.unshift(...checkLeaderCompleteness(observations).violations);
    return world;
  }
  if (observations.operations.length < world.operationsMin) violations.push("too few operations");
  if (world.faultCount < FAULTS_MIN) violations.push("too few faults");
  if (scheduler.nowMs < SIMULATED_MS_MIN) violations.push("too short");
  const reports = checkAll(observations, LEASE_TOLERANCE);
  violations.push(...violationsOf(reports));
  for (const [name, { judged }] of reports) {
    for (const [kind, count] of Object.entries(judged)) coverage.count(`judged: ${name}: ${kind}`, count);
  }
  return world;
}
