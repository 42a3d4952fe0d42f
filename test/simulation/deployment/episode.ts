/** What the simulation has done since the cluster was last whole. `exemptions.ts` says what that excuses. */

import type { Machine } from "./machine.ts";

export class Episode {
  /** Checks and clean-ups that need a whole cluster. */
  readonly afterwards: (() => Promise<void> | void)[] = [];
  /** The names of the remedies that the operator has tried. */
  readonly followed = new Set<string>();

  /** A process, the network or DNS failed, so that members may not have seen each other. */
  hadFault = false;
  hadWrongDns = false;
  hadStoreFault = false;
  hadArchiverKill = false;
  /** Clients wrote so fast that the WAL may have outrun the archiver's `--backup-hold-bytes`. */
  hadWriteBurst = false;
  hadRollback = false;
  /** A member's disk or memory was nearly used up, as its operating system sees it. */
  hadCrowdedMember = false;
  /** Machines whose free space another program has taken, or whose memory limit was lowered. It lasts. */
  readonly squeezed = new Set<Machine>();

  hadResize = false;
  /** The fewest voters that the cluster was configured for. */
  sizeMin: number;
  /** Machines were switched off before the cluster had removed their members. */
  hadAbruptShrink = false;

  /** Machines whose data directory was wiped or replaced. */
  readonly touched = new Set<Machine>();
  /** A disk went back in time, or returned. */
  hadOldDisk = false;
  /** Data was started that can contradict the cluster's: more than a minority of its own old disks. */
  hadConflict = false;
  hadClone = false;
  /** Old disks that are a quorum were started while they could not reach the intact ones. */
  hadUnseenQuorum = false;
  /** The disks are of two clusters, each of which may have writes in the backup. */
  hadTwoClusters = false;
  /** A quorum of the disks is from before a restore, a `recover` or a reverted quorum. */
  hadGivenUpQuorum = false;
  /** Members ran on empty directories, and then only some got their volumes back. */
  hadPartialReturn = false;
  /** Where `recover` was run, although the other members were only off. */
  recovered: Machine | undefined;
  /** Where a snapshot or the backup was restored while the others were left running. */
  restoredBeside: Machine | undefined;

  /** An operator has replaced the cluster, by a restore or by `recover`. */
  hadReplacement = false;
  /** It was a restore on purpose, to a state that may be older than the backup. */
  hadPlannedRestore = false;
  /** The operator has replaced it once already, on the advice of `status`. */
  hadOperatorRecovery = false;
  /** An operator has moved data away, or has decided against the backup. */
  hasGivenUpData = false;

  constructor(size: number) {
    this.sizeMin = size;
  }

  /** A quorum of the members has kept its disks as they were. */
  get hasIntactQuorum(): boolean {
    const isShort = this.hadAbruptShrink ? this.touched.size > 0 : 2 * this.touched.size >= this.sizeMin;
    return !this.hadReplacement && !isShort;
  }

  /** A member may have been out of reach, if only while its disk was replaced. */
  get hadAbsence(): boolean {
    return this.hadFault || this.hadResize || this.touched.size > 0;
  }

  /** No disk lost anything, and no other data was started. */
  get isWhole(): boolean {
    return !this.hadReplacement && this.touched.size === 0;
  }
}
