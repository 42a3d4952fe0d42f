import { EntryType, type Message, MessageType, type Raft } from "../../cluster/raft/mod.ts";
import type { Copies } from "../database/mod.ts";
import { LeaderlessQueue } from "./leaderless_queue.ts";
import type { Leadership } from "../leadership/mod.ts";
import type { LogWriter } from "./log_writer.ts";
import { INBOX_SIZE_MAX, type Outlet, type PendingProposals } from "../core/mod.ts";
import type { Capacity } from "../space/mod.ts";
import type { Reconfiguration } from "../cluster/mod.ts";

/**
 * Bytes of a follower's proposals that may be on their way. After an election it would otherwise send all that have waited at once,
 * and its stream or the leader's inbox would drop some. Four followers share that inbox.
 */
const FORWARD_WINDOW_SIZE = INBOX_SIZE_MAX / 4;

export interface ProposerParts {
  readonly raft: Raft;
  readonly leadership: Leadership;
  readonly log: LogWriter;
  readonly proposals: PendingProposals;
  readonly capacity: Capacity;
  readonly copies: Copies;
  readonly reconfiguration: Reconfiguration;
  /** See Transport.honorsFences. */
  readonly honorsFences: (id: bigint) => boolean;
}

/** Hands raft all that is to enter the log: what clients of this member ask for, and what other members pass on. */
export class Proposer {
  readonly #parts: ProposerParts;
  readonly #forwarded = new LeaderlessQueue();
  #ofLeader: Uint8Array[] = [];

  constructor(parts: ProposerParts) {
    this.#parts = parts;
  }

  /** Proposes at the next turn if this member leads then; else drops it, since only a leader may decide it. */
  addAsLeader(data: Uint8Array): void {
    this.#ofLeader.push(data);
  }

  /** Keeps a message for later: raft would refuse it now, or it has to be judged before. False: it is raft's. */
  hold(message: Message, nowMs: number): boolean {
    const { raft, leadership, reconfiguration, capacity } = this.#parts;
    if (message.type !== MessageType.PROPOSAL) return false;
    const hasLeader = leadership.takesProposals;
    // Raft forwards the proposal to the leader, or drops it if its fence is an earlier term.
    if (hasLeader && raft.role !== "leader") return false;
    if (reconfiguration.take(message)) return true;
    if (hasLeader && !capacity.isLimited) {
      // Proposals that have waited for a transfer that was aborted must not be overtaken.
      this.#forwarded.release(nowMs, this.#proposeForwarded);
      return false;
    }
    // A delete may share its message with puts. What cannot be held is dropped, and its client times out.
    for (const entry of message.entries) {
      if (hasLeader && capacity.admitProposal(entry)) this.#proposeForwarded(entry.data, message.term);
      else this.#forwarded.hold(entry.data, message.term, nowMs);
    }
    return true;
  }

  /**
   * Proposals wait for a leader that takes them, and until this member has a log. A member that has just joined tells the
   * others its name by a proposal. If it lost its power before its log has begun, they would take it for one that has lost
   * its disk, and it could never start again (see joining).
   */
  propose(nowMs: number): void {
    const { raft, leadership, log, proposals, reconfiguration, capacity, copies } = this.#parts;
    this.#proposeAsLeader();
    if (!leadership.takesProposals || !log.hasBegun) return;
    if (raft.role !== "leader" || !capacity.isLimited) this.#forwarded.release(nowMs, this.#proposeForwarded);
    if (!copies.throttleWrites(nowMs) && proposals.hasQueued) proposals.drain(nowMs, this.#outlet());
    reconfiguration.propose();
  }

  #outlet(): Outlet {
    const { raft, honorsFences } = this.#parts, { term } = raft, isLeader = raft.role === "leader";
    const isFenced = isLeader || honorsFences(raft.leader);
    const propose = (data: Uint8Array): boolean => raft.propose(data, EntryType.NORMAL, isFenced ? term : 0);
    return { term, isFenced, windowSize: isLeader ? Infinity : FORWARD_WINDOW_SIZE, propose };
  }

  /** A term has one leader. So a member that was sent a fenced proposal, and has a leader in that term, is that leader. */
  readonly #proposeForwarded = (data: Uint8Array, fence: number): void => {
    this.#parts.raft.propose(data, EntryType.NORMAL, fence);
  };

  #proposeAsLeader(): void {
    if (this.#ofLeader.length === 0) return;
    const ofLeader = this.#ofLeader;
    this.#ofLeader = [];
    if (this.#parts.leadership.isLeading) { for (const data of ofLeader) this.#parts.raft.propose(data); }
  }
}
