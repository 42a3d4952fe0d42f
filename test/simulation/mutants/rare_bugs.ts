/**
 * The seeded bugs that few seeds find. Each has a seed that finds it, in the world and with the features that seeded.ts
 * gives it, and a test file that must find it too.
 *
 * A change of the product or of the events can give a seed another course. `--mutations` then reports the seed as stale,
 * and searches for another. Check that the new violation fits the bug, and record that seed here.
 */

export interface RareBug {
  readonly seed: number;
  readonly testFile: string;
}

const DECISIONS = "test/cluster/autopilot/decisions.test.ts";
const RAFT_RULES = "test/cluster/raft/rules.test.ts";
const REPEATED_WRITES = "test/member/repeated_writes.test.ts";
const STALLED_DISK = "test/member/stalled_disk.test.ts";
const VERDICT = "test/cluster/autopilot/verdict.test.ts";

export const RARE_BUGS: Readonly<Record<string, RareBug>> = {
  "skip-fsync-on-stage": { seed: 155, testFile: "test/storage/wal/append_job.test.ts" },
  // In the world of members.
  "skip-checkpoint-fsync": { seed: 39, testFile: "test/storage/bolt/crash.sweep.test.ts" },
  "judge-membership-change-once": { seed: 26, testFile: "test/member/cluster/reconfiguration.test.ts" },
  "retry-publication-at-once": { seed: 30, testFile: "test/member/startup/publication.test.ts" },
  "fence-for-an-older-leader": { seed: 4, testFile: REPEATED_WRITES },
  "post-a-fence-to-an-older-program": { seed: 84, testFile: "test/cluster/peer/fence.test.ts" },
  "renew-behind-newer-writes": { seed: 30, testFile: REPEATED_WRITES },
  "append-an-old-epoch": { seed: 44, testFile: RAFT_RULES },
  "catch-up-ahead-of-the-wal": { seed: 59, testFile: STALLED_DISK },
  "stop-with-an-incomplete-wal": { seed: 65, testFile: STALLED_DISK },
  "renew-without-quorum": { seed: 97, testFile: "test/member/leases/lease_failover.test.ts" },
  // In deployments.
  "found-with-those-that-respond": { seed: 87, testFile: DECISIONS },
  "found-over-a-backup": { seed: 3, testFile: DECISIONS },
  "found-before-reading-the-backup": { seed: 3, testFile: DECISIONS },
  "change-without-a-quorum": { seed: 1, testFile: DECISIONS },
  "promote-at-once": { seed: 3, testFile: DECISIONS },
  "leave-the-data-on-a-departing-member": { seed: 6, testFile: DECISIONS },
  "be-ready-with-a-lagging-wal": { seed: 34, testFile: STALLED_DISK },
  "without-unused": { seed: 14, testFile: VERDICT },
  "without-copied": { seed: 6, testFile: VERDICT },
  "without-removed": { seed: 4, testFile: VERDICT },
};
