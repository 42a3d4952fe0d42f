/** How one world's cluster is set up: what differs from one seed to the next before anything happens. */

import type { CorruptionOptions } from "../../../src/member/mod.ts";
import type { Random } from "./random.ts";

export interface Setup {
  /** Members that the cluster begins with; one that is alone is joined by others. */
  readonly memberCount: number;
  /** All wall clocks begin with the same time; otherwise they are minutes apart. */
  readonly hasEqualClocks: boolean;
  /** The members' own timeouts of what they hear from one another. */
  readonly peerTimeoutMs: number;
  /** After so long systems give up connections on which nothing gets through. */
  readonly connectionGiveUpMs: number;
  /** Whether changes of the membership are refused while the cluster is not healthy: that is when they are dangerous. */
  readonly strictReconfigCheck: boolean;
  readonly leaseCheckpointIntervalMs: number;
  readonly corruptionChecks: CorruptionOptions | undefined;
  /** Clients are users, whose rights change. */
  readonly hasUsers: boolean;
  /** The data of one member is spoiled. */
  readonly isSpoiled: boolean;
  /** Clients reach members through the rings of a front thread. */
  readonly hasFronts: boolean;
  /** Members leave jobs and streams to other threads. */
  readonly hasStages: boolean;
  /** See refused_leader.ts and slow_return.ts. */
  readonly hasRefusedLeader: boolean;
  readonly hasSlowReturn: boolean;
  /** Some processes stand for etcd: see older_program.ts. */
  readonly hasOlderPrograms: boolean;
  /** Some processes are so slow that their turns end before their work does. */
  readonly hasSlowProcesses: boolean;
  /** Some of a leader's reads of its WAL fail, or outlast a term. */
  readonly hasFaultyWalReads: boolean;
  /** The limit on writes that wait in memory, in bytes. Half of it applies to the entries that wait for the WAL. */
  readonly backlogSizeMax: number;
  /** How many applied entries a member keeps in memory for followers that lag. */
  readonly catchUpEntries: number;
  /** See diverged_start.ts. */
  readonly startsDiverged: boolean;
  /** Bytes of a cache of a few values, on disks that read late. Undefined: only outdated values leave memory. */
  readonly valueCacheSize: number | undefined;
}

const MEMBER_COUNTS = [1, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5];

/**
 * Only compactions leave it to the member to repair itself. An alarm would be right where another member is away: then nobody can
 * tell which of the two that are left is wrong.
 */
const SPOILED_CHECKS: CorruptionOptions = {
  checksAtStart: false,
  intervalMs: 0,
  compactionIntervalMs: 1500,
  alarmsAtCompactions: false,
};

export function drawSetup(random: Random): Setup {
  const setup = {
    memberCount: random.pick(MEMBER_COUNTS),
    hasEqualClocks: random.chance(0.3),
    peerTimeoutMs: random.pick([2500, 5000]),
    connectionGiveUpMs: random.pick([4000, 10_000]),
    strictReconfigCheck: random.chance(0.6),
    leaseCheckpointIntervalMs: random.chance(0.4) ? random.pick([500, 3000]) : Infinity,
    corruptionChecks: random.chance(0.4)
      ? { checksAtStart: random.chance(0.5), intervalMs: 2500, compactionIntervalMs: 1500 }
      : undefined,
    hasUsers: random.chance(0.2),
    // A branch that leaves the seeds alone that once found something else.
    isSpoiled: random.branch("spoiler").chance(0.2),
    hasFronts: random.branch("fronts").chance(0.2),
    hasStages: random.branch("stages").chance(0.2),
    hasRefusedLeader: random.branch("refused leader").chance(0.3),
    hasSlowReturn: random.branch("slow return").chance(0.25),
    hasOlderPrograms: random.branch("older programs").chance(0.3),
    hasSlowProcesses: true,
    hasFaultyWalReads: true,
    backlogSizeMax: 8 * 1024,
    catchUpEntries: 15,
    startsDiverged: false,
    valueCacheSize: random.branch("value cache").pick([undefined, undefined, 0, 100, 400]),
  };
  // The spoiler changes values in memory, so they have to stay there.
  return setup.isSpoiled ? { ...setup, corruptionChecks: SPOILED_CHECKS, valueCacheSize: undefined } : setup;
}
