/**
 * Protects Raft from disks that were reverted to an older state, with or without `--cluster-peers`. Such a disk can
 * cause a fork: two logs that have different committed entries.
 *
 * **Forks.** Raft would join two forked logs wherever their indexes and terms happen to match. So a peer's failover log
 * (a summary of its Raft log, by term) is fetched and compared before Raft sees the peer's first message of a
 * connection, of a term, or of an election. Meanwhile its messages wait. A peer that has no failover log (etcd), or
 * that does not respond in time, is left to Raft.
 *
 * A candidate that is merely behind forks only when it leads, which is after that comparison. Its first append then
 * begins below this member's commit index, and Raft would acknowledge that index unchecked. So such an append is
 * dropped, and the logs are compared again, until the leader has shown that it holds what this member has committed.
 *
 * A peer without a connection is compared too, once a second. If its log has lost the entry that added this member, it
 * refuses this member's streams, so there may never be a connection that shows the fork.
 *
 * A snapshot replaces all data, so it brings its sender's failover log along, and is refused if that has forked. A
 * sender without one may be on either side of a fork, so its snapshot is refused while any peer has forked.
 *
 * **The floor** (membership/floor.ts) consists of the entries that peers are known to have committed. Those peers are
 * called witnesses. Each comparison raises the floor. A vote request, incoming or outgoing, is dropped if the
 * candidate's log is below the floor. A member that merely lags is below the floor too, so only a whole quorum below it
 * is reported.
 */
import { type Condition, condition, sentenceOf } from "../../base/conditions/condition.ts";
import {
  areForked,
  asSeenInTerm,
  idText,
  isSameIncarnation,
  lacksCommitted,
  lastTermOf,
  quorumOf,
  type Witness,
} from "../../cluster/membership/mod.ts";
import { isVoteRequest, type Message, MessageType } from "../../cluster/raft/mod.ts";
import { within } from "../../io/clock.ts";
import type { IntegrityParts, OriginReport } from "./parts.ts";

/** Messages of one peer that wait for a comparison. Further ones are dropped, as a network may. */
const WAITING_MAX = 1024;
/** The retry intervals for a peer that does not respond, and for a forked peer, which may return with another disk. */
const SILENT_RETRY_MS = 100;
const FORKED_RETRY_MS = 1000;
/**
 * This number has two uses. After a peer has failed to respond, its messages are delivered without waiting for a
 * comparison, for this many election timeouts. And after this many failures in a row, its appends are accepted
 * unchecked, since it may be reachable in one direction only.
 */
const SILENT_TIMEOUTS = 10;

const FORKED_TEXT =
  "this member and a peer have committed different entries, so they do not replicate to each other and neither is " +
  "overwritten; a quorum of disks was reverted, or a new cluster was forced. Keep a copy of the data to give up, remove its " +
  "member, and add it again with an empty data directory";

const UNPROVEN_TEXT = "refused a snapshot from etcd, because a peer's log has forked from this member's. To let the " +
  "snapshot replace this member's data, stop that peer and then restart this member";

/** The last comparison with a peer. */
interface Comparison {
  /** `Transport.activeSinceMs` when the comparison began, which identifies the connection. */
  connection: number | undefined;
  /** The highest term that the peer's messages have had. */
  term: number;
  /** Up to this term, the peer is known to have this member's committed entries. Infinity disables the check. */
  provenTerm: number;
  beganMs: number;
  silentUntilMs: number;
  /** Comparisons in a row without a response. */
  silentCount: number;
  /** The deliveries of messages that wait for the comparison; undefined unless it is in progress. */
  waiting: (() => void)[] | undefined;
}

export class ForkGuard {
  readonly #parts: IntegrityParts;
  /** Whether FirstContact, which checks that members started from the same data, allows Raft messages with a peer. */
  readonly #hasSameOrigin: (id: bigint) => boolean;
  readonly #comparisons = new Map<bigint, Comparison>();
  /** Each peer's revision at the last comparison. */
  readonly #revisions = new Map<bigint, number>();
  /** The peers whose logs, when last seen, lacked entries that are known to be committed. */
  readonly #belowFloor = new Set<bigint>();
  /** When the next probe of each unconnected peer is due. The time is Infinity while a probe is in progress. */
  readonly #probeDueMs = new Map<bigint, number>();
  #hasLoggedFloor = false;

  constructor(parts: IntegrityParts, hasSameOrigin: (id: bigint) => boolean) {
    this.#parts = parts;
    this.#hasSameOrigin = hasSameOrigin;
  }

  /**
   * Reports forks and stopped elections. A peer that has forked need not be connected: its member list may lack this
   * member, which was added after the fork.
   */
  get conditions(): Condition[] {
    const { membership, keyspace: { store }, isActive } = this.#parts;
    const isReached = (id: bigint) => isActive(id) || this.#comparisons.get(id)?.silentCount === 0;
    const forks = membership.list().filter(({ id }) => this.isForked(id) && isReached(id)).map(
      ({ id, name, peerUrls }) => {
        const revisions = { peerRevision: this.#revisions.get(id)!, ownRevision: store.revision };
        return condition("FORKED", { peer: name || idText(id), peerUrl: peerUrls[0], ...revisions });
      },
    );
    return forks.concat(this.#floorCondition() ?? []);
  }

  isForked(id: bigint): boolean {
    return this.#parts.data.forkedPeers.has(id);
  }

  /**
   * Starts the comparisons that are due. Each new connection is compared at once, because a peer that knows of
   * committed entries may send nothing before the others elect a leader.
   */
  tick(): void {
    const { options: { transport }, peerIds, nowMs } = this.#parts;
    const ids = peerIds();
    for (const id of [...this.#comparisons.keys(), ...this.#revisions.keys(), ...this.#probeDueMs.keys()]) {
      if (!ids.includes(id)) this.#forget(id);
    }
    const isStopped = this.#missedWitness() !== undefined;
    if (!isStopped) this.#belowFloor.clear();
    for (const id of ids) {
      const connection = transport?.activeSinceMs(id);
      const last = this.#comparisons.get(id);
      const isInDoubt = this.isForked(id) || (connection !== undefined && (isStopped || isLeftToRaft(last)));
      const isDue = isInDoubt && nowMs() - (last?.beganMs ?? 0) >= FORKED_RETRY_MS;
      if (isDue || (connection !== undefined && connection !== last?.connection)) this.#beginComparison(id);
      else if (connection === undefined && !isInDoubt) this.#probeIfDue(id);
    }
    const floor = isStopped ? this.#floorCondition() : undefined;
    if (floor && !this.#hasLoggedFloor) this.#parts.log.error("elections have stopped", { reason: sentenceOf(floor) });
    this.#hasLoggedFloor = floor !== undefined;
  }

  /**
   * Checks an incoming Raft message, and calls `deliver` or `drop`. The message may first have to wait until the
   * sender's log has been compared with this member's. The messages of one peer keep their order.
   */
  receive(message: Message, deliver: (message: Message) => void, drop?: () => void): void {
    const { options: { transport }, membership, nowMs } = this.#parts;
    const { from, term } = message;
    let comparison = this.#comparisons.get(from);
    const isCompared = comparison !== undefined && term <= comparison.term && !isVoteRequest(message) &&
      comparison.connection === transport!.activeSinceMs(from);
    // A peer that this member's log does not list yet cannot be asked. It compares the logs on its side.
    if (!isCompared && membership.get(from) !== undefined) {
      comparison = this.#beginComparison(from);
      comparison.term = Math.max(comparison.term, term);
    }
    if (comparison?.waiting === undefined || nowMs() < comparison.silentUntilMs) this.#deliver(message, deliver, drop);
    else if (comparison.waiting.length < WAITING_MAX) {
      comparison.waiting.push(() => this.#deliver(message, deliver, drop));
    } else drop?.();
  }

  /** Whether this member may send the message. */
  allows(message: Message): boolean {
    return !this.isForked(message.to) && !this.#isBelowFloor(message);
  }

  /**
   * Rejects if this peer's database must not replace this member's. `report` describes the sender's log. It arrives
   * with the snapshot, because this member may not know the sender's address yet and so could not ask for it. etcd
   * sends no report.
   */
  async checkSnapshot(id: bigint, report: Partial<OriginReport> = {}): Promise<void> {
    const { options: { electionTicks, tickMs }, data, log, peerIds, tasks } = this.#parts;
    this.#judge(id, report);
    if (this.isForked(id)) throw new Error("the sender's log has forked from this member's");
    if (report.log === undefined) {
      // Compare with all peers now, since right after startup a snapshot can arrive before the first comparisons.
      await within(tasks, electionTicks * tickMs, Promise.all(peerIds().map((peer) => this.#compare(peer))));
      // A forked peer counts even after it has stopped: an operator stops that side in order to keep this member's
      // data.
      if (data.forkedPeers.size > 0) {
        log.warn(UNPROVEN_TEXT, { "from": idText(id), "forked-peer-ids": [...data.forkedPeers].map(idText) });
        throw new Error("the sender has no failover log, and another member has forked");
      }
    }
    data.failover.expectSnapshot(report.log?.ranges ?? []);
  }

  /** Like `checkSnapshot`, for a repair. This member has chosen the sender, so it can ask for the report. */
  async checkRepair(id: bigint): Promise<void> {
    const report = await this.#ask(id);
    if (report === undefined) throw new Error("the sender has not responded to the comparison of logs");
    await this.checkSnapshot(id, report);
  }

  /**
   * Resolves to false if the notice that this member was removed may come from a forked cluster. Only a member with an
   * autopilot checks this, because it would set its data aside. Any other member just exits, and loses nothing.
   */
  async believesRemoval(): Promise<boolean> {
    const { options, data, peerIds, isActive } = this.#parts;
    if (options.admit === undefined) return true;
    // Ask the disconnected peers, since a peer that has removed this member accepts no Raft connection from it.
    const reports = await Promise.all(peerIds().filter((id) => !isActive(id)).map((id) => this.#compare(id)));
    const own = data.file.record.history;
    return data.forkedPeers.size === 0 && reports.every((report) => isSameIncarnation(report?.history ?? own, own));
  }

  #deliver(message: Message, deliver: (message: Message) => void, drop?: () => void): void {
    if (this.isForked(message.from)) return drop?.();
    if (this.#isBelowFloor(message)) {
      // Remember that the sender is below the floor. For an etcd member, a vote request is the only evidence of that.
      if (!this.#parts.data.floor.late?.isAwaited) this.#belowFloor.add(message.from);
    } else if (this.#isUnproven(message)) this.#beginComparison(message.from);
    else deliver(message);
  }

  /** Whether Raft would acknowledge entries that the sender of the message is not known to hold. */
  #isUnproven({ type, from, term, index }: Message): boolean {
    if (type !== MessageType.APPEND || index >= this.#parts.raft.commitIndex) return false;
    return term > (this.#comparisons.get(from)?.provenTerm ?? Infinity);
  }

  /** Whether the message asks for votes for a log that lacks entries which this member knows to be committed. */
  #isBelowFloor(message: Message): boolean {
    if (!isVoteRequest(message)) return false;
    const { floor, failover } = this.#parts.data;
    return !floor.permits(failover.current(), { term: message.logTerm, index: message.index });
  }

  /**
   * While there is no leader, returns the witness with the most committed entries that this member lacks. The other
   * witnesses may have been reverted too.
   */
  #missedWitness(): Witness | undefined {
    const { raft, data: { floor, failover } } = this.#parts;
    if (raft.leader !== 0n) return undefined;
    const missed = floor.witnesses.filter(({ log }) => lacksCommitted(failover.current(), log));
    return missed.sort((a, b) => b.log.commit - a.log.commit)[0];
  }

  #floorCondition(): Condition | undefined {
    const { options, membership, memberId, keyspace, isActive } = this.#parts;
    const witness = this.#missedWitness();
    if (witness === undefined) return undefined;
    const voters = membership.list().filter(({ isLearner }) => !isLearner);
    const below = voters.filter(({ id }) => id === memberId || (this.#belowFloor.has(id) && isActive(id)));
    if (below.length < quorumOf(voters.length)) return undefined;
    return condition("BELOW_FLOOR", {
      members: below.map(({ id, name, peerUrls }) => `${name || idText(id)} at ${peerUrls[0]}`).sort(),
      ownRevision: keyspace.store.revision,
      witness: witness.name,
      witnessRevision: witness.revision,
      recoverCommand: options.recoverCommand ?? "keelson recover",
    });
  }

  #beginComparison(id: bigint): Comparison {
    const { options: { transport, electionTicks, tickMs }, data, tasks, nowMs } = this.#parts;
    data.floor.late?.onPeer(idText(id));
    const comparison = this.#comparisons.get(id) ??
      {
        connection: undefined,
        term: 0,
        provenTerm: 0,
        beganMs: 0,
        silentUntilMs: -Infinity,
        silentCount: 0,
        waiting: undefined,
      };
    this.#comparisons.set(id, comparison);
    if (comparison.waiting !== undefined) return comparison;
    const waiting = comparison.waiting = [] as (() => void)[];
    comparison.connection = transport!.activeSinceMs(id);
    comparison.beganMs = nowMs();
    const timeoutMs = electionTicks * tickMs;
    tasks.run(async () => {
      const report = await this.#compareUntil(id, comparison.beganMs + timeoutMs);
      const log = report?.log;
      tasks.throwIfStopped();
      comparison.silentUntilMs = report !== undefined ? -Infinity : nowMs() + SILENT_TIMEOUTS * timeoutMs;
      comparison.silentCount = report !== undefined ? 0 : comparison.silentCount + 1;
      if (report === undefined && !isLeftToRaft(comparison)) comparison.provenTerm = 0;
      else if (log === undefined) comparison.provenTerm = Infinity;
      else comparison.provenTerm = lacksCommitted(log, data.failover.current()) ? 0 : lastTermOf(log);
      comparison.waiting = undefined;
      for (const deliver of waiting) deliver();
    });
    return comparison;
  }

  /**
   * Compares the log of an unconnected peer. Such a peer is usually down, so its silence is not recorded: that would let
   * its first messages pass unchecked when it returns.
   */
  #probeIfDue(id: bigint): void {
    const { tasks, nowMs } = this.#parts;
    const dueMs = this.#probeDueMs.get(id);
    if (dueMs === undefined) this.#probeDueMs.set(id, nowMs() + FORKED_RETRY_MS);
    if (dueMs === undefined || nowMs() < dueMs) return;
    this.#probeDueMs.set(id, Infinity);
    tasks.run(async () => {
      await this.#compare(id);
      this.#probeDueMs.delete(id);
    });
  }

  /** Retries the comparison until `endMs`. Returns undefined if the peer has not responded by then. */
  async #compareUntil(id: bigint, endMs: number): Promise<Partial<OriginReport> | undefined> {
    const { tasks, nowMs } = this.#parts;
    while (true) {
      const report = await within(tasks, endMs - nowMs(), this.#compare(id));
      if (report !== undefined || nowMs() + SILENT_RETRY_MS >= endMs) return report;
      await tasks.sleep(SILENT_RETRY_MS);
    }
  }

  /** Fetches and compares a peer's log. Without a response it returns undefined, and the last verdict stands. */
  async #compare(id: bigint): Promise<Partial<OriginReport> | undefined> {
    // Read the witnesses before the request. Otherwise entries committed after the peer's response could make an
    // up-to-date peer appear to be below the floor.
    const { witnesses } = this.#parts.data.floor;
    const report = await this.#ask(id);
    const log = report?.log;
    if (report !== undefined) this.#judge(id, report);
    if (log && witnesses.some((witness) => lacksCommitted(log, witness.log))) this.#belowFloor.add(id);
    else if (log) this.#belowFloor.delete(id);
    return report;
  }

  async #ask(id: bigint): Promise<Partial<OriginReport> | undefined> {
    const response = await this.#parts.ask.origin(id, false);
    return response === "other_program" ? {} : response;
  }

  #judge(id: bigint, report: Partial<OriginReport>): void {
    const { data, log: serverLog, membership } = this.#parts;
    const { log, history, revision = 0 } = report;
    const own = data.standing();
    this.#revisions.set(id, revision);
    if (log !== undefined && areForked(own.log, asSeenInTerm(log, own.term))) {
      if (!this.isForked(id)) {
        const revisions = { "local-revision": own.revision, "remote-revision": revision };
        serverLog.error(FORKED_TEXT, { "remote-peer-id": idText(id), ...revisions });
      }
      data.forkedPeers.add(id);
      return;
    }
    data.forkedPeers.delete(id);
    const name = membership.get(id)?.name;
    if (name && log && history && isSameIncarnation(history, own.history) && this.#hasSameOrigin(id)) {
      data.floor.raise({ name, revision, log });
    }
  }

  #forget(id: bigint): void {
    this.#comparisons.delete(id);
    this.#revisions.delete(id);
    this.#belowFloor.delete(id);
    this.#probeDueMs.delete(id);
    this.#parts.data.forkedPeers.delete(id);
  }
}

function isLeftToRaft(comparison: Comparison | undefined): boolean {
  return comparison !== undefined && comparison.silentCount >= SILENT_TIMEOUTS;
}
