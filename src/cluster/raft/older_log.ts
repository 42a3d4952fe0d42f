import type { Entry } from "./types.ts";

/**
 * Committed entries that have left the log in memory but not the driver's storage. A leader sends them instead of a
 * snapshot. No method waits.
 */
export interface OlderLog {
  /** The term at a position before the log's offset; -1 if a member whose log ends there gets a snapshot. */
  termOrNone(index: number): number;
  /**
   * Entries for member `id` that follow `index`, whose term is known: up to `sizeMax` bytes, or a single larger one.
   * None while they are being read; the driver then calls `Raft.resumeAppends`.
   */
  take(id: bigint, index: number, sizeMax: number): readonly Entry[];
}
