import { create } from "@bufbuild/protobuf";
import { type Condition } from "../base/conditions/condition.ts";
import { Applier } from "../state/apply/mod.ts";
import type { Histogram } from "../base/histogram.ts";
import type { WireWriter } from "../base/varint.ts";
import {
  type MemberState,
  MemberStateSchema,
  type RevisionAtResponse,
  type SeriesResponse,
  SeriesResponseSchema,
} from "../gen/keelson/v1/inspect_pb.ts";
import type { Keyspace } from "../state/keyspace/mod.ts";
import type { ClusterMember, Membership } from "../cluster/membership/mod.ts";
import { assemble, type Foundation, type Subsystems } from "./assemble.ts";
import { conditionsOf } from "./conditions.ts";
import { bootstrap } from "./startup/mod.ts";
import { type MemberDatabase, type PositionedSnapshot, storageVersionOf } from "./database/mod.ts";
import {
  type DatabaseSizes,
  measuredDisk,
  type MemberOptions,
  newKeyspace,
  newMembership,
  type Patience,
  type Phases,
  type Read,
  Statistics,
} from "./core/mod.ts";
import type { TransferSettle } from "./leadership/mod.ts";
import { Lifecycle, type StopOptions } from "./lifecycle.ts";
import { type CapacityView, logQuota, type SpaceMonitor } from "./space/mod.ts";
import { raftDetails } from "./stats/mod.ts";
import { TokenTable } from "./tokens/mod.ts";
import type { ReconfigurationSettle, Versions, WatchRelay } from "./cluster/mod.ts";
import { bestRecords, type StateFacade } from "./facade/mod.ts";

/** The part of `Status` about raft. */
export interface RaftStatus {
  readonly leader: bigint;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
}

/** A running member: the interface for the api. See mod.ts for its contract. */
export class Member implements MemberDatabase {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  /** The limit of the value cache in bytes; Infinity: none. */
  readonly valueCacheSize: number;
  /** The state that this member serves: the interface for whatever is asked about keys, leases and watches. */
  readonly facade: StateFacade;
  /** The replicated state itself, for tests that compare members. Services and metrics ask `facade` and `members`. */
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly statistics: Statistics;
  /** How the use of the quota is watched. */
  readonly space: SpaceMonitor;
  /** The cluster version, and downgrades. */
  readonly versions: Versions;
  readonly #parts: Subsystems;
  readonly #lifecycle: Lifecycle;
  readonly #outOfServiceListeners: (() => void)[] = [];

  private constructor(foundation: Omit<Foundation, "onFatal" | "onOutOfService">) {
    const parts = assemble({
      ...foundation,
      onFatal: (reason) => this.#lifecycle.fail(reason),
      onOutOfService: () => this.#outOfServiceListeners.forEach((listener) => listener()),
    });
    const { clusterId } = foundation.bootstrapped;
    this.id = parts.core.memberId;
    this.clusterId = clusterId;
    this.name = foundation.options.name;
    this.valueCacheSize = foundation.options.valueCacheSize ?? Infinity;
    this.facade = parts.serving.facade;
    this.keyspace = parts.core.keyspace;
    this.membership = parts.core.membership;
    this.statistics = parts.core.statistics;
    this.space = parts.space.monitor;
    this.versions = parts.cluster.versions;
    this.#parts = parts;
    this.#lifecycle = new Lifecycle(parts, this);
  }

  /**
   * Opens or creates the data directory and replays the log. Without a transport it returns once this member leads and has
   * published itself; with one, once it takes part in its cluster: `whenReady` says when it has published itself.
   */
  static async start(options: MemberOptions): Promise<Member> {
    const membership = newMembership(options);
    const keyspace = newKeyspace(options);
    const tokenTable = new TokenTable(options, keyspace);
    const applier = new Applier(keyspace, membership, tokenTable);
    const statistics = new Statistics(options);
    // Until there is a member, the error of the read ends the start.
    let started: Member | undefined = undefined;
    const measured: MemberOptions = {
      ...options,
      disk: measuredDisk(options.disk, options.clock, statistics),
      onValueDamage: (damage) => started && started.#parts.integrity.damage.onValue(damage),
    };
    const bootstrapped = await bootstrap(measured, { applier, keyspace, membership, walObserver: statistics });
    logQuota(options.log, options.quotaBackendBytes ?? 0);
    const member = new Member({
      options: measured,
      bootstrapped,
      applier,
      tokenTable,
      keyspace,
      membership,
      statistics,
    });
    started = member;
    await member.#lifecycle.begin();
    return member;
  }

  /** What tells this founding or restore of the cluster from others with its ID: see membership/incarnation.ts. */
  get marks(): Readonly<Record<string, string>> {
    return this.#parts.bootstrapped.data.file.record.history.marks;
  }

  /** The longest turn of the loop so far, in milliseconds. */
  get turnLongestMs(): number {
    return this.#parts.loop.turnLongestMs;
  }

  /** Where the time went of the request that is being served, and that came at `sinceMs`; undefined if it wrote nothing. */
  readonly phases = (sinceMs: number): Phases | undefined => this.#parts.loop.timeline.phases(sinceMs);

  /** How long turns of the loop took. */
  get turnSeconds(): Histogram {
    return this.#parts.loop.turnSeconds;
  }

  /** A snapshot of the leader's is taking the place of this member's state. */
  get isInstallingSnapshot(): boolean {
    return this.#parts.core.replica.phase === "installing";
  }

  get raftStatus(): RaftStatus {
    const { raft } = this.#parts.bootstrapped;
    return {
      leader: raft.leader,
      term: raft.term,
      commitIndex: raft.commitIndex,
      appliedIndex: this.#parts.core.replica.appliedIndex,
    };
  }

  /** The leader's commit index as far as this member has heard. It stands still while the member is cut off. */
  get leaderCommitIndex(): number {
    const { raft } = this.#parts.bootstrapped;
    return Math.max(raft.commitIndex, raft.role === "leader" ? 0 : this.statistics.announcedCommitIndex);
  }

  /**
   * On the leader, the last entry that each other member has acknowledged. One that has acknowledged nothing in this term
   * is left out, since the leader does not know where its log ends.
   */
  get acknowledgedIndexes(): { readonly id: bigint; readonly index: number }[] {
    const { raft } = this.#parts.bootstrapped;
    if (raft.role !== "leader") return [];
    return raft.progress.members.filter(({ id, match }) => id !== raft.id && match > 0)
      .map(({ id, match }) => ({ id, index: match }));
  }

  /** See `raftDetails`. */
  get raftDetails(): Readonly<Record<string, unknown>> {
    return raftDetails(this.#parts.bootstrapped.raft, this.#parts.core.replica.appliedIndex);
  }

  /** Proposals accepted and not yet settled. */
  get pendingProposalCount(): number {
    return this.#parts.core.proposals.pendingCount;
  }

  get raftTerm(): number {
    return this.#parts.bootstrapped.raft.term;
  }

  /** Calls `read` once the applied state is as new as every write acknowledged before this call: usually at once. */
  linearizableRead(read: Read, call?: Patience): void {
    this.#parts.requests.linearizableRead(read, call);
  }

  /** This member has told the cluster its name and client URLs, and so takes part. Rejects if it never came to that. */
  get whenReady(): Promise<void> {
    return this.#lifecycle.whenReady;
  }

  /** This member leads, and holds all that was committed before. */
  get isLeader(): boolean {
    return this.#parts.leading.leadership.isLeading;
  }

  /** Calls `listener` each time that there has been no leader for a while. */
  onLeaderLost(listener: () => void): void {
    this.#parts.leading.leadership.onLost(listener);
  }

  /** There has been no leader for that while. */
  get isLeaderLost(): boolean {
    return this.#parts.leading.leadership.isLost;
  }

  get electionTimeoutMs(): number {
    const { electionTicks, tickMs } = this.#parts.core.options;
    return electionTicks * tickMs;
  }

  /** For how long there has been no leader; 0: there is one. */
  get leaderlessMs(): number {
    return this.#parts.leading.leadership.leaderlessTicks * this.#parts.core.options.tickMs;
  }

  /** This member is in quarantine, or its database file is damaged and has not been rewritten yet. */
  get hasKnownDamage(): boolean {
    return this.#parts.integrity.hasKnownDamage();
  }

  get conditions(): Condition[] {
    return conditionsOf(this.#parts);
  }

  /** This member's data differs from that of the majority, or a value of it is lost: it serves no clients. */
  get isInQuarantine(): boolean {
    return this.#parts.integrity.quarantine.isOn;
  }

  /** Why this member stays in quarantine until an operator acts, and what to do; undefined if it does not. */
  get quarantineAdvice(): string | undefined {
    return this.#parts.integrity.quarantine.advice;
  }

  /** This member's data has matched that of the others at least once, so it may repair itself. */
  get hasAgreed(): boolean {
    return this.#parts.integrity.lineage.record.hasAgreed;
  }

  /** Calls `listener` each time that this member stops serving clients: it enters quarantine, or falls behind for space. */
  onOutOfService(listener: () => void): void {
    this.#outOfServiceListeners.push(listener);
  }

  /** This member receives everything and has no vote. */
  get isLearner(): boolean {
    return this.#parts.cluster.ownMembership.isLearner;
  }

  /** All members of the cluster. */
  get members(): readonly ClusterMember[] {
    return this.membership.list();
  }

  /**
   * How a member is doing, as it says itself: undefined where it does not. Of a member of etcd that can be reached only the
   * version is known.
   */
  async stateOf(id: bigint): Promise<MemberState | undefined> {
    const { metrics } = this.#parts;
    const { peerClient, peers } = this.#parts.cluster;
    if (id === this.id) return metrics.state();
    const state = await peerClient.state(id);
    if (state !== undefined) return state;
    const version = peers.versionOf(id);
    return version === undefined ? undefined : create(MemberStateSchema, { memberId: id, isUp: true, version });
  }

  /** When a revision came to be, in milliseconds since 1970; 0: not known. */
  timeOf(revision: number): number {
    return this.#parts.serving.revisionTimes.timeOf(revision);
  }

  /** The revisions that the cluster has recorded around a time in milliseconds since 1970. */
  async revisionAt(ms: number): Promise<RevisionAtResponse> {
    const { serving, cluster: { peerClient } } = this.#parts;
    const own = serving.revisionAt(ms), others = this.members.filter(({ id }) => id !== this.id);
    return bestRecords(own, await Promise.all(others.map(({ id }) => peerClient.revisionAt(id, ms))));
  }

  get watchRelay(): WatchRelay {
    return this.#parts.cluster.peerClient.watchRelay;
  }

  /** How a member has done in the last hour, or day. */
  async seriesOf(id: bigint, isDay: boolean): Promise<SeriesResponse | undefined> {
    const { metrics } = this.#parts;
    const { peerClient } = this.#parts.cluster;
    return id === this.id ? create(SeriesResponseSchema, metrics.series(isDay)) : await peerClient.series(id, isDay);
  }

  /** Writes the header of a response that is not about the keyspace, as field 1: it has no revision. */
  writeHeader(writer: WireWriter): void {
    this.#parts.serving.headers.write(writer, 0);
  }

  /** Adds a member that others reach at these URLs; it may start once this has settled. Returns its id. */
  addMember(peerUrls: readonly string[], isLearner: boolean, settle: ReconfigurationSettle): bigint {
    return this.#parts.cluster.reconfiguration.add(peerUrls, isLearner, settle);
  }

  /** See `Reconfiguration.admit`. */
  admitLearner(id: bigint, peerUrls: readonly string[], settle: ReconfigurationSettle): void {
    this.#parts.cluster.reconfiguration.admit(id, peerUrls, settle);
  }

  /** Whether the cluster has removed the member with this id. */
  wasRemoved(id: bigint): boolean {
    return this.membership.isRemoved(id);
  }

  /** Makes a voter of a learner that has caught up with the leader, for the user of that token. */
  promoteMember(id: bigint, token: string | undefined, settle: ReconfigurationSettle): void {
    this.#parts.cluster.promotions.begin(id, token, settle);
  }

  updateMember(id: bigint, peerUrls: readonly string[], settle: ReconfigurationSettle): void {
    this.#parts.cluster.reconfiguration.update(id, peerUrls, settle);
  }

  removeMember(id: bigint, settle: ReconfigurationSettle): void {
    this.#parts.cluster.reconfiguration.remove(id, settle);
  }

  /**
   * The revision at which the store can be read now where a request asks for the newest: 0, the head itself, or while an
   * entry is half applied the newest complete one.
   */
  get headRevision(): number {
    return this.#parts.core.replica.headRevision;
  }

  /** Hands the leadership to the member `target`, and settles when it leads. */
  moveLeader(target: bigint, settle: TransferSettle): void {
    this.#parts.leading.transfer.begin(target, settle);
  }

  /** The version of the database's schema: it follows the cluster's. Empty as long as that is not known. */
  get storageVersion(): string {
    return storageVersionOf(this.membership.clusterVersion);
  }

  /** Milliseconds for which the disk has not finished a write to the log; 0: it works. */
  get diskStalledMs(): number {
    return this.#parts.leading.diskWatch.stalledMs;
  }

  /** See MemberDatabase. */
  openSnapshot(): Promise<PositionedSnapshot> {
    return this.#parts.integrity.openSnapshot();
  }

  /** See MemberDatabase. */
  defragment(): Promise<void> {
    return this.#parts.database.checkpointer.defragment();
  }

  /** See MemberDatabase. */
  get databaseSizes(): DatabaseSizes {
    return this.#parts.database.sizes();
  }

  /** See MemberDatabase. */
  get reclaimableSize(): number {
    return this.#parts.database.checkpointer.reclaimableSize;
  }

  /** How full its disk and memory are, and whether it refuses puts. */
  get capacity(): CapacityView {
    return this.#parts.space.capacity.view;
  }

  /**
   * Fails what is pending, finishes the append in flight and closes the files. Called again, it is the same stop. A leader
   * may hand over before (`handOver`).
   */
  stop(options: StopOptions = {}): Promise<void> {
    return this.#lifecycle.stop(options);
  }

  /**
   * Where this member leads, the voter that has been reachable for the longest time takes over, if there is one. Whatever
   * comes of it is only logged, and not waited for longer than for a request.
   */
  handOver(): Promise<void> {
    return this.#parts.leading.handOver();
  }
}
