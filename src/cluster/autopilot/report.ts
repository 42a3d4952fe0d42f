/** What a member says of itself. On the peer port it is this object as JSON (frozen; fields may be added). IDs are hexadecimal. */

import type { ListedMember, Standing } from "../membership/mod.ts";

export interface Report {
  /** Random, drawn when the data directory was found empty. A disk that joins uses it as its member ID. */
  readonly disk: string;
  /** Random for each process, which tells copies of one disk apart. Earlier releases have none. */
  readonly instance?: string | undefined;
  readonly name: string;
  /** The peer URL that it advertises now. */
  readonly peerUrl: string;
  /** The number of voters that it is configured for. */
  readonly size: number;
  readonly priority: number;
  /** Recently its disk has stalled, or its disk or memory was full. That, and not the configuration, has made `priority` 0. */
  readonly hasStalled?: boolean | undefined;
  /** "starting": it has durably decided to found or join a cluster, or is opening its data. */
  readonly stage: "empty" | "starting" | "member";
  /** While empty, the plan that it has promised. Later, the plan by which it founded its cluster. */
  readonly plan?: Plan | undefined;
  /** While empty, the ID of the cluster that it asks to be added to. */
  readonly joins?: string | undefined;
  /** It keeps the data of an earlier membership, set aside. Data that was never used does not count. */
  readonly wasMember: boolean;
  readonly backup: BackupState;
  readonly restoresIfEmpty: boolean;
  /** Present in the stage "member". */
  readonly cluster?: ClusterReport | undefined;
  /** Present once it has opened its data. */
  readonly data?: DataReport | undefined;
}

export interface DataReport extends Standing {
  /**
   * "held": it takes no part in Raft, and decides again in every round. "stopped": the same, until it is restarted.
   * "serving": it runs, and has had a leader in the last few seconds.
   */
  readonly state: "held" | "stopped" | "running" | "serving";
}

/** What `--backup-to` holds, or `--restore-from` if that is nothing. "none": neither is set. "unknown": not read yet, or unreadable. */
export type BackupState = "none" | "unknown" | "empty" | "present";

export interface Plan {
  /** Random, so that two clusters at the same addresses differ. */
  readonly token: string;
  /** The first one is the coordinator, which alone decides whether the plan is executed. */
  readonly founders: readonly Founder[];
  /** The coordinator restores the backup as a single member, and the others join it. */
  readonly restores: boolean;
}

export type Founder = Pick<Report, "disk" | "name" | "peerUrl">;

export interface ClusterReport {
  readonly clusterId: string;
  readonly memberId: string;
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  /** It has caught up since its start, is not quarantined, and its disk works. */
  readonly isReady: boolean;
  readonly appliedIndex: number;
  /** Empty until a member that joins has heard from the leader. */
  readonly members: readonly ListedMember[];
  /** IDs that the cluster has removed; at least that of the member that asked, if it is one. */
  readonly removed: readonly string[];
  /** The members with which it exchanges Raft messages. Releases up to 0.5.0 do not say. */
  readonly connectedIds?: readonly string[] | undefined;
  /** From a leader: the last entry that the member that asked has acknowledged. */
  readonly acknowledged?: number | undefined;
}
