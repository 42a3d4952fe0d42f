import { type Condition } from "../../base/conditions/condition.ts";
import type { FailoverLog, LogPosition, TermRange } from "./failover_log.ts";
import type { Floor } from "./floor.ts";
import type { Incarnation } from "./incarnation.ts";

/** The contents of the file `member/history` (frozen). */
export interface IncarnationRecord {
  readonly history: Incarnation;
  /**
   * Why this data is held (kept out of Raft and of service), as text; undefined if it is not. The text stands in for a
   * `hold` that is missing in an old file, or has an unknown code. 0.11.0 ignores a `hold` without it.
   */
  readonly supersededBy?: string | undefined;
  readonly hold?: Hold | undefined;
}

/** The reason why a member is held, that is, must not serve its data. */
export type Hold = Pick<Condition, "code" | "facts">;

export function isHold(value: unknown): value is Hold {
  return typeof (value as Hold | null)?.code === "string" && (value as Hold).facts instanceof Object;
}

/** An operator's decision on a hold: to serve this data after all, or to set it aside and join the cluster. */
export type Resolution = "keep" | "discard";

export interface ListedMember {
  readonly id: string;
  /** The member's name. It is empty for a member that was added but has not started yet. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

/**
 * The identity and log position of one member's data. On the peer port it is this object as JSON (frozen). IDs are
 * hexadecimal.
 */
export interface Standing extends IncarnationRecord {
  readonly memberId: string;
  readonly term: number;
  /** A summary of the member's Raft log, with one range of entries per term. */
  readonly log: FailoverLog;
  /** The position of the last entry in the member's log. */
  readonly last: LogPosition;
  /** The log has no write by a client after this position. */
  readonly lastWrite: LogPosition;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly members: readonly ListedMember[];
  /** Whether the log has a membership change that `members` does not show yet. */
  readonly isChanging: boolean;
}

/** Access to the incarnation and the log position of a member's data. Valid until the member stops. */
export interface OpenedData {
  readonly file: {
    readonly record: IncarnationRecord;
    /** Updates `record` with the fields that `change` returns, and resolves once they are durable. */
    update(change: (record: IncarnationRecord) => Partial<IncarnationRecord>): Promise<void>;
    takeResolution(): Promise<Resolution | undefined>;
  };
  readonly failover: {
    current(): FailoverLog;
    /** Records the term ranges of a peer whose snapshot may replace this member's log. */
    expectSnapshot(ranges: readonly TermRange[]): void;
    /**
     * `save` writes the failover log to disk, and `saveNewTerm` does so only if a new term has begun. Neither rejects
     * with DiskError.
     */
    save(): Promise<void>;
    saveNewTerm(): Promise<void>;
  };
  readonly floor: Floor;
  /** The peers whose logs are known to have forked from this member's. */
  readonly forkedPeers: Set<bigint>;
  standing(): Standing;
  /** Returns the last log index that the member `id` has acknowledged; undefined unless this member is the leader. */
  acknowledgedBy(id: string): number | undefined;
}
