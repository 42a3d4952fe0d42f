/** What has truly happened since the cluster was last whole. The judge decides by this what the cluster may fail to do. */

import type { Machine } from "./machine.ts";

export class Episode {
  /** Machines whose data directory was wiped or replaced. */
  readonly touched = new Set<Machine>();
  /** Checks and clean-ups that need a whole cluster. */
  readonly afterwards: (() => Promise<void> | void)[] = [];
  /** The fewest voters that the cluster was configured for. */
  sizeMin: number;
  hadResize = false;
  /** Machines were switched off before the cluster had removed their members. */
  hadAbruptShrink = false;
  /** A disk went back in time. */
  hadOldDisk = false;
  /** A clone, a restored directory or a disk of an earlier cluster was started beside the cluster. */
  hadStrangeDisk = false;
  /** An operator has replaced the cluster, by a restore or by `recover`. */
  hadReplacement = false;
  /** The machines on which that was by `recover`. */
  readonly recovered: Machine[] = [];
  /** Machines on which a snapshot or the backup was restored while the others were left running. */
  readonly restoredBeside = new Set<Machine>();
  /** A snapshot was restored as by etcdutl, so that nothing shows where its data came from. */
  hadAnonymousRestore = false;
  /** The operator has done so once already, on the advice of `status`. */
  hadOperatorRecovery = false;
  /** A process, the network or DNS failed, so that members may not have seen each other. */
  hadFault = false;
  hadStoreFault = false;
  mayHaveForkedBackup = false;
  hadWriteBurst = false;
  /** Machines whose free space another program has taken, or whose memory limit was lowered. It lasts. */
  readonly squeezed = new Set<Machine>();
  /** The names of the remedies that the operator has tried. */
  readonly followed = new Set<string>();
  /** A client or an operator has compacted the history. */
  hadCompaction = false;

  constructor(size: number) {
    this.sizeMin = size;
  }

  /** A quorum of the members has kept its disks as they were. */
  get hasIntactQuorum(): boolean {
    const isShort = this.hadAbruptShrink ? this.touched.size > 0 : 2 * this.touched.size >= this.sizeMin;
    return !this.hadReplacement && !isShort;
  }

  /** No disk lost anything, and no other data was started. */
  get isWhole(): boolean {
    return !this.hadReplacement && this.touched.size === 0;
  }

  /** The data may be in conflict or without a quorum, which only an operator can resolve. */
  get mayNeedOperator(): boolean {
    return !this.hasIntactQuorum || this.hadStrangeDisk || (this.hadOldDisk && (this.hadFault || this.hadResize));
  }

  /** All data in conflict is that of one `recover`, and of the cluster that it has replaced. */
  get hasOnlyRecovered(): boolean {
    return this.recovered.length === 1 && this.touched.size === 0;
  }

  /** Each of two sides may have begun to serve without seeing the other, and neither has to yield. */
  get mayServeOnTwoSides(): boolean {
    return this.hadAnonymousRestore || (this.hadFault && !this.hasOnlyRecovered);
  }

  /** Members may have served data that lacks acknowledged writes, without any means to know it. */
  get mayServeOldData(): boolean {
    return !this.hasIntactQuorum || ((this.hadOldDisk || this.hadStrangeDisk) && (this.hadFault || this.hadResize));
  }
}
