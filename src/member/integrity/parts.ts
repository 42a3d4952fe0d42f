/** The dependencies of this folder's classes. `assemble.ts` gives all of them the same object. */
import type { FailoverLog, Incarnation, OpenedData } from "../../cluster/membership/mod.ts";
import type { HashKind, KeyValueHash, Store } from "../../state/mvcc/mod.ts";
import type { Common, CorruptionOptions } from "../common/mod.ts";
import type { Checkpointer } from "../database/mod.ts";
import type { KvHashError } from "./kv_hash.ts";
import type { Lineage } from "./lineage.ts";
import type { PositionedStore, StatePosition } from "./position.ts";

/** A hash, and the revision of the store that it was taken from. */
export interface KvHash extends KeyValueHash {
  readonly revision: number;
}

/** Why a peer reported no hash; undefined: it did not respond. */
export type PeerHashError = Exclude<KvHashError, "unreadable"> | "cluster_id_mismatch" | undefined;

/**
 * A member's response to the report that its data differs. "refused": it cannot repair itself; "unknown": report it
 * again.
 */
export type RepairResponse = "accepted" | "refused" | "unknown";

/**
 * What a member reports about its initial state and its Raft log. It is sent as JSON on the peer port and with
 * snapshots, so its format is frozen.
 */
export interface OriginReport {
  /** Describes the state that the member was restored from; empty if it started without data. */
  readonly origin: string;
  readonly hasJoined: boolean;
  readonly history: Incarnation;
  readonly log: FailoverLog;
  readonly revision: number;
}

/** Requests to peers. None rejects; "other_program" comes from a member that runs etcd. */
export interface IntegrityRequests {
  hashKv(to: bigint, revision: number): Promise<KvHash | PeerHashError>;
  hashRows(to: bigint, revision: number): Promise<KvHash | PeerHashError | "other_program">;
  position(to: bigint): Promise<StatePosition | undefined>;
  /** Fetches a peer's origin. With `invites`, the peer fetches this member's in return. */
  origin(to: bigint, invites: boolean): Promise<OriginReport | "other_program" | undefined>;
  repair(to: bigint): Promise<RepairResponse>;
  /** Has a peer send its database. Resolves to the index of the last entry in it, or to why it did not arrive. */
  database(from: bigint): Promise<number | string>;
}

/** Calls into the parts of the member that are assembled later. */
export interface IntegrityLinks {
  readonly checkpointer: Checkpointer;
  readonly data: OpenedData;
  readonly ask: IntegrityRequests;
  /** Whether a peer can be reached now. */
  readonly isActive: (id: bigint) => boolean;
  /** Transfers the leadership, if this member has it. */
  readonly handOver: () => Promise<void>;
  /** Called after a rebuild has replaced the state. */
  readonly onInstalled: () => void;
  readonly onFatal: (reason: Error) => void;
}

export interface IntegrityParts extends Common, IntegrityLinks {
  readonly settings: Required<CorruptionOptions>;
  readonly lineage: Lineage;
  /** Resolves when peers can be reached, and repairs may begin. */
  readonly whenStarted: Promise<void>;
  readonly peerIds: () => bigint[];
  /** Whether the log has an entry from an elected leader. */
  readonly hasJoined: () => boolean;
  /** Hashes a store at its newest revision. Resolves to undefined if that was interrupted or failed. */
  readonly hash: (store: Store, kind: HashKind) => Promise<KvHash | undefined>;
  /** The next state in which no entry is half applied. Rejects if the state is broken or replaced first. */
  readonly wholeState: () => Promise<PositionedStore>;
  /** Raises CORRUPT for a member. Resolves to false if the proposal failed. */
  readonly raiseAlarm: (id: bigint) => Promise<boolean>;
}
