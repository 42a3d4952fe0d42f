/**
 * Trials of the manual's limits. Under overlapping faults almost any refusal has an excuse, so these run after the life,
 * on new members that nothing else disturbs. There a threshold, a wait or a share must be what the manual says. The seed
 * draws the settings and the clients.
 *
 * Their numbers come from the manual and never from the sources, or a changed limit would change its check too.
 *
 * A trial puts its members in one situation that the manual describes: a full disk, a slow rewrite, slow disks, a
 * stalled WAL or client, a lost quorum, an old volume, or a damaged backup. It then compares thresholds, waits, shares,
 * `status` and restored states with the manual. If you change a documented limit, change its trial too. Add a new trial
 * at the end of `TRIALS`, so that each seed keeps its earlier ones.
 *
 * Read: rig, connection; then any trial.
 */

import type { Random } from "../../world/random.ts";
import type { Feature } from "../setup.ts";
import type { Site } from "../site.ts";
import { adoption, autopilot, lastingStall, omittedPod, slowLearner, unstartedLearner } from "./autopilot.ts";
import { backlog } from "./backlog.ts";
import { busySidecar, damagedBackup, disturbedBackup, faultyListings, lastWrites, revertedMember } from "./backup.ts";
import { buffers, stalledNeighbor } from "./buffers.ts";
import { clientLimits } from "./client_limits.ts";
import { fairShares } from "./fair_shares.ts";
import { fullMember } from "./full_member.ts";
import { logins } from "./logins.ts";
import { namespaceLimits } from "./namespace_limits.ts";
import { removedVolume, replacedVolume, revertedFollower, revertedFounder, revertedQuorum } from "./old_volumes.ts";
import { drawResource, type Resource } from "./resources.ts";
import { Rig } from "./rig.ts";
import { lostObjectStore, slowDisks } from "./slow_disks.ts";
import { smallMembers } from "./small_members.ts";
import { stalledWal } from "./stalled_wal.ts";
import { mistakenDelete, steadyUpdates } from "./steady_updates.ts";
import { troubledShrink } from "./troubled_shrink.ts";
import { awaitedCompaction, shortStall, slowRewrite } from "./waiting_puts.ts";

interface Trial {
  readonly name: string;
  readonly needs: Feature;
  /** The share of the seeds with that feature that run it. */
  readonly share: number;
  run(rig: Rig): Promise<void>;
}

function trialsOf(needs: Resource["name"]): Trial[] {
  return [
    { name: `full ${needs}`, needs, share: 0.6, run: (rig) => fullMember(rig, drawResource(rig, needs)) },
    { name: `members short of ${needs}`, needs, share: 0.6, run: (rig) => smallMembers(rig, drawResource(rig, needs)) },
    {
      name: `updates near the ${needs}`,
      needs,
      share: 0.6,
      run: (rig) => steadyUpdates(rig, drawResource(rig, needs)),
    },
  ];
}

const TRIALS: readonly Trial[] = [
  ...trialsOf("disk"),
  ...trialsOf("memory"),
  { name: "backlog", needs: "memory", share: 0.6, run: backlog },
  { name: "updates near the quota", needs: "quota", share: 0.8, run: steadyUpdates },
  { name: "namespace limits", needs: "tenants", share: 1, run: namespaceLimits },
  { name: "fair shares", needs: "tenants", share: 1, run: fairShares },
  { name: "buffers", needs: "bursts", share: 1, run: buffers },
  { name: "client limits", needs: "bursts", share: 1, run: clientLimits },
  { name: "disturbed backup", needs: "backup", share: 0.4, run: disturbedBackup },
  { name: "last writes", needs: "backup", share: 0.4, run: lastWrites },
  { name: "autopilot", needs: "membership", share: 0.5, run: autopilot },
  { name: "short stall", needs: "memory", share: 0.5, run: shortStall },
  { name: "slow rewrite", needs: "disk", share: 0.4, run: slowRewrite },
  { name: "awaited compaction", needs: "quota", share: 0.4, run: awaitedCompaction },
  { name: "stalled neighbor", needs: "bursts", share: 0.5, run: stalledNeighbor },
  { name: "damaged backup", needs: "backup", share: 0.3, run: damagedBackup },
  { name: "reverted member", needs: "backup", share: 0.4, run: revertedMember },
  { name: "mistaken delete", needs: "quota", share: 0.3, run: mistakenDelete },
  { name: "unstarted learner", needs: "membership", share: 0.3, run: unstartedLearner },
  { name: "slow learner", needs: "membership", share: 0.3, run: slowLearner },
  { name: "omitted pod", needs: "membership", share: 0.3, run: omittedPod },
  { name: "reverted founder", needs: "old-disks", share: 0.3, run: revertedFounder },
  { name: "replaced volume", needs: "old-disks", share: 0.3, run: replacedVolume },
  { name: "reverted follower", needs: "old-disks", share: 0.3, run: revertedFollower },
  { name: "reverted quorum", needs: "old-disks", share: 0.3, run: revertedQuorum },
  { name: "logins", needs: "processes", share: 0.4, run: logins },
  { name: "faulty listings", needs: "backup", share: 0.3, run: faultyListings },
  { name: "busy sidecar", needs: "backup", share: 0.2, run: busySidecar },
  { name: "backup beside a stalled WAL", needs: "backup", share: 0.3, run: stalledWal },
  { name: "slow disks", needs: "processes", share: 0.6, run: slowDisks },
  { name: "lost object store", needs: "backup", share: 0.15, run: lostObjectStore },
  { name: "lasting stall", needs: "membership", share: 0.6, run: lastingStall },
  { name: "troubled shrink", needs: "membership", share: 0.5, run: troubledShrink },
  { name: "adoption", needs: "membership", share: 0.3, run: adoption },
  { name: "removed volume", needs: "old-disks", share: 0.3, run: removedVolume },
];

export async function runTrials(site: Site, random: Random): Promise<void> {
  for (const { name, needs, share, run } of TRIALS) {
    if (!site.setup.features.has(needs) || !random.chance(share)) continue;
    const rig = new Rig(site, random.branch(name), name);
    site.coverage.count(`trial: ${name}`);
    await run(rig);
    if (site.violation !== undefined) return;
    rig.close();
  }
}
