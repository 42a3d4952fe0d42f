import type { Condition } from "../../base/conditions/condition.ts";

/** The archiver's metrics. Times are in milliseconds since 1970; 0 means never. */
export interface ArchiverMetrics {
  /** Whether this archiver is the one in the cluster that writes the backup. */
  readonly isOnDuty: boolean;
  /** The ID of the timeline being written; empty if there is none. */
  readonly timeline: string;
  /** The time of the timeline's oldest base (database copy). */
  readonly firstMs: number;
  /** The newest moment that can be restored. */
  readonly restorableMs: number;
  /**
   * Age of the oldest applied entry that is not stored, or for how long the newest restorable time has been overdue.
   */
  readonly lagMs: number;
  readonly lagSize: number;
  readonly baseMs: number;
  /** The time of the newest base that `verify` has checked. */
  readonly verifiedMs: number;
  /** Whether the archive was read, and has nothing to restore. Otherwise a `restorableMs` of 0 means "unknown". */
  readonly isEmpty: boolean;
  /** This is set while the archiver does not own the archive, and so stores nothing. */
  readonly obstacle?: Condition | undefined;
  /** This is set once the archive has vanished under the archiver. */
  readonly loss?: Condition | undefined;
  /** The random ID of the directory of a `file://` backup. The process adds it, since the archiver knows no stores. */
  readonly directoryId?: string | undefined;
  /** Whether the last upload of a base, or the last removal of expired objects, has failed. */
  readonly isUpkeepFailing?: boolean;
  /** This is set while the member's disk has no space for a first base, or has long had none for a later one. */
  readonly spaceWarning?: Condition | undefined;
  /** This is set while the archiver waits before it applies a doubtful retention. */
  readonly retentionWarning?: Condition | undefined;
  /** This is set while the key file is unusable, or a rotation of the key cannot continue. */
  readonly keyWarning?: Condition | undefined;
}
