import type { Entry } from "./types.ts";

/**
 * Committed entries that have left the log in memory but not the driver's storage. A leader sends them instead of a
 * snapshot. No method waits.
 */
export interface OlderLog {
  /** Returns the term at an index before the log's offset, or -1 if a member whose log ends there needs a snapshot. */
  termOrNone(index: number): number;
  /**
   * Returns the entries after `index` for member `id`: up to `sizeMax` bytes, or a single larger entry. The term at
   * `index` must be known. Returns none while they are being read; the driver calls `Raft.resumeAppends` afterwards.
   */
  take(id: bigint, index: number, sizeMax: number): readonly Entry[];
}
