/** Lives through one seed, and says what was wrong. */

import { checkAll, violationsOf } from "./checkers/all.ts";
import { checkLeaderCompleteness } from "./checkers/leader_completeness.ts";
import type { LeaseTolerance } from "./checkers/lease.ts";
import type { SeedOptions, SeedResult } from "./seed_result.ts";
import { runDivergedStart } from "./world/diverged_start.ts";
import { runFailovers } from "./world/failovers.ts";
import { ELECTION_TICKS, TICK_MS } from "./world/machine.ts";
import { FAULTS_MIN, SIMULATED_MS_MIN, World } from "./world/world.ts";

/** Machines' clocks run up to 5 % too fast or too slow; the leader looks for expired leases twice a second. */
const LEASE_TOLERANCE: LeaseTolerance = {
  clockDrift: 0.06,
  revokeMs: 2500,
  // One election timeout, and up to another one after an early election.
  extensionMs: 2.2 * ELECTION_TICKS * TICK_MS,
};

export function runSeed(options: SeedOptions): SeedResult {
  const startUsage = process.cpuUsage();
  const world = new World(options);
  world.run();
  const { violations, story, coverage, observations, scheduler } = world;
  const found = [...violations];
  // A world that did not live to its end has told why; what is missing in it would only hide that.
  if (found.length === 0) {
    if (observations.operations.length < world.operationsMin) found.push("too few operations");
    if (world.faultCount < FAULTS_MIN) found.push("too few faults");
    if (scheduler.nowMs < SIMULATED_MS_MIN) found.push("too short");
    const reports = checkAll(observations, LEASE_TOLERANCE);
    found.push(...violationsOf(reports));
    for (const [name, { judged }] of reports) {
      for (const [kind, count] of Object.entries(judged)) coverage.count(`judged: ${name}: ${kind}`, count);
    }
  } else {
    // This holds for any part of a life, and may be the cause: a member whose committed log has forked is kept out.
    found.unshift(...checkLeaderCompleteness(observations).violations);
  }
  const lines = [...story.lines];
  for (const run of [runFailovers, runDivergedStart]) {
    const other = found.length === 0 ? run(options) : undefined;
    if (other === undefined) continue;
    found.push(...other.violations);
    coverage.add(other.coverage);
    lines.push(...other.story.lines);
  }
  const { user, system } = process.cpuUsage(startUsage);
  return {
    seed: options.seed,
    violations: found,
    story: lines,
    coverage,
    simulatedMs: scheduler.nowMs,
    processorMs: (user + system) / 1000,
    operationCount: observations.operations.length,
    faultCount: world.faultCount,
  };
}
