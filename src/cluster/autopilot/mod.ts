/**
 * The decisions of a cluster that manages its own membership (`--cluster-peers`): pure functions from what members
 * report to the next action. `server/autopilot` collects the reports and executes the actions.
 *
 * It knows nothing of disks, networks, clocks or Raft. Members only read each other's reports; none sends an order.
 *
 * Invariants
 * 1. No cluster is founded because a peer is silent: every known address must respond, with a disk that has never
 *    belonged to a cluster, and every founder must have promised the same plan durably. A lone member to which no
 *    client ever wrote does not count as a cluster.
 * 2. Only the leader changes the membership, one change at a time, and only if a quorum is up before and after it.
 * 3. An identity belongs to one disk. An empty disk draws a new ID, and starts only under that ID or in a plan that
 *    names it.
 * 4. A member that is away or stalled stays in the member list until the configured size shrinks, a replacement has
 *    caught up, or it has returned empty and can be added again. No such member keeps a spare waiting for ever.
 * 5. No action deletes data, and data that is known to hold writes which the cluster lacks is never set aside.
 * 6. Only an operator's `recover` stops a serving quorum.
 * 7. Without a reverted, cloned or restored disk, no member is held (kept out of the cluster because its data
 *    conflicts).
 * 8. A hold survives restarts. Only an operator lifts it, or a serving cluster that has all the writes of that disk.
 * 9. While a disk is held, its condition names the member, both revisions and the commands that resolve the hold.
 *
 * The table in verdict.ts says whether an old disk takes part, is set aside, or is held. A held member keeps its data,
 * but neither takes part in Raft nor serves clients. The facts of a hold are written to the disk, so that the hold does
 * not depend on which peers are visible.
 *
 * The backup counts as evidence too (archived.ts). It records which cluster owns it, and which ones that has replaced.
 * Empty members restore the owner. A disk of a replaced cluster is held, unless that cluster serves.
 *
 * Read: report, decision, founding, joining, verdict (with sides, archived and conflicts), steering (with roster,
 * resizing, listings and ordinals).
 */

export { timelineToRestore, witnessesOf } from "./archived.ts";
export {
  type ArchivedTimeline,
  combine,
  type Contact,
  type Decision,
  isWaiting,
  type Silence,
  type View,
  wait,
} from "./decision.ts";
export { decideEmpty, decideWithoutWal } from "./joining.ts";
export type { BackupState, ClusterReport, DataReport, Plan, Report } from "./report.ts";
export { UNSTARTED_REMOVAL_MS } from "./resizing.ts";
export { isParked } from "./roster.ts";
export { isOnlyVoter, learnIncarnation } from "./sides.ts";
export { decideMember } from "./steering.ts";
export { judgeData } from "./verdict.ts";
