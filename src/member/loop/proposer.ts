import { type Message, MessageType, type Raft } from "../../cluster/raft/mod.ts";
import type { Copies } from "../database/mod.ts";
import { LeaderlessQueue } from "./leaderless_queue.ts";
import type { Leadership } from "../leadership/mod.ts";
import type { LogWriter } from "./log_writer.ts";
import type { PendingProposals } from "../core/mod.ts";
import type { Capacity } from "../space/mod.ts";
import type { Reconfiguration } from "../cluster/mod.ts";

export interface ProposerParts {
  readonly raft: Raft;
  readonly leadership: Leadership;
  readonly log: LogWriter;
  readonly proposals: PendingProposals;
  readonly capacity: Capacity;
  readonly copies: Copies;
  readonly reconfiguration: Reconfiguration;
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
    const hasLeader = leadership.takesProposals;
    // The proposal is forwarded to the leader.
    if (hasLeader && raft.role !== "leader") return false;
    if (reconfiguration.take(message)) return true;
    if (message.type !== MessageType.PROPOSAL || (hasLeader && !capacity.isLimited)) return false;
    // A delete may share its message with puts. What cannot be held is dropped, and its client times out.
    for (const entry of message.entries) {
      if (hasLeader && capacity.admitProposal(entry)) raft.propose(entry.data);
      else this.#forwarded.hold(entry.data, nowMs);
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
    if (raft.role !== "leader" || !capacity.isLimited) this.#forwarded.release(nowMs, (data) => raft.propose(data));
    if (!copies.throttleWrites(nowMs)) proposals.drain((data) => raft.propose(data));
    reconfiguration.propose();
  }

  #proposeAsLeader(): void {
    if (this.#ofLeader.length === 0) return;
    const ofLeader = this.#ofLeader;
    this.#ofLeader = [];
    if (this.#parts.leadership.isLeading) { for (const data of ofLeader) this.#parts.raft.propose(data); }
  }
}
