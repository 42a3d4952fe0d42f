import { create } from "@bufbuild/protobuf";
import { type Condition } from "../base/conditions/condition.ts";
import { Applier } from "../state/apply/mod.ts";
import type { Histogram } from "../base/histogram.ts";
import type { WireWriter } from "../base/varint.ts";
import {
  type LastRenewalsResponse,
  type MemberClients,
  type MemberSecretUse,
  type MemberState,
  MemberStateSchema,
  type RevisionAtResponse,
  type SeriesResponse,
  SeriesResponseSchema,
  type TopResponse,
} from "../gen/keelson/v1/inspect_pb.ts";
import type { Keyspace } from "../state/keyspace/mod.ts";
import type { ClusterMember, FailoverLog, Membership } from "../cluster/membership/mod.ts";
import { assemble, type Foundation, type Subsystems } from "./assemble.ts";
import { conditionsOf, membersIgnoringRevocations, membersOfUnknownRelease } from "./conditions.ts";
import { bootstrap } from "./startup/mod.ts";
import { defragment, type MemberDatabase, type PositionedSnapshot, storageVersionOf } from "./database/mod.ts";
import {
  type DatabaseSizes,
  type Impairments,
  measuredDisk,
  type MemberOptions,
  newKeyspace,
  newMembership,
  type Patience,
  type Phases,
  type Read,
  Statistics,
} from "./common/mod.ts";
import type { Leadership, TransferSettle } from "./leadership/mod.ts";
import { Lifecycle } from "./lifecycle.ts";
import type { RevokedCertificates } from "./provisioning/mod.ts";
import { type CapacityView, logQuota, type SpaceMonitor } from "./space/mod.ts";
import { LOAD_WINDOW_MS, type LoadMeter, raftDetails } from "./stats/mod.ts";
import { TokenTable } from "./tokens/mod.ts";
import type { ClaimRelay, LedgerExchange, ReconfigurationSettle, Versions, WatchRelay } from "./cluster/mod.ts";
import type { StateFacade } from "./facade/mod.ts";
import { bestRecords } from "./times/mod.ts";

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
  /** What limits this member in serving clients. */
  readonly impairments: Impairments;
  readonly leadership: Pick<Leadership, "isLost" | "leaderlessTicks" | "leaderCommitIndex">;
  readonly disk: Pick<Subsystems["disk"], "stalledMs" | "whenJudged">;
  /** Monitors the usage of the quota. */
  readonly space: SpaceMonitor;
  /** The cluster version, and downgrades. */
  readonly versions: Versions;
  readonly revokedCertificates: RevokedCertificates;
  readonly #parts: Subsystems;
  readonly #lifecycle: Lifecycle;

  private constructor(foundation: Omit<Foundation, "onFatal">) {
    const parts = assemble({ ...foundation, onFatal: (reason) => this.#lifecycle.fail(reason) });
    const { clusterId } = foundation.bootstrapped;
    this.id = parts.common.memberId;
    this.clusterId = clusterId;
    this.name = foundation.options.name;
    this.valueCacheSize = foundation.options.valueCacheSize ?? Infinity;
    this.disk = parts.disk;
    this.leadership = parts.leading.leadership;
    this.facade = parts.serving.facade;
    this.keyspace = parts.common.keyspace;
    this.membership = parts.common.membership;
    this.statistics = parts.common.statistics;
    this.impairments = parts.common.impairments;
    this.space = parts.space.monitor;
    this.versions = parts.cluster.versions;
    this.revokedCertificates = parts.revokedCertificates;
    this.#parts = parts;
    this.#lifecycle = new Lifecycle(parts, this);
  }

  /**
   * Opens or creates the data directory and replays the log. Without a transport it returns once this member leads and
   * has published itself; with one, once it takes part in its cluster: `whenReady` says when it has published itself.
   */
  static async start(options: MemberOptions): Promise<Member> {
    const membership = newMembership(options);
    const keyspace = newKeyspace(options);
    const tokenTable = new TokenTable(options, keyspace);
    const applier = new Applier(keyspace, membership, tokenTable);
    const statistics = new Statistics(options);
    // Before the member exists, damage needs no handler: the failed read ends the start.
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

  /**
   * Random marks that distinguish this bootstrap or restore from others with the same cluster ID. See
   * membership/incarnation.ts.
   */
  get marks(): Readonly<Record<string, string>> {
    return this.#parts.bootstrapped.data.file.record.history.marks;
  }

  get failoverLog(): FailoverLog {
    return this.#parts.bootstrapped.data.failover.current();
  }

  /** The longest iteration of the member's loop so far, in milliseconds. */
  get turnLongestMs(): number {
    return this.#parts.loop.turn.longestMs;
  }

  /** Breaks down the latency of the current request, which arrived at `sinceMs`. See `EntryTimeline.phases`. */
  readonly phases = (sinceMs: number): Phases | undefined => this.#parts.loop.timeline.phases(sinceMs);

  /** The durations of the iterations of the member's loop. */
  get turnSeconds(): Histogram {
    return this.#parts.loop.turn.seconds;
  }

  get raftStatus(): RaftStatus {
    const { raft } = this.#parts.bootstrapped;
    return {
      leader: raft.leader,
      term: raft.term,
      commitIndex: raft.commitIndex,
      appliedIndex: this.#parts.common.replica.appliedIndex,
    };
  }

  /**
   * On the leader, the last entry that each other member has acknowledged. A member that has acknowledged nothing in
   * this term is left out, since the leader does not know where its log ends.
   */
  get acknowledgedIndexes(): { readonly id: bigint; readonly index: number }[] {
    const { raft } = this.#parts.bootstrapped;
    if (raft.role !== "leader") return [];
    return raft.progress.members.filter(({ id, match }) => id !== raft.id && match > 0)
      .map(({ id, match }) => ({ id, index: match }));
  }

  /** Raft's status in etcd's format. Only a leader reports the progress of other members. */
  get raftDetails(): Readonly<Record<string, unknown>> {
    return raftDetails(this.#parts.bootstrapped.raft, this.#parts.common.replica.appliedIndex);
  }

  /** Proposals accepted and not yet settled. */
  get pendingProposalCount(): number {
    return this.#parts.common.proposals.pendingCount;
  }

  get raftTerm(): number {
    return this.#parts.bootstrapped.raft.term;
  }

  /** Calls `read` once the applied state is as new as every write acknowledged before this call: usually at once. */
  linearizableRead(read: Read, call?: Patience): void {
    this.#parts.requests.linearizableRead(read, call);
  }

  /** Resolves once this member has published its name and client URLs. Rejects if it stops or fails before that. */
  get whenReady(): Promise<void> {
    return this.#lifecycle.whenReady;
  }

  /** Whether this member is the leader and has applied everything committed before its term. */
  get isLeader(): boolean {
    return this.#parts.leading.leadership.isLeading;
  }

  /** Calls `listener` each time that there has been no leader for three election timeouts. */
  onLeaderLost(listener: () => void): void {
    this.#parts.leading.leadership.lossListeners.push(listener);
  }

  get conditions(): Condition[] {
    return conditionsOf(this.#parts);
  }

  /** The names of the peers that accept revoked certificates. */
  get membersIgnoringRevocations(): string[] {
    return membersIgnoringRevocations(this.#parts.common);
  }

  /** The names of the peers that may or may not accept revoked certificates. */
  get membersOfUnknownRelease(): string[] {
    return membersOfUnknownRelease(this.#parts.common, this.id);
  }

  /** Why this member stays in quarantine until an operator acts, and what to do; undefined if it does not. */
  get quarantineAdvice(): string | undefined {
    return this.#parts.integrity.quarantine.advice;
  }

  /** This member's data has matched that of the others at least once, so it may repair itself. */
  get hasAgreed(): boolean {
    return this.#parts.integrity.lineage.record.hasAgreed;
  }

  get isLearner(): boolean {
    return this.impairments.has("LEARNER");
  }

  /** All members of the cluster. */
  get members(): readonly ClusterMember[] {
    return this.membership.list();
  }

  /**
   * Returns the state that a member reports about itself, or undefined if it does not respond. For a reachable etcd
   * member, only the version is known.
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

  /** Returns when a revision was written, in milliseconds since 1970, or 0 if that is unknown. */
  timeOf(revision: number): number {
    return this.#parts.serving.revisionTimes.timeOf(revision);
  }

  /** The revisions that the cluster has recorded around a time in milliseconds since 1970. */
  async revisionAt(ms: number): Promise<RevisionAtResponse> {
    const { serving, cluster: { peerClient } } = this.#parts;
    const own = serving.revisionAt(ms);
    const others = this.members.filter(({ id }) => id !== this.id);
    return bestRecords(own, await Promise.all(others.map(({ id }) => peerClient.revisionAt(id, ms))));
  }

  get watchRelay(): WatchRelay {
    return this.#parts.cluster.peerClient.watchRelay;
  }

  get ledgerExchange(): LedgerExchange {
    return this.#parts.cluster.peerClient.ledgerExchange;
  }

  get claimRelay(): ClaimRelay {
    return this.#parts.cluster.peerClient.claimRelay;
  }

  /** Returns a member's metric series for the last hour, or for the last day. */
  async seriesOf(id: bigint, isDay: boolean): Promise<SeriesResponse | undefined> {
    const { metrics } = this.#parts;
    const { peerClient } = this.#parts.cluster;
    return id === this.id ? create(SeriesResponseSchema, metrics.series(isDay)) : await peerClient.series(id, isDay);
  }

  get loadMeter(): LoadMeter {
    return this.#parts.load;
  }

  /** Measures which clients and keys load a member. */
  loadOf(id: bigint, isByAddress: boolean): Promise<TopResponse | undefined> {
    const { load, cluster: { peerClient } } = this.#parts;
    return id === this.id ? load.measure(isByAddress) : peerClient.load(id, LOAD_WINDOW_MS, isByAddress);
  }

  /** Lists a member's clients. See keelson.v1.ClientsRequest for `filter`. */
  clientsOf(id: bigint, filter: string): Promise<MemberClients | undefined> {
    return id === this.id ? this.#parts.clients(filter) : this.#parts.cluster.peerClient.clients(id, filter);
  }

  /** Returns the last renewals of some leases by the clients of one member. */
  async lastRenewalsAt(id: bigint, leaseIds: bigint[]): Promise<LastRenewalsResponse | undefined> {
    const { peerClient } = this.#parts.cluster;
    return id === this.id ? this.facade.leases.lastRenewals(leaseIds) : await peerClient.lastRenewals(id, leaseIds);
  }

  /** Lists a member's secrets and recent clients. See keelson.v1.SecretUseRequest for `ca`. */
  secretUseOf(id: bigint, ca: string): Promise<MemberSecretUse | undefined> {
    return id === this.id ? this.#parts.secretUse(ca) : this.#parts.cluster.peerClient.secretUse(id, ca);
  }

  /** Writes the header of a response that is not about the keyspace, as field 1: it has no revision. */
  writeHeader(writer: WireWriter): void {
    this.#parts.serving.headers.write(writer, 0);
  }

  /** Adds a member with these peer URLs and returns its ID. The new member may start once `settle` is called. */
  addMember(peerUrls: readonly string[], isLearner: boolean, settle: ReconfigurationSettle): bigint {
    return this.#parts.cluster.reconfiguration.add(peerUrls, isLearner, settle);
  }

  /** Proposes to add a learner under an ID that the learner has chosen, without the strict reconfiguration check. */
  admitLearner(id: bigint, peerUrls: readonly string[], settle: ReconfigurationSettle): void {
    this.#parts.cluster.reconfiguration.admit(id, peerUrls, settle);
  }

  /** Whether the cluster has removed the member with this id. */
  wasRemoved(id: bigint): boolean {
    return this.membership.isRemoved(id);
  }

  /** Promotes a learner that has caught up with the leader. `token` authenticates the caller to the leader. */
  promoteMember(id: bigint, token: string | undefined, settle: ReconfigurationSettle): void {
    this.#parts.cluster.promotions.begin(id, token, settle);
  }

  updateMember(id: bigint, peerUrls: readonly string[], settle: ReconfigurationSettle): void {
    this.#parts.cluster.reconfiguration.update(id, peerUrls, settle);
  }

  removeMember(id: bigint, settle: ReconfigurationSettle): void {
    this.#parts.cluster.reconfiguration.remove(id, settle);
  }

  /** The revision to read when a request asks for the newest. See `Replica.headRevision`. */
  get headRevision(): number {
    return this.#parts.common.replica.headRevision;
  }

  /** Hands the leadership to the member `target`, and settles when it leads. */
  moveLeader(target: bigint, settle: TransferSettle): void {
    this.#parts.leading.transfer.begin(target, settle);
  }

  /** The version of the database's schema: it follows the cluster's. Empty as long as that is not known. */
  get storageVersion(): string {
    return storageVersionOf(this.membership.clusterVersion);
  }

  /** Opens a database snapshot that covers every entry applied so far. Rejects while this member is in quarantine. */
  openSnapshot(): Promise<PositionedSnapshot> {
    return this.#parts.integrity.openSnapshot();
  }

  /** Rewrites the database file to free its unused space. Reads and writes continue meanwhile. */
  defragment(): Promise<void> {
    return defragment(this.#parts.common, this.#parts.database.checkpointer);
  }

  /** The database's total size and the part of it that is in use. */
  get databaseSizes(): DatabaseSizes {
    return this.#parts.database.sizes();
  }

  /** The estimated bytes of the database file that `defragment` would free. */
  get reclaimableSize(): number {
    return this.#parts.database.checkpointer.reclaimableSize;
  }

  /** How full this member's disk and memory are, and whether it refuses puts. */
  get capacity(): CapacityView {
    return this.#parts.space.capacity.view;
  }

  /**
   * Fails pending requests, finishes the append in flight and closes the files. Further calls return the same promise.
   * On a leader, call `handOver` first. The database may be written until the monotonic time `endMs`; default: 1 s.
   */
  stop(endMs?: number): Promise<void> {
    return this.#lifecycle.stop(endMs);
  }

  /**
   * If this member leads, transfers leadership to the voter with the most complete log. It waits at most for the
   * request timeout, and only logs a failure.
   */
  handOver(): Promise<void> {
    return this.#parts.leading.handOver();
  }
}
