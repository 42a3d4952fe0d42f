import { assert } from "../../base/assert.ts";
import type { RaftLog } from "./log.ts";
import type { ConfState, HardState } from "./types.ts";

/**
 * The maximum size of the entries in one message between members (etcd's value); the rest goes into the next message.
 */
const RAFT_MESSAGE_SIZE_MAX = 1024 * 1024;
/**
 * The maximum number of appends in flight to one member (etcd's value). At the limit, the next append waits for an
 * acknowledgement or a heartbeat.
 */
const RAFT_INFLIGHT_MESSAGES_MAX = 512;

export interface RaftOptions {
  /** This member's ID. */
  readonly id: bigint;
  /** The newest entries of the log on disk. All are durable. */
  readonly log: RaftLog;
  readonly hardState: HardState;
  readonly confState: ConfState;
  /** The last entry that the state machine already holds. */
  readonly applied: number;
  /**
   * A random integer from 0 to `limit` - 1. Members must draw different numbers. Otherwise they campaign at the same
   * time, again and again, and split the votes.
   */
  readonly random: (limit: number) => number;

  /**
   * Ticks without a leader after which a voter campaigns. The actual number is drawn at random each time, between this
   * and twice as many.
   */
  readonly electionTicks: number;
  /** Ticks between two heartbeats. Default 1, as in etcd. */
  readonly heartbeatTicks?: number;
  /**
   * Ask the other members before starting an election. Otherwise a member that was cut off returns with a higher term
   * and deposes a working leader. Default: no.
   */
  readonly preVote?: boolean;
  /**
   * A leader that a quorum does not respond to steps down; votes are refused while a leader is heard of. Default: no.
   */
  readonly checkQuorum?: boolean;
  /**
   * How a leader makes sure that it still leads before it responds to a read: "safe" asks a quorum, "lease" trusts the
   * clocks and needs `checkQuorum`. Default "safe".
   */
  readonly readMode?: "safe" | "lease";
  /**
   * A leader that is removed, or made a learner, steps down at once. Default: no, it leads until another is elected.
   */
  readonly stepDownOnRemoval?: boolean;
  /** Followers pass proposals on to their leader. Default: yes. */
  readonly forwardsProposals?: boolean;
  /**
   * A leader refuses a membership change while another is not applied yet, and one that does not fit the configuration.
   * Default: yes. Without this check, the application has to make sure that the change is possible when it is applied.
   */
  readonly checksConfChanges?: boolean;
  /**
   * Committed entries are handed out before they are durable here. The driver must then save no state that is ahead of
   * `Raft.durableIndex`, and must not compact the log beyond that index. Default: no.
   */
  readonly appliesBeforeDurable?: boolean;
  /** Replication continues while a follower's disk is stalled (see receipts.ts). Default: no, as in etcd. */
  readonly usesReceipts?: boolean;

  /** The maximum size of the committed entries handed out and not yet applied. One entry is always allowed. */
  readonly committedSizeMax: number;
  /** The maximum size of the entries in one message (at least one entry is sent). Default: `RAFT_MESSAGE_SIZE_MAX`. */
  readonly messageSizeMax?: number;
  /** The maximum size of the data proposed and not yet applied (one proposal always fits). Default: no limit. */
  readonly uncommittedSizeMax?: number;
  /** The maximum number of appends in flight to one member. Default: `RAFT_INFLIGHT_MESSAGES_MAX`. */
  readonly inflightMessagesMax?: number;
  /** The maximum size of the entries in flight to one member; the last append may exceed it. Default 0: no limit. */
  readonly inflightBytesMax?: number;
}

export type Settings = Required<RaftOptions>;

/** The options with their defaults. */
export function completeOptions(options: RaftOptions): Settings {
  const settings = {
    heartbeatTicks: 1,
    preVote: false,
    checkQuorum: false,
    readMode: "safe" as const,
    stepDownOnRemoval: false,
    forwardsProposals: true,
    checksConfChanges: true,
    appliesBeforeDurable: false,
    usesReceipts: false,
    messageSizeMax: RAFT_MESSAGE_SIZE_MAX,
    uncommittedSizeMax: Infinity,
    inflightMessagesMax: RAFT_INFLIGHT_MESSAGES_MAX,
    inflightBytesMax: 0,
    ...options,
  };
  assert(settings.id !== 0n, "a member has an id");
  assert(settings.heartbeatTicks > 0, "there is time between heartbeats");
  assert(settings.electionTicks > settings.heartbeatTicks, "several heartbeats fit into an election timeout");
  assert(settings.committedSizeMax > 0, "something can be handed out");
  assert(settings.inflightMessagesMax > 0, "something can be sent");
  assert(settings.readMode === "safe" || settings.checkQuorum, "a lease is kept by checking the quorum");
  return settings;
}
