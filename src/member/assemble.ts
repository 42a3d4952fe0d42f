/**
 * Connects the subsystems of a member, lowest first. Each assembles its own objects (`assemble.ts` in its folder).
 *
 * A subsystem receives those below it as values. Every call that goes upwards is a closure in this file, so the cycles
 * of the running program can be read here. None of those closures is called before all subsystems exist.
 */

import { create } from "@bufbuild/protobuf";
import {
  type MemberClients,
  MemberClientsSchema,
  type MemberSecretUse,
  MemberSecretUseSchema,
} from "../gen/keelson/v1/inspect_pb.ts";
import type { Applier } from "../state/apply/mod.ts";
import { JOB_STEP_BUDGET } from "../base/limits.ts";
import { AlarmType } from "../state/keyspace/mod.ts";
import type { CompactionJob } from "../state/mvcc/mod.ts";
import { assembleCluster, type ClusterSubsystem, PeerClient } from "./cluster/mod.ts";
import { assembleCommon, type Common, NO_PROCESS_STATISTICS, type OpenedState, OWN_SOURCE } from "./common/mod.ts";
import { assembleDatabase, type DatabaseSubsystem } from "./database/mod.ts";
import { assembleFacade, type FacadeSubsystem } from "./facade/mod.ts";
import { assembleIntegrity, type IntegritySubsystem } from "./integrity/mod.ts";
import { assembleLeadership, type LeadershipSubsystem } from "./leadership/mod.ts";
import { DiskHealth, Loop, Requests, WalCatchUp } from "./loop/mod.ts";
import { conditionsOf } from "./conditions.ts";
import { RevokedCertificates } from "./provisioning/mod.ts";
import { assembleSpace, type SpaceSubsystem } from "./space/mod.ts";
import { AttributePublication, type Bootstrapped } from "./startup/mod.ts";
import { LoadMeter, MemberMetrics } from "./stats/mod.ts";
import { SimpleTokens, type TokenTable } from "./tokens/mod.ts";

export interface Foundation extends Pick<OpenedState, "options" | "keyspace" | "membership" | "statistics"> {
  readonly bootstrapped: Bootstrapped;
  readonly applier: Applier;
  /** The token table, already filled with the logins that were replayed at startup. */
  readonly tokenTable: TokenTable;
  /** Called when the member cannot continue. */
  readonly onFatal: (reason: Error) => void;
}

export interface Subsystems {
  readonly bootstrapped: Bootstrapped;
  readonly common: Common;
  readonly database: DatabaseSubsystem;
  readonly space: SpaceSubsystem;
  readonly integrity: IntegritySubsystem;
  readonly cluster: ClusterSubsystem;
  readonly leading: LeadershipSubsystem;
  readonly requests: Requests;
  readonly publication: AttributePublication;
  readonly tokens: SimpleTokens;
  readonly serving: FacadeSubsystem;
  readonly revokedCertificates: RevokedCertificates;
  readonly metrics: MemberMetrics;
  readonly load: LoadMeter;
  readonly clients: (filter: string) => Promise<MemberClients>;
  readonly secretUse: (ca: string) => Promise<MemberSecretUse>;
  readonly loop: Loop;
  readonly disk: DiskHealth;
}

export function assemble(
  { bootstrapped, applier, tokenTable, onFatal, ...state }: Foundation,
): Subsystems {
  const { options, keyspace } = state;
  const { memberId, clusterId, raft, directory, wal, checkpoint } = bootstrapped;

  const common: Common = assembleCommon({ ...state, memberId, clusterId, raft, directory }, {
    wake: () => loop.wake(),
    runJob: (job, account) => loop.jobs.add(job, account),
    retryJobs: () => {
      loop.jobs.retryWaiting();
      loop.wake();
    },
    isLeader: () => leadership.isLeading,
    propose: (operation, body, settle) => requests.propose(operation, body, settle),
    linearizableRead: (read, call) => requests.linearizableRead(read, call),
    caughtUpMs: () => tokens.caughtUpMs,
    identifyAgain: (...proposal) => facade.identifyAgain(...proposal),
    admitAgain: (caller, call, operation, body) =>
      capacity.admitWrite(operation, body) ?? facade.namespaces.admitAgain(caller, call, operation, body),
  });
  const { replica } = common;

  const walCatchUp: WalCatchUp = new WalCatchUp({
    ...common,
    walDirectory: directory.walPath,
    // The MVCC store may be larger than the database file, which lacks the writes since the last checkpoint.
    snapshotSize: () => Math.max(checkpointer.fileSize, keyspace.store.storedSize),
    snapshotHold: () => peers.logHold,
  });

  const database: DatabaseSubsystem = assembleDatabase(common, {
    wal,
    retention: walCatchUp,
    checkpoint,
    recordSnapshot: (snapshot) => loop.driver.recordCheckpoint(snapshot),
    whenDurable: (capture) => loop.driver.whenDurable(capture),
    beforeCheckpoint: () => tokens.save(),
    // Fetch the peers' auth tokens before installing a snapshot. Otherwise the tokens of open streams would be refused
    // briefly afterwards.
    beforeInstall: () => tokens.fetchAll(),
    onInstalled,
  });
  const { checkpointer, copies } = database;

  const space: SpaceSubsystem = assembleSpace(common, {
    databaseSizes: database.sizes,
    ledger: () => database.space.ledger,
    walUnusedSize: () => wal.unusedSize,
    walBacklogSize: () => loop.driver.writes.unwrittenSize,
    writtenMs: () => copies.writtenMs,
    onAwaited: () => checkpointer.hurry(),
    isRepairing: () => integrity.rebuild.isRunning,
    isActive: (id) => peers.isActiveSince(id, Infinity),
    ask: (to, report) => peerClient.capacity(to, report),
    handOver: () => void leading.handOver(),
    tenantsCost: () => facade.namespaces.pendingCost,
    revisionBefore: (ageMs) => serving.revisionTimes.revisionBefore(ageMs),
  });
  const { capacity } = space;

  const peerClient = new PeerClient({
    clock: options.clock,
    transport: options.transport,
    memberId,
    requestTimeoutMs: common.timeoutMs,
  });

  const integrity: IntegritySubsystem = assembleIntegrity(common, {
    checkpointer,
    ask: peerClient,
    data: bootstrapped.data,
    isActive: (id) => peers.isActiveSince(id, Infinity),
    handOver: () => leading.handOver(),
    onFatal,
    onInstalled: () => {
      onInstalled(undefined);
      // A sole voter stays the leader while its data is repaired. Its leases restart their TTLs, as under a new leader.
      if (leadership.isLeading) onLeading();
    },
  });

  const cluster: ClusterSubsystem = assembleCluster(common, {
    checkpointer,
    integrity,
    peerClient,
    learnerProgress: (id) => leadership.learnerProgress(id),
    onGone: (id) => leadership.onGone(id),
    renewLease: (id) => serving.leaseDuties.renewLeaseFor(id),
    serveBatch: (kind, ids) => serving.leaseDuties.serveBatch(kind, ids),
    whenQueryable: () => new Promise(serving.leaseDuties.whenQueryable),
    isAdministrator: (token) => facade.isAdministrator(token),
    state: () => metrics.state(),
    revisionAt: (ms) => serving.revisionAt(ms),
    series: (isDay) => metrics.series(isDay),
    load: (isByAddress) => load.measure(isByAddress),
    clients: (filter) => clients(filter),
    lastRenewals: (ids) => facade.leases.lastRenewals(ids),
    secretUse: (ca) => secretUse(ca),
    capacity: (report) => capacity.peers.respond(report),
    tokens: (request) => tokens.respond(request),
    makeSpace: () => database.space.reclaim(),
    onNoSpace: (index, missingSize) => capacity.onSnapshotRefused(index, missingSize),
    onConfState: (confState) => loop.onConfState(confState),
    onRemoved: (reason) => loop.isStopped || onFatal(reason),
  });
  const { peers } = cluster;

  const leading: LeadershipSubsystem = assembleLeadership(common, {
    peers,
    hasSpace: (id) => capacity.peers.hasSpace(id),
    onLeading,
    connectedIds: async (id) => (await peerClient.state(id))?.connectedIds ?? [],
  });
  const { leadership } = leading;

  const requests: Requests = new Requests({
    ...common,
    capacity,
    leadership,
    electionTimeoutMs: options.electionTicks * options.tickMs,
    addAsLeader: (data) => loop.driver.proposeAsLeader(data),
  });

  const publication = new AttributePublication({
    ...common,
    name: options.name,
    clientUrls: options.clientUrls,
    requests,
  });

  const history = () => bootstrapped.data.file.record.history;
  const tokens: SimpleTokens = new SimpleTokens({
    ...common,
    table: tokenTable,
    history,
    knowsLogouts: (id) => options.transport?.supportsFencesAndLogouts(id),
    replicatesWith: (id) =>
      peers.isActiveSince(id, Infinity) && integrity.firstContact.admits(id) && !integrity.forkGuard.isForked(id),
    ask: (to, request) => peerClient.tokens(to, request),
    proposeAsRoot: (operation, body, settle) =>
      requests.propose(operation, body, settle, { ...OWN_SOURCE, requester: keyspace.auth.ownRequester }),
  });

  const serving: FacadeSubsystem = assembleFacade(common, {
    space,
    cluster,
    leadership,
    requests,
    tokens,
    history,
    whenDurable: () => loop.driver.whenDurable(replica.applied),
    timeline: () => loop.timeline,
  });
  const { facade, appliedOperations } = serving;

  const revokedCertificates = new RevokedCertificates({ keyspace, facade });
  const conditions = () => conditionsOf({ common, database, space, integrity, serving, revokedCertificates, disk });
  const load: LoadMeter = new LoadMeter(options.clock);
  const clients = async (filter: string): Promise<MemberClients> =>
    create(MemberClientsSchema, await options.clients?.(filter));
  const secretUse = async (ca: string): Promise<MemberSecretUse> =>
    create(MemberSecretUseSchema, await options.secretUse?.(ca));
  const metrics: MemberMetrics = new MemberMetrics({
    ...common,
    conditions,
    activePeerIds: () => common.membership.list().map(({ id }) => id).filter((id) => peers.isActiveSince(id, Infinity)),
    host: options.processStatistics ?? (() => NO_PROCESS_STATISTICS),
    sources: () => ({
      usage: facade.usage,
      statistics: common.statistics,
      sizes: database.sizes(),
      appliedIndex: replica.appliedIndex,
      pendingProposalCount: common.proposals.pendingCount,
    }),
  });

  const loop: Loop = new Loop({
    ...common,
    wal,
    walCatchUp,
    capacity,
    copies,
    applier,
    leadership,
    reconfiguration: cluster.reconfiguration,
    replayEndIndex: raft.log.lastIndex,
    send: (messages) => peers.send(messages),
    honorsFences: (id) => options.transport!.supportsFencesAndLogouts(id) === true,
    // Keep the whole Raft log while the state is rebuilt from a peer's database. The rebuild replays the log from that
    // database's last index.
    logHold: () =>
      integrity.rebuild.isRunning ? { index: 0, snapshotSize: checkpointer.fileSize } : walCatchUp.memoryHold,
    saveSnapshot: database.saveSnapshot,
    installSnapshot: (snapshot) => database.install.install(snapshot),
    onBroken: (error) => integrity.quarantine.onBroken(error),
    applyConfChange: (entry) => cluster.ownMembership.apply(entry),
    publish: (firstRow, endRow) => keyspace.watchHub.publish(firstRow, endRow),
    serveWatchers,
    startCompaction: (job) => space.compactions.start(job),
    onApplied: (operation, body, outcome, durationMs) =>
      appliedOperations.onApplied(operation, body, outcome, durationMs),
    onProgress: (nowMs) => {
      common.appliedWaits.release(replica.appliedIndex);
      capacity.consider(nowMs);
    },
    onStateChanged: (nowMs) => {
      noteAlarm();
      checkpointer.consider(nowMs);
    },
    onNoSpace: (done) => space.alarm.onExceeded(done),
    onFatal,
  });

  const awaitsDisk = (): boolean => capacity.backlog.awaitsDisk || loop.awaitsDisk;
  const disk: DiskHealth = new DiskHealth({ ...common, driver: loop.driver, leadership, awaitsDisk });
  const noteAlarm = (): void => common.impairments.set("ALARM_CORRUPT", keyspace.alarms.isRaised(AlarmType.CORRUPT));
  noteAlarm();

  function onLeading(): void {
    const { lessor } = keyspace;
    const nowMs = common.nowMs();
    lessor.promote(nowMs, leadership.leaseExtensionMs);
    common.runJob({ step: () => lessor.stepPromotion(JOB_STEP_BUDGET) ? "done" : "running" });
    // Reads that reached this leader before its first commit may have been lost, so they are asked again.
    common.reads.askAgain(nowMs);
    cluster.versions.consider();
  }

  /** Updates the subsystems after a snapshot has replaced the state, and resumes that state's compaction. */
  function onInstalled(compaction: CompactionJob | undefined): void {
    noteAlarm();
    database.eviction.onStoreReplaced();
    publication.onInstalled();
    cluster.ownMembership.update();
    tokens.onInstalled();
    facade.onAccessChanged();
    facade.namespaces.refresh();
    if (compaction !== undefined) space.compactions.start(compaction);
  }

  /** Advances unsynced watchers by one step and flushes the watch streams. Returns true if work remains. */
  function serveWatchers(catchesUp: boolean): boolean {
    const { watchHub } = keyspace;
    if (catchesUp && watchHub.hasWork) watchHub.step(JOB_STEP_BUDGET);
    const isMoreQueued = watchHub.flush();
    return isMoreQueued || watchHub.hasWork;
  }

  return {
    revokedCertificates,
    bootstrapped,
    common,
    database,
    space,
    integrity,
    cluster,
    leading,
    requests,
    publication,
    tokens,
    serving,
    metrics,
    load,
    clients,
    secretUse,
    loop,
    disk,
  };
}
