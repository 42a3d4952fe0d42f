import { isVoteRequest, type Message, MessageType, NO_MEMBER } from "../cluster/raft/mod.ts";
import type { LogWriter } from "./log_writer.ts";
import type { DriverParts } from "./parts.ts";
import type { Proposer } from "./proposer.ts";

const MESSAGES_PER_CLOCK_READING = 32;

/** Carries messages between raft and the other members. */
export class RaftMessages {
  readonly #parts: DriverParts;
  readonly #log: LogWriter;
  readonly #proposer: Proposer;
  /** The last acknowledgement of entries since the last tick. */
  #acknowledgement: Message | undefined;

  constructor(parts: DriverParts, log: LogWriter, proposer: Proposer) {
    this.#parts = parts;
    this.#log = log;
    this.#proposer = proposer;
  }

  /** Passes received messages to Raft, within the time limit of this iteration of the member's loop. */
  receive(): void {
    const { raft, inbox, admission, turn } = this.#parts;
    if (inbox.hasReports) this.#takeReports();
    for (let count = 1;; count++) {
      const message = inbox.next();
      if (message === undefined) return;
      this.#noteCommitIndex(message);
      // The leader treats a dropped append as a lost message, and probes with one append per heartbeat.
      const isDropped = message.type === MessageType.APPEND && !admission.admitAppend(message);
      if (message.type === MessageType.SNAPSHOT) this.#offerSnapshot(message);
      else if (!isDropped && !this.#proposer.hold(message, turn.startMs)) raft.step(message);
      if (count % MESSAGES_PER_CLOCK_READING === 0 && turn.isPast()) return;
    }
  }

  #takeReports(): void {
    const { raft, sender, inbox: { snapshotReports, unreachable, gone } } = this.#parts;
    for (const { id, hasArrived } of snapshotReports.splice(0)) raft.reportSnapshot(id, hasArrived);
    for (const id of unreachable) {
      raft.reportUnreachable(id);
      // A member that has lost its leader may still have proposals on the way to it.
      if (id === raft.leader || raft.leader === NO_MEMBER) sender.onInterrupted();
    }
    for (const id of gone) raft.reportGone(id);
    unreachable.clear();
    gone.clear();
  }

  /** Records the leader's commit index. A heartbeat's `commit` is not used: it is capped at what was acknowledged. */
  #noteCommitIndex({ type, term, index, commit, snapshot }: Message): void {
    const { raft, statistics } = this.#parts;
    if (term < raft.term) return;
    if (type === MessageType.APPEND) statistics.announcedCommitIndex = commit;
    else if (type === MessageType.SNAPSHOT) statistics.announcedCommitIndex = snapshot!.index;
    else if (index > 0 && (type === MessageType.HEARTBEAT || type === MessageType.READ_INDEX_RESPONSE)) {
      statistics.announcedCommitIndex = index;
    }
  }

  /** Passes a snapshot to Raft. If Raft accepts it, the log's offset moves. Otherwise its database is discarded. */
  #offerSnapshot(message: Message): void {
    const { raft, discardSnapshot } = this.#parts;
    const { offset } = raft.log;
    raft.step(message);
    if (raft.log.offset === offset) discardSnapshot(message.snapshot!);
  }

  /**
   * A candidate asks for votes only once its term and its own vote are durable. The votes of the others can be enough
   * to elect it. After a crash it would otherwise campaign for the same term again, and write other entries in it.
   *
   * Requests for pre-votes wait for the disk too. A member whose disk is stalled cannot win an election, and with a
   * higher term it could no longer follow the member that does.
   */
  send(ready: readonly Message[]): void {
    const { raft, send } = this.#parts;
    if (ready.length === 0) return;
    if (raft.role === "leader") return send(ready);
    const messages = withOneHeartbeatResponse(ready);
    if (!messages.some(isVoteRequest)) return send(messages);
    for (const message of messages) if (isVoteRequest(message)) this.#log.sendWhenDurable(message);
    send(messages.filter((message) => !isVoteRequest(message)));
  }

  /**
   * Queues messages until the WAL write is durable, and drops duplicate acknowledgements. A follower repeats its
   * acknowledgement whenever an append brings only a commit index, which is a quarter of all messages if clients write
   * one at a time. One duplicate per tick is still sent, in case the original was lost.
   */
  sendWhenDurable(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.type === MessageType.APPEND_RESPONSE) {
        const last = this.#acknowledgement;
        if (message.index === last?.index && message.term === last.term && message.to === last.to) continue;
        this.#acknowledgement = message;
      }
      this.#log.sendWhenDurable(message);
    }
  }

  tick(): void {
    this.#acknowledgement = undefined;
  }

  /** Delivers the messages that waited for a WAL write, both to this member's Raft and to peers. */
  sendWritten(messages: readonly Message[]): void {
    const { raft, send } = this.#parts;
    for (const message of messages) if (message.to === raft.id) raft.step(message);
    const toOthers = messages.filter(({ to }) => to !== raft.id);
    if (toOthers.length > 0) send(toOthers);
  }
}

/**
 * Drops all heartbeat responses but the last. A member that returns from a pause finds many heartbeats, and the leader
 * would send the same large append for each response. The last response also confirms the reads that earlier heartbeats
 * were sent for.
 */
function withOneHeartbeatResponse(messages: readonly Message[]): readonly Message[] {
  if (messages.length === 1) return messages;
  const last = messages.findLast(isHeartbeatResponse);
  return last ? messages.filter((message) => message === last || !isHeartbeatResponse(message)) : messages;
}

function isHeartbeatResponse({ type }: Message): boolean {
  return type === MessageType.HEARTBEAT_RESPONSE;
}
