/**
 * The runner of the suites that start real processes: interop, robustness, browser and the benchmark.
 *
 * Invariants:
 *  1. A case that has started is never run again. Only the set-up of its requirements is tried twice.
 *  2. A case passes only if its own process reports so. A crash or a hang is a failure, and the next case still runs.
 *  3. Every case exported from a suite's `cases` folder runs: each night, unless it is marked `isGate` or `release`.
 *  4. A case whose requirement is missing is reported as skipped. With KEELSON_NO_SKIP=1 it fails.
 *  5. A case is inconclusive only if it throws `TooSlow`, and a process was starved at that time. With KEELSON_CONCLUSIVE=1
 *     that fails the run.
 *
 * Files: case.ts, requirement.ts, suite.ts (selection and totals), case_process.ts, starvation.ts, executable.ts,
 * variants.ts, program_options.ts, packages.ts, cache.ts. test_with.ts gives the tests of `npm test` the same
 * visible skip.
 */
export { type CaseDescription, findCases, withEvidence } from "./case.ts";
export type { Assignment } from "./case_process.ts";
export { CACHE_ROOT, PROJECT_DIRECTORY } from "./cache.ts";
export { builtExecutable } from "./executable.ts";
export {
  filesFromDebian,
  fromConda,
  fromDebian,
  fromNpm,
  type InstalledProgram,
  librariesFromNpm,
} from "./packages.ts";
export { programOptions } from "./program_options.ts";
export { MissingRequirement, onPath, type Requirement, ROOT_USER, runSetup, SetupFailure } from "./requirement.ts";
export { TooSlow } from "./starvation.ts";
export { COMMON_OPTIONS, runSuite } from "./suite.ts";
export {
  buildSeeded,
  buildVariant,
  buildWithPreload,
  hardenedExecutable,
  jitExecutable,
  type SeededFault,
} from "./variants.ts";
