/** What a hundred seeds must have met, each this often: a simulation that stops testing something is found out. */

import { FEATURES } from "./deployment/setup.ts";
import type { Coverage } from "./world/coverage.ts";
import type { WorldChoice } from "./worlds.ts";

type Minimums = Readonly<Record<string, number>>;

/** In any hundred seeds; about a third of what is usual. */
const MEMBERS: Minimums = {
  // Faults.
  "faults: bad links": 50,
  "faults: clock rate": 15,
  "faults: disk error": 15,
  "faults: killed": 30,
  "faults: member cut off": 50,
  "faults: one-way cut": 40,
  "faults: partition": 50,
  "faults: large entry": 130,
  "faults: pause": 50,
  "faults: power loss": 60,
  "faults: power loss at a disk operation": 60,
  "faults: power loss everywhere": 12,
  "faults: power losses in a row": 15,
  "leaders crashed after their append": 80,
  "leaders crashed after their commit": 45,
  "faults: slow disk": 30,
  "faults: slow links": 30,
  "faults: stalled disk": 25,
  "faults: stalled disk, then an end": 20,
  "faults: told to stop": 20,
  "faults: wall clock jump": 25,
  "faults: leader refused": 6,
  "slow loads of snapshots": 2,
  "disk operations failed": 15,
  "power gone at a disk operation": 50,
  "starts": 350,
  "contests without a pause": 50,
  "large entries": 50,
  "fronts: late wake-ups": 100,
  "fronts: full rings": 20,
  "stages: streams": 100,
  "stages: append to the WAL": 100,
  "stages: write pages of the database": 100,
  "stages: sum a batch of a hash": 100,
  // The network.
  "faults: connections broken": 30,
  "faults: connections held up": 30,
  "faults: connections reset": 30,
  "network: connections broken within a write": 300,
  "network: connections given up": 100,
  "network: connections held up": 300,
  "network: connections not answered": 1200,
  "network: connections refused": 5000,
  "network: connections reset": 4000,
  "network: segments lost": 2000,
  "network: segments stalled": 8000,
  "log: lost TCP streaming connection with remote peer": 2000,
  // Strangers and mistakes.
  "faults: garbage": 12,
  "a stranger's message in another's name: 400": 250,
  "a stranger's message of another cluster: 412": 25,
  "a stranger's message without an end: lost": 6,
  "starts refused: empty volume": 15,
  "mounted: volume of another cluster": 10,
  // Raft and the membership.
  "elections won": 180,
  "pre-votes lost": 120,
  "leaders that stepped down": 80,
  "log: leadership transfer finished": 60,
  "membership changes in a log": 800,
  "members that joined": 35,
  "operator: promote": 3,
  "operator: remove": 20,
  "operator: update": 25,
  "log: rejected stream from remote peer because it was removed": 40,
  "log: this member was removed from the cluster and is stopping": 15,
  // Storage.
  "log: repaired": 15,
  "log: created a new WAL segment": 150,
  "log: purged": 60,
  "log: saved snapshot to disk (appended)": 500,
  "log: saved snapshot to disk (rewritten)": 50,
  "log: restored rows from the index file": 40,
  "log: resume scheduled compaction": 35,
  "log: received and saved database snapshot": 30,
  "log: failed to send database snapshot": 3,
  "reads of values": 1000,
  "late reads of values": 50,
  "states installed": 25,
  "log: sending entries from the WAL to a follower": 20,
  // What only some members do.
  "log: finished peer corruption check": 200,
  "log: finished compaction hash check": 350,
  "log: initial corruption checking passed; no corruption": 25,
  "log: handing over leadership because the disk is stalled": 2,
  "lease checkpoints applied": 30,
  // Data that is wrong.
  "diverged starts: first contact": 1,
  "diverged starts: joined by another program": 1,
  "members spoiled": 6,
  "members in quarantine": 6,
  "members that rebuilt their data": 5,
  // Failovers.
  "failovers: aborted transfer": 5,
  "failovers: delayed proposals meet a former leader": 5,
  "failovers: delayed proposals meet a leader that was elected again": 5,
  "failovers: events in a row": 25,
  "failovers: leader restarted as another program": 5,
  "failovers: follower misses a failover, and gets a snapshot": 5,
  "late proposals": 40,
  "failovers: repeated writes": 450,
  "failovers: writes in order": 3000,
  "failovers: repeated writes in order": 200,
  "judged: committed requests": 10_000,
  // Stalls.
  "entries applied ahead of the WAL": 15_000,
  "failovers: a stalled follower reaches its limit": 3,
  "judged: calls during a stall": 600,
  "judged: stored states": 10_000,
  "tails replaced in a WAL": 80,
  // Clients.
  "operations of unknown outcome": 800,
  "operations refused": 400,
  "compactions applied": 1000,
  "leases ended": 500,
  "races with an expiry": 300,
  "watchers that start in the past": 700,
  "watch responses: compacted": 100,
  "watch responses: progress": 700,
  // Users.
  "changes of users and roles": 140,
  "logins": 100,
  "logins refused": 60,
  "operations without permission": 250,
  "watchers ended: etcdserver: permission denied": 80,
  // What the checkers found to judge.
  "judged: access: answers": 1200,
  "judged: access: logins": 120,
  "judged: access: refusals": 200,
  "judged: access: watchers whose right ended": 50,
  "judged: leases: expiries": 400,
  "judged: leases: expiries judged late or not": 150,
  "judged: leases: keys attached": 350,
  "judged: linearizability: operations": 7000,
  "judged: log matching: entries seen in two logs": 25_000,
  "judged: revisions: old reads": 1000,
  "judged: revisions: outcomes resolved": 140,
  "judged: state hash: hashes of two members": 600,
  "judged: watches: events": 7000,
  "judged: watches: resumptions": 600,
};

/**
 * About a tenth of what is usual, since few seeds have each feature. Deployments recognize holds, actions and advice by
 * the product's wording, and skip a check whose precondition is missing. Either can turn a check off unnoticed.
 */
const DEPLOYMENTS: Minimums = {
  // Limits that were reached.
  "bulk: written": 900,
  "bulk: RESOURCE_EXHAUSTED": 180,
  // The operator.
  "advice followed: delete and compact": 2,
  "advice followed: enlarge the volume": 1,
  "advice followed: recover": 0.9,
  "advice followed: resolve a conflict": 2,
  // The autopilot.
  "log: autopilot action: promote": 16,
  "log: autopilot action: remove": 6,
  "log: autopilot action: set_aside": 5,
  // What the checks found to judge.
  "holds tested in isolation": 0.8,
  "leases, watches and transactions checked": 120,
  "old disks, stale reads checked": 4,
  "outdated responses of a DNS cache": 100,
  "restores from a damaged backup: refused": 12,
  "restores to a revision": 0.9,
  "restores to a time": 4,
  "rollback: exit code 0": 0.8,
  "rollbacks that left a concurrent write alone": 2,
  "trial: reverted member": 2,
};

const PROGRAMS: Readonly<Record<string, number>> = {
  "Observe: states that were compared": 300,
  "calls of a token function that misbehaves": 200,
  "compared with the store": 50,
  "failover: calls that ended": 200,
  "failover: locks that had to survive": 10,
  "failover: observers behind the balancer": 40,
  "failover: observers with all URLs": 15,
  "observers that became current again": 15,
  "watch event: reset": 30,
  "writes that were told maybe, and were applied": 50,
  "writes that were told no, and were not applied": 30,
};

/** Fewer seeds than that say nothing. */
const SEEDS_MIN = { members: 100, deployments: 50, programs: 100 };

/** What was met too seldom, as texts. */
export function checkMinimums(world: WorldChoice, coverage: Coverage, seedCount: number): string[] {
  const lacksFeatures = world.kind === "deployments" && world.features.length < Object.keys(FEATURES).length;
  const lacksLives = world.kind === "members" && world.lives !== undefined;
  if (seedCount < SEEDS_MIN[world.kind] || lacksFeatures || lacksLives) return [];
  const missing: string[] = [];
  for (
    const [name, minimum] of Object.entries(
      { members: MEMBERS, deployments: DEPLOYMENTS, programs: PROGRAMS }[world.kind],
    )
  ) {
    const needed = Math.max(1, Math.floor(minimum * seedCount / 100));
    const count = coverage.counts.get(name) ?? 0;
    if (count < needed) missing.push(`${name}: ${count}, at least ${needed} in ${seedCount} seeds`);
  }
  return missing;
}
