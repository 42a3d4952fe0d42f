import { assert } from "../../base/assert.ts";
import { type ClusterMember, idText, isMemberId, quorumOf } from "../../cluster/membership/mod.ts";
import type { PeerRequest, PeerResponse, Transport, TransportHandler } from "../../cluster/peer/mod.ts";
import { isVoteRequest, type Message, MessageType } from "../../cluster/raft/mod.ts";
import type { SnapshotDirectory } from "../../storage/snapshot_directory.ts";
import type { PositionedSnapshot } from "../database/mod.ts";
import type { Common } from "../common/mod.ts";
import type { ForkGuard, OriginReport } from "../integrity/mod.ts";
import { type LogHold, LogHolds, type LogHoldsParts } from "./log_holds.ts";
import { textResponse } from "./peer_texts.ts";
import { ProposalChecks } from "./proposal_checks.ts";
import { isRepair, reportIn } from "./snapshot_context.ts";
import { SnapshotReceiver, type SnapshotReceiverParts } from "./snapshot_receiver.ts";
import { SnapshotSender } from "./snapshot_sender.ts";

export interface PeersParts
  extends LogHoldsParts, Pick<Common, "log" | "memberId" | "membership" | "inbox" | "statistics" | "wake" | "runJob"> {
  /** The transport to peers; undefined for a member that can never have peers. */
  readonly transport: Transport | undefined;
  /** Index of the last entry in this member's log. */
  readonly lastIndex: () => number;
  /** This member's current term. */
  readonly term: () => number;
  readonly snapshots: SnapshotDirectory;
  readonly openSnapshot: () => Promise<PositionedSnapshot>;
  readonly origin: () => OriginReport;
  /** Called when a peer reports that this member was removed from the cluster. */
  readonly onRemoved: () => void;
  /** Whether Raft messages may be exchanged with this peer. See `FirstContact.admits`. */
  readonly admits: (id: bigint) => boolean;
  readonly forkGuard: ForkGuard;
  /** Called when a peer's address refuses connections, so that its process has probably ended. */
  readonly onGone: (id: bigint) => void;
  readonly makeSpace: SnapshotReceiverParts["makeSpace"];
  readonly onNoSpace: SnapshotReceiverParts["onNoSpace"];
  /** Serves a request on the peer port that is not a Raft message. Never rejects. */
  readonly respond: (request: PeerRequest) => Promise<PeerResponse>;
}

/** Connects this member to the transport: keeps the list of peers, and checks the messages to and from them. */
export class Peers implements TransportHandler {
  readonly #parts: PeersParts;
  readonly #holds: LogHolds;
  readonly #sender: SnapshotSender | undefined;
  readonly #receiver: SnapshotReceiver;
  readonly #proposalChecks: ProposalChecks;
  /** Peers that the transport knows, with their URLs as one text. */
  readonly #known = new Map<bigint, string>();
  #isRunning = false;
  /** Whether the last heartbeat's commit index was beyond the end of this member's log. */
  #isBehindHeartbeats = false;

  constructor(parts: PeersParts) {
    const { clock, log, transport, snapshots, openSnapshot, statistics } = parts;
    this.#parts = parts;
    this.#proposalChecks = new ProposalChecks(parts);
    this.#holds = new LogHolds(parts);
    this.#sender = transport && new SnapshotSender({
      holds: this.#holds,
      clock,
      log,
      transport,
      openSnapshot,
      origin: parts.origin,
      term: parts.term,
      report: (id, hasArrived) => this.#report(id, hasArrived),
    });
    this.#receiver = new SnapshotReceiver({
      clock,
      log,
      snapshots,
      statistics,
      makeSpace: parts.makeSpace,
      onNoSpace: parts.onNoSpace,
      receive: (message) =>
        parts.forkGuard.receive(message, () => this.#take(message), () => snapshots.discard(message.snapshot!)),
    });
  }

  /** Starts the transport. While the membership is still empty, it connects to `others`. */
  start(clusterId: bigint, others: readonly ClusterMember[]): void {
    const { transport, memberId, membership } = this.#parts;
    if (transport === undefined) return;
    this.#isRunning = true;
    transport.start(memberId, clusterId, this);
    if (membership.list().length > 0) return this.update();
    for (const { id, peerUrls } of others) if (id !== memberId) this.#setPeer(transport, id, peerUrls);
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    this.#sender?.stop();
    await this.#parts.transport?.stop();
  }

  /** Adds, updates and removes the transport's peers after a membership change. */
  update(): void {
    const { transport, memberId, membership } = this.#parts;
    if (transport === undefined || !this.#isRunning) return;
    for (const { id, peerUrls } of membership.list()) if (id !== memberId) this.#setPeer(transport, id, peerUrls);
    for (const id of this.#known.keys()) {
      // Keep a peer that is missing only because this member has not applied its addition yet.
      if (!membership.isRemoved(id)) continue;
      this.#known.delete(id);
      transport.removePeer(id);
    }
  }

  send(messages: readonly Message[]): void {
    const { transport } = this.#parts;
    if (transport === undefined) return;
    if (messages.every((message) => !isSnapshot(message) && this.#maySend(message))) return transport.send(messages);
    const admitted = messages.filter((message) => this.#maySend(message));
    for (const message of admitted) if (isSnapshot(message)) this.#sender?.send(message);
    transport.send(admitted.filter((message) => !isSnapshot(message)));
  }

  /** The entries that receivers of snapshots still need. */
  get logHold(): LogHold | undefined {
    return this.#holds.current;
  }

  /**
   * Sends the database to a peer that has requested it for a repair. Resolves to the database's last log index, or to
   * undefined if the transfer failed.
   */
  sendDatabase(to: bigint): Promise<number | undefined> {
    return this.#sender?.sendDatabase(this.#parts.memberId, to) ?? Promise.resolve(undefined);
  }

  /** The versions that all members report; `own` is this member's. */
  versions(own: string): (string | undefined)[] {
    const { transport, memberId, membership } = this.#parts;
    return membership.list().map(({ id }) => id === memberId ? own : transport?.versionOf(id));
  }

  /** The version of a member that can be reached. */
  versionOf(id: bigint): string | undefined {
    return this.#parts.transport?.versionOf(id);
  }

  /** The number of peers that this member can currently reach. */
  get activeCount(): number {
    let count = 0;
    for (const id of this.#known.keys()) if (this.#parts.transport?.activeSinceMs(id) !== undefined) count++;
    return count;
  }

  isActiveSince(id: bigint, sinceMs: number): boolean {
    const activeSinceMs = this.#parts.transport?.activeSinceMs(id);
    return activeSinceMs !== undefined && activeSinceMs < sinceMs;
  }

  /** Whether this member has been connected to a quorum without interruption since `sinceMs`. */
  isQuorumActiveSince(sinceMs: number): boolean {
    const members = this.#parts.membership.list();
    const active = members.filter(({ id }) => id === this.#parts.memberId || this.isActiveSince(id, sinceMs));
    return active.length >= quorumOf(members.length);
  }

  // --- TransportHandler

  receive(message: Message): void {
    // Drop a snapshot message that comes without its database, and messages with a wrong sender or receiver.
    if (isSnapshot(message) || !this.#isForThisMember(message)) return;
    this.#parts.forkGuard.receive(message, this.#receiveCompared);
  }

  readonly #receiveCompared = (message: Message): void => {
    if (this.#rejectCommitBeyondLog(message)) return;
    // Ignore vote requests if this member has lost entries that it acknowledged. Its vote could elect a leader that
    // lacks them.
    if (this.#isBehindHeartbeats && isVoteRequest(message)) return;
    if (message.type !== MessageType.PROPOSAL) return this.#take(message);
    // Validating a large proposal takes several event-loop iterations. Drop the proposal if the sender's history is
    // meanwhile found to have diverged from this member's.
    this.#proposalChecks.check(message, (sound) => this.#parts.forkGuard.isForked(sound.from) || this.#take(sound));
  };

  async receiveSnapshot(message: Message, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    if (!isSnapshot(message) || !this.#isForThisMember(message)) throw new Error("not a snapshot for this member");
    const { forkGuard } = this.#parts;
    if (isRepair(message)) await forkGuard.checkRepair(message.from);
    else await forkGuard.checkSnapshot(message.from, reportIn(message));
    await this.#receiver.receive(message, pieces);
  }

  reportUnreachable(id: bigint): void {
    if (!this.#isRunning) return;
    this.#parts.inbox.unreachable.add(id);
    this.#parts.wake();
  }

  reportGone(id: bigint): void {
    if (!this.#isRunning) return;
    this.#parts.onGone(id);
    this.#parts.inbox.gone.add(id);
    this.#parts.wake();
  }

  respond(request: PeerRequest): Promise<PeerResponse> {
    return this.#isRunning ? this.#parts.respond(request) : Promise.resolve(textResponse(503, "the member is stopped"));
  }

  isRemoved(id: bigint): boolean {
    return this.#parts.membership.isRemoved(id);
  }

  reportRemoved(): void {
    const { forkGuard, onRemoved } = this.#parts;
    if (!this.#isRunning) return;
    void forkGuard.believesRemoval().then((isBelieved) => isBelieved && this.#isRunning && onRemoved());
  }

  #maySend(message: Message): boolean {
    return this.#parts.admits(message.to) && this.#parts.forkGuard.allows(message);
  }

  #report(id: bigint, hasArrived: boolean): void {
    this.#parts.inbox.snapshotReports.push({ id, hasArrived });
    this.#parts.wake();
  }

  #isForThisMember({ to, from }: Message): boolean {
    const { memberId, membership, admits } = this.#parts;
    return to === memberId && from !== memberId && isMemberId(from) && !membership.isRemoved(from) && admits(from);
  }

  /**
   * Returns true for a heartbeat whose commit index is beyond this member's log. A leader sends only an index that the
   * follower has acknowledged, so either the sender is no leader or this member has lost entries. Raft would end the
   * process on such a message, as etcd does.
   */
  #rejectCommitBeyondLog({ type, from, term, commit }: Message): boolean {
    // Skip heartbeats of earlier terms. Raft ignores them, so they must not stop this member from voting.
    if (type !== MessageType.HEARTBEAT || term < this.#parts.term()) return false;
    const lastIndex = this.#parts.lastIndex();
    const isAhead = commit > lastIndex;
    if (isAhead && !this.#isBehindHeartbeats) {
      this.#parts.log.error(
        "ignored a heartbeat that commits entries which this member does not have: its WAL has lost them, or another " +
          "process uses the leader's ID. This member does not vote until it receives a valid heartbeat. If this persists, " +
          "remove the member and add it again with an empty data directory",
        { "from": idText(from), "term": term, "commit": commit, "last-index": lastIndex },
      );
    }
    this.#isBehindHeartbeats = isAhead;
    return isAhead;
  }

  #take(message: Message): void {
    if (!this.#isRunning) return;
    assert(!this.#parts.forkGuard.isForked(message.from), "Raft sees no message of a peer that has forked");
    this.#parts.inbox.add(message);
    this.#parts.wake();
  }

  #setPeer(transport: Transport, id: bigint, peerUrls: readonly string[]): void {
    const urls = peerUrls.join(",");
    const known = this.#known.get(id);
    if (known === urls) return;
    this.#known.set(id, urls);
    if (known === undefined) transport.addPeer(id, peerUrls);
    else transport.updatePeer(id, peerUrls);
  }
}

function isSnapshot({ type }: Message): boolean {
  return type === MessageType.SNAPSHOT;
}
