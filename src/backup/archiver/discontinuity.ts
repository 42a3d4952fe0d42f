import type { Origin } from "../format.ts";

/**
 * The archiver cannot simply append to its timeline. This is not a failure.
 *
 * - "shared": another archiver has written too, so the end of the timeline must be found and checked again.
 * - "stuck": like "shared", but that archiver's chunks make no later time restorable, so this one must not yield to it.
 * - "late": the WAL does not show entries that the member has applied. They may still wait for a slow disk.
 * - "behind": the timeline is ahead of the member, and the member cannot confirm with a quorum that it is up to date.
 * - Any other kind is a reason to begin a new timeline.
 */
export class Discontinuity extends Error {
  readonly kind: "shared" | "stuck" | "late" | "behind" | Origin["reason"];
  /** For "late", an entry that the WAL does not show. */
  readonly missingIndex: number | undefined;

  constructor(kind: Discontinuity["kind"], message: string, missingIndex?: number) {
    super(message);
    this.name = "Discontinuity";
    this.kind = kind;
    this.missingIndex = missingIndex;
  }

  /** Whether the obstacle to continuing the backup's timeline may go away by itself. */
  get isTemporary(): boolean {
    return this.kind === "late" || this.kind === "behind";
  }
}
