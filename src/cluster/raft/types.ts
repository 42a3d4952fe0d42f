/**
 * Raft's own values, with the names and numbers of raftpb (frozen: on disk and on the wire). Member ids are uint64, 0n
 * = none.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";

export const EntryType = { NORMAL: 0, CONF_CHANGE: 1, CONF_CHANGE_V2: 2 } as const;
export type EntryType = typeof EntryType[keyof typeof EntryType];

/** One position of the log. `data` is never changed once the entry exists; an empty one is a leader's no-op. */
export interface Entry {
  readonly term: number;
  readonly index: number;
  readonly type: EntryType;
  readonly data: Uint8Array;
  /**
   * What the state machine has already derived from `data`. It is neither stored nor sent, and Raft only copies it from
   * a proposal to its entry.
   */
  decoded?: unknown;
}

export const NO_ENTRIES: readonly Entry[] = [];

/**
 * The term and the vote in it, which must be durable before a vote or an acknowledgement leaves, and the commit index,
 * which is a hint only.
 */
export interface HardState {
  readonly term: number;
  readonly vote: bigint;
  readonly commit: number;
}

/** The membership that is in effect at a log position. */
export interface ConfState {
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  readonly votersOutgoing: readonly bigint[];
  readonly learnersNext: readonly bigint[];
  readonly autoLeave: boolean;
}

export const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

/** Whether a configuration knows the member, in whatever role. */
export function isMember({ voters, learners, votersOutgoing }: ConfState, id: bigint): boolean {
  return voters.includes(id) || learners.includes(id) || votersOutgoing.includes(id);
}

export const ConfChangeType = { ADD_NODE: 0, REMOVE_NODE: 1, UPDATE_NODE: 2, ADD_LEARNER_NODE: 3 } as const;
export type ConfChangeType = typeof ConfChangeType[keyof typeof ConfChangeType];

/** A simple membership change. A `memberId` of 0n marks a refused change, which has no effect. */
export interface ConfChange {
  readonly type: ConfChangeType;
  readonly memberId: bigint;
}

export const ConfChangeTransition = { AUTO: 0, JOINT_IMPLICIT: 1, JOINT_EXPLICIT: 2 } as const;
export type ConfChangeTransition = typeof ConfChangeTransition[keyof typeof ConfChangeTransition];

/**
 * Several membership changes as one. AUTO takes the simple way for a single change and joint consensus for more;
 * JOINT_EXPLICIT stays in the joint configuration until a change without `changes` leaves it.
 */
export interface ConfChangeV2 {
  readonly transition: ConfChangeTransition;
  readonly changes: readonly ConfChange[];
}

/** The state machine at one log position. `data` is the application's; Raft never looks into it. */
export interface Snapshot {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly data: Uint8Array;
}

/** Numbers are raftpb's. Those marked local never travel between members. */
export const MessageType = {
  /** HUP and BEAT are local. They are unused, because `tick` and the driver call functions instead. */
  HUP: 0,
  BEAT: 1,
  PROPOSAL: 2,
  APPEND: 3,
  APPEND_RESPONSE: 4,
  VOTE: 5,
  VOTE_RESPONSE: 6,
  SNAPSHOT: 7,
  HEARTBEAT: 8,
  HEARTBEAT_RESPONSE: 9,
  /** The next three types are local. */
  UNREACHABLE: 10,
  SNAPSHOT_STATUS: 11,
  CHECK_QUORUM: 12,
  TRANSFER_LEADER: 13,
  TIMEOUT_NOW: 14,
  READ_INDEX: 15,
  READ_INDEX_RESPONSE: 16,
  PRE_VOTE: 17,
  PRE_VOTE_RESPONSE: 18,
  /** The STORAGE types are local, between a member and its storage. */
  STORAGE_APPEND: 19,
  STORAGE_APPEND_RESPONSE: 20,
  STORAGE_APPLY: 21,
  STORAGE_APPLY_RESPONSE: 22,
  FORGET_LEADER: 23,
} as const;
export type MessageType = typeof MessageType[keyof typeof MessageType];

export const NO_MEMBER = 0n;
/** The sender of acknowledgements from this member's own storage, in place of a member's id. */
export const APPEND_THREAD = 0xffff_ffff_ffff_ffffn;
export const APPLY_THREAD = 0xffff_ffff_ffff_fffen;

/**
 * A message between members, or from this member's own storage to its Raft. What each field means depends on the type;
 * fields without a meaning are zero or empty. `term` 0 stands for: outside of any term.
 *
 * `index` and `logTerm` name a position of the log: the one before `entries` in APPEND, the last one in VOTE, the
 * acknowledged one in APPEND_RESPONSE. In an APPEND_RESPONSE with `reject`, `index` is the refused position, and
 * `rejectHint` and `logTerm` name the position at which the logs may agree. For heartbeats, see receipts.ts,
 * and for proposals, proposal.ts.
 */
export interface Message {
  readonly type: MessageType;
  readonly to: bigint;
  readonly from: bigint;
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly commit: number;
  readonly reject: boolean;
  readonly rejectHint: number;
  readonly entries: readonly Entry[];
  readonly context: Uint8Array;
  readonly snapshot: Snapshot | undefined;
}

/**
 * A message that is being made. All have the same fields in the same order, so that the JavaScript engine optimises for
 * one shape.
 */
export type Draft = { -readonly [Field in keyof Message]: Message[Field] };

export function newMessage(type: MessageType, to: bigint): Draft {
  return {
    type,
    to,
    from: NO_MEMBER,
    term: 0,
    logTerm: 0,
    index: 0,
    commit: 0,
    reject: false,
    rejectHint: 0,
    entries: NO_ENTRIES,
    context: EMPTY_BYTES,
    snapshot: undefined,
  };
}

/** Restricts when a leader may append a forwarded proposal (see proposal.ts). */
export interface Fence {
  /** The only term in which the proposal may be appended. */
  readonly term: number;
  /** A random number that identifies the sender's process. */
  readonly run: number;
  /** The proposal is dropped once the leader has appended one of the same run with a higher epoch. */
  readonly epoch: number;
}

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** A member's current view of who leads. It is not durable. */
export interface SoftState {
  readonly leader: bigint;
  readonly role: Role;
}

/** The response to `readIndex`: once `index` is applied here, a read sees all that was committed when it was asked. */
export interface ReadState {
  readonly index: number;
  /** The request's own context. */
  readonly context: Uint8Array;
}

/**
 * Everything that Raft wants done, as one value (raft's asynchronous-storage contract):
 * 1. send `messages`; they need not wait, except that a VOTE waits for the append of its own Ready: the other members
 *    may elect this one, and if it then restarted without having saved the term, it could lead the same term a second
 *    time;
 * 2. append `entries`, then `hardState`, to the log; make them durable if `mustSync`. Several Readys may be merged into
 *    one append, in order. A `snapshot` takes the place of the log before its entries, and of the state machine: once
 *    it is installed and durable, entries handed out before it must not be applied any more;
 * 3. only once that append is durable, step or send each of `appendResponses`, in order;
 * 4. apply `committedEntries` in order, then call `applied`;
 * 5. `readStates` are the results of earlier calls of `readIndex`.
 */
export interface Ready {
  readonly softState: SoftState | undefined;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  readonly snapshot: Snapshot | undefined;
  readonly mustSync: boolean;
  readonly messages: readonly Message[];
  readonly appendResponses: readonly Message[];
  readonly committedEntries: readonly Entry[];
  readonly readStates: readonly ReadState[];
}
