/**
 * Like a Go program, Keelson raises its soft limit on open files, and gives the original to the programs that it runs.
 * One that uses `select` fails with descriptors above 1,023. Only the executable sees the original (build/runtime.ts).
 */

import { earlyCalls } from "./calls.ts";

/** RLIMIT_NOFILE */
const OPEN_FILES = 7;
/** Bun and Node.js raise the limit no further either. */
const RAISED_MAX = 1n << 20n;

let inherited: number | undefined;

export function raiseOpenFilesLimit(): void {
  const [soft, hard] = readLimits() ?? [0n, 0n];
  const raised = hard < RAISED_MAX ? hard : RAISED_MAX;
  if (soft >= raised) return;
  inherited = Number(soft);
  setLimits(raised, hard);
}

/** Returns the soft limit before `raiseOpenFilesLimit`, or undefined if that has not changed it. */
export function inheritedOpenFilesLimit(): number | undefined {
  return inherited;
}

/** Calls `start` under the soft limit `limit`, if there is one. posix_spawn has no attribute for limits. */
export function withOpenFilesLimit<Result>(limit: number | undefined, start: () => Result): Result {
  const limits = limit === undefined ? undefined : readLimits();
  if (limits === undefined) return start();
  const [soft, hard] = limits;
  setLimits(BigInt(limit!), hard);
  try {
    return start();
  } finally {
    setLimits(soft, hard);
  }
}

function readLimits(): BigUint64Array | undefined {
  const limits = new BigUint64Array(2);
  return earlyCalls()?.getrlimit(OPEN_FILES, limits) === 0 ? limits : undefined;
}

function setLimits(soft: bigint, hard: bigint): void {
  earlyCalls()?.setrlimit(OPEN_FILES, BigUint64Array.of(soft, hard));
}
