/** What operators see. Times are in milliseconds since 1970; 0 means never. */
export interface ArchiverMetrics {
  /** Whether this archiver does the work. */
  readonly isOnDuty: boolean;
  /** The ID of the timeline that it writes; empty if there is none. */
  readonly timeline: string;
  /** The oldest base of that timeline. */
  readonly firstMs: number;
  /** The newest moment that can be restored. */
  readonly restorableMs: number;
  /** Age of the oldest applied entry that is not stored, or for how long the newest restorable time has been overdue. */
  readonly lagMs: number;
  readonly lagSize: number;
  readonly baseMs: number;
  /** The newest base that `verify` has proven. */
  readonly verifiedMs: number;
  /** The IDs of the clusters in the backup that keep empty members from restoring this timeline. */
  readonly sharedWith: readonly string[];
}
