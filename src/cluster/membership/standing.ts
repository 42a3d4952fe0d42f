import type { ClusterHistory, LogPosition } from "./history.ts";

/** What `member/history` holds (frozen). */
export interface HistoryRecord {
  readonly history: ClusterHistory;
  /**
   * A random token for each recent start of an only voter, the newest last. Members pass them on, so a disk from the past
   * whose newest token the others know has accepted no write since.
   */
  readonly starts: readonly string[];
  /** Why this data must not be served. It stays in force while the evidence is out of reach. */
  readonly supersededBy?: string | undefined;
}

export interface ListedMember {
  readonly id: string;
  /** Empty until a member that joined has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

/** Where the data of one member stands. On the peer port it is this object as JSON (frozen). IDs are hexadecimal. */
export interface Standing extends HistoryRecord {
  readonly memberId: string;
  readonly term: number;
  /** The end of its log. */
  readonly last: LogPosition;
  /** No later entry of its log is a client's write. */
  readonly lastWrite: LogPosition;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly members: readonly ListedMember[];
  /** Its log has a membership change that `members` does not show yet. */
  readonly isChanging: boolean;
}

/** The history that a member's data belongs to, and how far it has come. Valid until the member stops. */
export interface OpenedData {
  readonly file: {
    readonly record: HistoryRecord;
    /** Resolves once the change is durable. */
    update(change: (record: HistoryRecord) => Partial<HistoryRecord>): Promise<void>;
  };
  standing(): Standing;
  removedIds(): string[];
  /** The last entry that a member has acknowledged to this one; undefined unless this one leads. */
  acknowledgedBy(id: string): number | undefined;
}
