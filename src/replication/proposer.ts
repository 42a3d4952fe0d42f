import { EntryType, type Fence, fenceOf, type Message, MessageType } from "../cluster/raft/mod.ts";
import { INBOX_SIZE_MAX } from "./inbox.ts";
import type { LeaderLink } from "./stages.ts";
import { LeaderlessQueue } from "./leaderless_queue.ts";
import type { LogWriter } from "./log_writer.ts";
import type { DriverParts } from "./parts.ts";

/**
 * Bytes of a follower's proposals that may be in flight. After an election the follower would otherwise send all that
 * have waited at once, and its stream or the leader's inbox would drop some. Four followers share that inbox.
 */
const FORWARD_WINDOW_SIZE = INBOX_SIZE_MAX / 4;

/** Gives Raft the proposals of this member's clients and those that other members forward. */
export class Proposer {
  readonly #parts: DriverParts;
  readonly #log: LogWriter;
  readonly #forwarded = new LeaderlessQueue();
  readonly #ofLeader: Uint8Array[] = [];

  constructor(parts: DriverParts, log: LogWriter) {
    this.#parts = parts;
    this.#log = log;
  }

  /**
   * Queues a proposal that only a leader may make: the revocation of an expired lease, or a checkpoint of leases. Both
   * rest on the leader's timers, so they are never forwarded or repeated. The next turn drops the proposal unless this
   * member leads.
   */
  addAsLeader(data: Uint8Array): void {
    this.#ofLeader.push(data);
  }

  /**
   * Intercepts a forwarded proposal that Raft would drop now, or that must be checked first. Returns false if the
   * caller should pass the message to Raft.
   */
  hold(message: Message, nowMs: number): boolean {
    const { raft, leadership, reconfiguration, admission } = this.#parts;
    if (message.type !== MessageType.PROPOSAL) return false;
    const hasLeader = leadership.takesProposals;
    // Raft forwards the proposal to the leader, or drops it if its fence (the only term in which it may be appended)
    // has passed.
    if (hasLeader && raft.role !== "leader") return false;
    if (reconfiguration.take(message)) return true;
    if (hasLeader && !admission.isLimited) {
      // First propose those that were queued during an aborted leadership transfer, so that this one cannot overtake
      // them.
      this.#forwarded.release(nowMs, this.#propose);
      return false;
    }
    // Entries are admitted one by one, since different writes share a message. An entry that cannot be held is dropped,
    // as if the network had lost it.
    const fence = fenceOf(message);
    for (const entry of message.entries) {
      if (hasLeader && admission.admitProposal(entry)) this.#propose(entry.data, fence);
      else this.#forwarded.hold(entry.data, fence, nowMs);
    }
    return true;
  }

  /**
   * Proposes what is queued, once a leader accepts proposals and this member's WAL has a hard state. A new member
   * publishes its name by a proposal. If it then crashed with an empty WAL, it would look like a member that has lost
   * its disk, and could never start again.
   */
  propose(nowMs: number): void {
    const { raft, leadership, sender, reconfiguration, admission, holdsWrites } = this.#parts;
    this.#proposeAsLeader();
    if (!leadership.takesProposals || !this.#log.hasBegun) return;
    if (raft.role !== "leader" || !admission.isLimited) this.#forwarded.release(nowMs, this.#propose);
    if (sender.isReviewDue(nowMs)) sender.review(nowMs, this.#link());
    if (!holdsWrites(nowMs) && sender.hasQueued) sender.drain(nowMs, this.#link());
    reconfiguration.propose();
  }

  #link(): LeaderLink {
    const { raft, honorsFences } = this.#parts;
    const { term } = raft;
    const isLeader = raft.role === "leader";
    const isFenced = isLeader || honorsFences(raft.leader);
    const windowSize = isLeader ? Infinity : FORWARD_WINDOW_SIZE;
    return { term, isFenced, isRemote: !isLeader, windowSize, propose: this.#propose };
  }

  /**
   * Gives Raft a proposal. A fenced one that another member has forwarded is never forwarded again: it was sent to this
   * member as the leader of the fence's term, and a term has no other leader.
   */
  readonly #propose = (data: Uint8Array, fence: Fence | undefined): boolean =>
    this.#parts.raft.propose(data, EntryType.NORMAL, fence);

  #proposeAsLeader(): void {
    if (this.#ofLeader.length === 0) return;
    const ofLeader = this.#ofLeader.splice(0);
    if (this.#parts.leadership.isLeading) { for (const data of ofLeader) this.#parts.raft.propose(data); }
  }
}
