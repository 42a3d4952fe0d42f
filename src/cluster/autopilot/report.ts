/**
 * The state that a member reports to its peers. On the peer port it is this object as JSON (frozen; fields may be
 * added). IDs are hexadecimal.
 */

import type { ListedMember, Standing } from "../membership/mod.ts";

export interface Report {
  /** A random ID, drawn when the data directory was found empty. A disk that joins uses it as its member ID. */
  readonly disk: string;
  /** A random ID of the process, which tells copies of one disk apart. */
  readonly instance: string;
  readonly name: string;
  /** The peer URL that the member currently advertises. */
  readonly peerUrl: string;
  /** The number of voters that the member is configured for. */
  readonly size: number;
  /**
   * The peer URLs of the members that `--cluster-peers` lists, sorted. An entry that has never responded stands for
   * itself. Undefined under one DNS name for all members.
   */
  readonly listed?: readonly string[] | undefined;
  /** The entries of `--cluster-peers` as URLs, sorted. Present whenever `listed` is. */
  readonly entries?: readonly string[] | undefined;
  readonly priority: number;
  /** True if `priority` is 0 because of a recent disk stall, full disk or full memory, and not by configuration. */
  readonly hasStalled?: boolean | undefined;
  /** "starting": the member has durably decided to found or join a cluster, or is opening its data. */
  readonly stage: "empty" | "starting" | "member";
  /** The plan that an empty member has promised, or the plan by which a started member founded its cluster. */
  readonly plan?: Plan | undefined;
  /** The ID of the cluster that an empty member asks to be added to. */
  readonly joins?: string | undefined;
  /** Whether the disk has set-aside data of an earlier membership. Data that was never used does not count. */
  readonly wasMember: boolean;
  readonly backup: BackupState;
  readonly restoresIfEmpty: boolean;
  /** The member's view of its cluster. Present when `stage` is "member". */
  readonly cluster?: ClusterReport | undefined;
  /** Present once the member has opened its data. */
  readonly data?: DataReport | undefined;
}

export interface DataReport extends Standing {
  /**
   * - "held": the member takes no part in Raft, and decides again in every round.
   * - "stopped": it takes no part in Raft until it is restarted.
   * - "serving": it runs, and has had a leader in the last few seconds.
   */
  readonly state: "held" | "stopped" | "running" | "serving";
}

/**
 * Whether there is a backup at `--backup-to` or, failing that, at `--restore-from`. "none" means that neither flag is
 * set, and "unknown" that the backup is unreadable or has not been read yet.
 */
export type BackupState = "none" | "unknown" | "empty" | "present";

export interface Plan {
  /** A random cluster token, so that two clusters that are founded at the same addresses differ. */
  readonly token: string;
  /** The new cluster's members. The first is the coordinator, which alone decides whether the plan is executed. */
  readonly founders: readonly Founder[];
  /** If true, the first founder restores the backup as a single member, and the other founders join it. */
  readonly restores: boolean;
}

export type Founder = Pick<Report, "disk" | "name" | "peerUrl">;

export interface ClusterReport {
  readonly clusterId: string;
  readonly memberId: string;
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  /** Whether the member counts towards a quorum: it has no impairment that says otherwise. */
  readonly isReady: boolean;
  /** How long the member's current WAL write has been stalled. */
  readonly stalledMs: number;
  readonly appliedIndex: number;
  /** The cluster's member list. On a joining member, it is empty until that member has heard from the leader. */
  readonly members: readonly ListedMember[];
  /** IDs of removed members. The list may be partial, but includes the requesting member if that was removed. */
  readonly removed: readonly string[];
  /** The peers with which the member exchanges Raft messages. */
  readonly connectedIds: readonly string[];
  /** The index of the last entry that the requesting member has acknowledged. Only a leader sets it. */
  readonly acknowledged?: number | undefined;
}
