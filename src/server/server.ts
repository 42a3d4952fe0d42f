/** Assembles a running server from a configuration: the member, its services, and their ports. */

import { prepareEntryBlocks } from "../base/memory/entry_blocks.ts";
import { hostname } from "node:os";
import process from "node:process";
import { isLoopbackEndpoint } from "../base/addresses.ts";
import { type Condition, conditionOf } from "../base/conditions/condition.ts";
import {
  ApiError,
  ApiMetrics,
  auditOwnChanges,
  ClusterEvents,
  serviceDescriptors,
  services,
  withoutChanges,
} from "../api/mod.ts";
import { WATCH_FRAGMENT_OVERHEAD } from "../base/limits.ts";
import {
  type ClientSettings,
  type DebugOptions,
  type OperationsOptions,
  OperationsServer,
  OwnCentral,
} from "../http/mod.ts";
import { sleep } from "../io/clock.ts";
import { TaskGroup } from "../io/tasks.ts";
import type { Method } from "../transport/rpc/call/mod.ts";
import {
  memoryLimit,
  prefault,
  systemClock,
  systemCrypto,
  systemDisk,
  systemEntropy,
  systemNetwork,
} from "../io/system/mod.ts";
import {
  type AccessOptions,
  type ClusterOrigin,
  Member,
  type ProcessStatistics,
  type SecretUseReport,
} from "../member/mod.ts";
import { Wal } from "../storage/wal/mod.ts";
import { idText } from "../cluster/membership/mod.ts";
import { type Transport, urlAsker } from "../cluster/peer/mod.ts";
import { accessOptions } from "./access.ts";
import { AuthenticationSetup } from "./authentication/mod.ts";
import {
  auditHandshake,
  type AuditTrail,
  CertificateWatch,
  openAuditTrail,
  processStatistics,
  startTracing,
  type Tracing,
} from "../observability/mod.ts";
import { openPilot, type Pilot, type Start, waitingPage } from "./autopilot/mod.ts";
import { BackupLookout, type BackupSupervisor, startBackup } from "./backup/mod.ts";
import { type BackupSettings, chooseValueCacheSize, type Config, type LiveConfig } from "../config/mod.ts";
import { consoleFiles, consoleSetting } from "./console_page.ts";
import { ClientPort } from "./client_port.ts";
import { peerAdmission } from "./clients/peer_admission.ts";
import { RecentRefusals } from "./clients/refusals.ts";
import { clusterOrigin } from "./initial_cluster.ts";
import { startClusterCheck, startPromotion } from "./join/mod.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";
import { debugOptions, operationsOptions, type OperationsParts } from "./operations.ts";
import { PeerPort } from "./peer_port.ts";
import { warnIfMoved } from "./moved_member.ts";
import { awaitQuorum, doubtCondition, processConditions, publicConditions, recoverCommand } from "./conditions.ts";
import { expiriesOf, openSecurity } from "./security.ts";
import type { RunningServer } from "./signals.ts";
import type { RefusedHandshake, Security } from "../transport/tls/mod.ts";
import { withSharedPorts } from "./networks.ts";
import { hasStages } from "./thread_counts.ts";
import { Stages } from "./stages/mod.ts";
import { withoutSync } from "./unsafe_disk.ts";

/** How long a stopping server waits for the audit log to write its last lines. */
const AUDIT_STOP_MS = 100;

/** How often the remaining TTLs of long leases are checkpointed to the Raft log (etcd's value). */
const LEASE_CHECKPOINT_INTERVAL_MS = 300_000;

/** The time that a stopping server allows for the leadership transfer. */
const HANDOVER_MS = 400;
/** The time that it then allows for calls in progress to end. */
const DRAIN_MS = 700;
/** The time allowed for the whole stop. The final database checkpoint gets what remains of it, but always a little. */
const STOP_MS = 1400;

/**
 * Resolves once the server serves clients. If the start fails, it closes everything and rejects. Clients that have
 * waited get their responses before it resolves, but after the call of `beforeServing`.
 */
export async function startServer(
  config: Config,
  log: ProcessLogger,
  live: LiveConfig,
  beforeServing: () => void,
): Promise<RunningServer> {
  const { promise: failure, resolve: onFailure } = Promise.withResolvers<Error>();
  const tasks = new TaskGroup(systemClock);
  const startMs = systemClock.monotonicMs();
  const audit = config.audit && await openAuditTrail(config.audit, systemClock, log);
  const authentication = await AuthenticationSetup.open({
    tasks,
    log,
    disk: systemDisk,
    config,
    environment: process.env,
    audit: audit && auditOwnChanges(audit),
  });
  const refusals = new RecentRefusals(systemClock);
  const onHandshakeRefused = (refused: RefusedHandshake): void => {
    if (refused.endpoint === "client") refusals.note(refused.remoteAddress, refused.error, refused);
    if (audit !== undefined) auditHandshake(audit, refused);
  };
  const security = await openSecurity(config, log, onHandshakeRefused);
  const tracing = await startTracing(config, log);
  const writeAudit = () => audit?.writeNow();
  if (audit !== undefined) process.on("exit", writeAudit);
  const stages = hasStages(config) ? new Stages(log) : undefined;
  if (stages !== undefined) prepareEntryBlocks(prefault);
  // Sockets first: a port in use is found before the data directory is touched.
  const peers = await PeerPort.open(config, security.peer, log, stages);
  let front: ClientPort | undefined;
  let monitoring: OperationsServer | undefined;
  let member: Member | undefined;
  let handlers: Handlers | undefined;
  let backup: BackupSupervisor | undefined;
  let pilot: Pilot | undefined;
  /**
   * Closes everything, at a stop or after a failed start. Calls in progress get `drainMs`, and the member's final
   * database checkpoint may last until `endMs`.
   */
  const close = async (drainMs: number, endMs: number): Promise<void> => {
    await Promise.all([front?.stop(drainMs), monitoring?.stop(drainMs)]);
    // No write is acknowledged after this point. The waits below do not shorten the member's last checkpoint.
    const drainedMs = systemClock.monotonicMs();
    // Pages that have moved to other members may still use this member's prefix for their idempotency keys.
    const claimsMs = member !== undefined && member.members.length > 1 ? member.claimRelay.neededMs : 0;
    await Promise.all([backup?.stop(), claimsMs > 0 && sleep(systemClock, claimsMs)]);
    try {
      await member?.stop(endMs + systemClock.monotonicMs() - drainedMs);
    } finally {
      await peers.close();
      await tracing?.stop();
      await audit?.stop(AUDIT_STOP_MS);
      // Remove the listener, which would keep the member's state in memory. With `--cluster-peers` the process outlives
      // a removed member.
      process.off("exit", writeAudit);
      security.client?.close();
      security.peer.close();
      // This comes last, so that the wait for the threads takes no time from the checkpoint.
      await Promise.all([front?.fronts.terminate(), stages?.terminate()]);
    }
  };
  tasks.onStop(() => pilot?.stop());
  try {
    front = await ClientPort.open(config, security.client, log, onHandshakeRefused, refusals);
    monitoring = await OperationsServer.open({
      network: config.socketReusePort ? withSharedPorts(systemNetwork) : systemNetwork,
      urls: config.listenMetricsUrls,
      security: security.client,
      log,
    });
    pilot = config.autopilot &&
      await openPilot({
        config,
        settings: config.autopilot,
        log,
        tls: security.peer.client(),
        transport: peers.transport,
        checkFounding: () => authentication.checkFounding(),
      });
    const onWait = (reasons: readonly Condition[]): void => {
      const conditions = [conditionOf("OPENING"), ...reasons];
      for (const port of [front!, monitoring!]) port.reportWaiting(conditions, pilot && waitingPage(conditions));
    };
    onWait([]);
    const piloted = await pilot?.prepare(onWait);
    let isReady = false;
    const watched = () => ({ clock: systemClock, log, member: member!, peers: peers.transport.statistics });
    const { budget, fronts } = front;
    const { keyConditions, keyExpiries, ...credentials } = accessOptions(config, tasks, log);
    const { protection, isAddressExposed } = authentication;
    const access = { ...credentials, protection, isAddressExposed };
    const expiries = () => [...expiriesOf(security, config, member?.members ?? []), ...keyExpiries()];
    member = await startMember({
      config,
      tasks,
      piloted,
      onWait,
      access,
      stages,
      threadsSize: () => fronts.memorySize + (stages?.memorySize ?? 0),
      statistics: () =>
        processStatistics({
          methods: handlers?.methods ?? [],
          budget,
          expiries: expiries(),
          backup: backup?.statistics,
          autopilotEvents: pilot?.events,
          peers: peers.transport.statistics,
        }),
      conditions: () => {
        const failing = {
          USERS_FILE_FAILING: authentication.isFileFailing,
          RELOAD_FAILING: live.isFailing,
          AUDIT_FAILING: audit?.isBlocked,
          LOG_FAILING: log.isDropping,
          FRONT_THREAD_FAILING: fronts.isStartFailing,
          STAGE_FAILING: stages?.isFailing,
          TRACING_FAILING: tracing?.isFailing(),
          BACKUP_UPKEEP_FAILING: backup?.statistics.isUpkeepFailing,
          PROMOTION_AWAITED: isReady && config.join?.isVoter && member?.isLearner,
        };
        // Without a guest role, unauthenticated callers are refused anyway, so their limit is not worth reporting.
        const guestLimit = budget.limits.hasGuests ? budget.guests.recentLimit(systemClock.monotonicMs()) : undefined;
        const state = { isReady, expiries: expiries(), failing, isShortOf: budget.isShortOf, guestLimit };
        const frontStall = fronts.supervisor.stall;
        const { certificates } = front!;
        // Both ports may use the same files.
        const files = [...security.peer.fileConditions, ...security.client?.fileConditions ?? []];
        return member === undefined ? [] : [
          ...processConditions({ ...watched(), ...state, frontStall, certificates, backup: backup?.statistics }),
          ...new Map(files.map((one) => [JSON.stringify([one.code, one.facts]), one])).values(),
          ...authentication.conditions,
          ...refusals.conditions,
          ...security.client?.rotationConditions ?? [],
          ...live.conditions,
          ...keyConditions(),
          ...security.client?.publicNameConditions() ?? [],
          ...pilot?.conditions ?? [],
          ...config.doubts.map((doubt) => doubtCondition(doubt, systemClock.monotonicMs() - startMs)),
        ];
      },
      clients: async (filter) => ({
        ...await front!.clients(filter),
        peerAdmission: peerAdmission(filter, security.peer, security.client),
      }),
      secretUse: (ca) => front!.secretUse(ca, security.peer),
      live,
      security: security.peer,
      log,
      transport: peers.transport,
      onFatal: onFailure,
      checkFounding: () => authentication.checkFounding(),
    });
    if (security.client !== undefined) security.client.revocations = () => member!.revokedCertificates.current;
    fronts.supervisor.onCheck = (is) => member!.impairments.set("FRONT_THREAD_STALLED", is);
    await pilot?.steer(member, onFailure);
    const joined = config.join && await startClusterCheck(config.join, { tasks, log, member, onFailure });
    const events = new ClusterEvents(member, tasks, (id) => peers.transport.statistics.of(id).isActive);
    const certificates = new CertificateWatch({ clock: tasks, log, expiries });
    if (config.backup !== undefined) backup = await backUp(config, config.backup, member, log);
    const served = { config, live, log, member, front, peers, certificates, events, tracing, audit, backup };
    handlers = makeHandlers({ ...served, pilot, authentication, stages });
    monitoring.start(handlers.operations);
    for (const address of monitoring.addresses) log.info("serving metrics", { address });
    // As in etcd, clients wait until this member takes part in its cluster.
    const ready = Promise.race([
      Promise.all([member.whenReady, joined?.firstAttempt]).then(() => authentication.start(member!)),
      failure.then((reason) => Promise.reject(reason)),
    ]);
    await awaitQuorum(watched(), ready, () => {
      const conditions = publicConditions(member!);
      front!.reportWaiting(conditions, pilot && waitingPage(conditions));
    });
    isReady = true;
    if (pilot === undefined) void warnIfMoved(config, member, { clock: systemClock, log, network: systemNetwork });
    beforeServing();
    serve(served, handlers);
    log.info("now serving peer/client/metrics", { "local-member-id": idText(member.id), ...urlFields(config) });
    // This also runs after a restart, because the member may have been stopped before it was promoted.
    if (config.join?.isVoter && member.isLearner) await startPromotion(config.join, { tasks, log, member });
  } catch (error) {
    tasks.stop();
    // The first error is the reason of the failure. A second one while closing would only hide it.
    await close(0, systemClock.monotonicMs() + STOP_MS).catch(() => {});
    throw error;
  }
  const stop = async (): Promise<void> => {
    const fields = { name: config.name, "data-dir": config.dataDir, ...urlFields(config) };
    const endMs = systemClock.monotonicMs() + STOP_MS;
    tasks.stop();
    log.info("closing etcd server", fields);
    // Transfer leadership while clients are still served, so that they find a new leader when they are disconnected.
    await Promise.race([member.handOver(), sleep(systemClock, HANDOVER_MS)]);
    await close(DRAIN_MS, endMs);
    log.info("closed etcd server", fields);
  };
  let stopping: Promise<void> | undefined;
  return { failure, hasAuthentication: member.facade.access.isEnabled, stop: () => stopping ??= stop() };
}

interface Running {
  readonly config: Config;
  readonly live: LiveConfig;
  readonly log: ProcessLogger;
  readonly member: Member;
  readonly front: ClientPort;
  readonly peers: PeerPort;
  readonly certificates: CertificateWatch;
  readonly events: ClusterEvents;
  readonly tracing: Tracing | undefined;
  readonly audit: AuditTrail | undefined;
  readonly backup: BackupSupervisor | undefined;
}

function urlFields(config: Config) {
  const texts = (urls: Config["listenPeerUrls"]) => urls.map((url) => url.text);
  return {
    "initial-advertise-peer-urls": texts(config.initialAdvertisePeerUrls),
    "listen-peer-urls": texts(config.listenPeerUrls),
    "advertise-client-urls": texts(config.advertiseClientUrls),
    "listen-client-urls": texts(config.listenClientUrls),
    "listen-metrics-urls": texts(config.listenMetricsUrls),
  };
}

function backUp(
  config: Config,
  settings: BackupSettings,
  member: Member,
  log: ProcessLogger,
): Promise<BackupSupervisor> {
  const walDirectory = config.isWalDirDedicated ? config.walDir : "";
  return startBackup({ settings, member, walDirectory, dataDirectory: config.dataDir, log: log.named("backup") });
}

interface MemberStart {
  readonly config: Config;
  /** The autopilot's replacement for the flags that describe a new member. Set only with `--cluster-peers`. */
  readonly piloted: Start | undefined;
  readonly live: LiveConfig;
  readonly security: Security;
  readonly log: ProcessLogger;
  readonly tasks: TaskGroup;
  readonly transport: Transport;
  readonly access: AccessOptions;
  readonly stages: Stages | undefined;
  readonly threadsSize: () => number;
  readonly statistics: () => ProcessStatistics;
  readonly clients: ClientPort["clients"];
  readonly secretUse: (ca: string) => Promise<SecretUseReport>;
  readonly conditions: () => Condition[];
  readonly onFatal: (reason: Error) => void;
  readonly onWait: (reasons: readonly Condition[]) => void;
  /** Throws if this member must not found a cluster. */
  readonly checkFounding: () => void;
}

/** Whether the member consults its backup before it founds a cluster, and has never used its data directory. */
async function mayFoundOverBackup({ config, piloted }: MemberStart): Promise<boolean> {
  if (config.backup === undefined || piloted !== undefined) return false;
  if (config.join !== undefined || config.initialClusterState !== "new") return false;
  // Opening the data directory explains a path that cannot be used.
  const isMissing = (path: string) => systemDisk.stat(path).then((stat) => stat === undefined, () => false);
  const lacksWal = !config.isWalDirDedicated || !await Wal.exists(systemDisk, config.walDir).catch(() => true);
  return lacksWal && await isMissing(`${config.dataDir}/member`);
}

async function startMember(start: MemberStart): Promise<Member> {
  const { config, live, log, transport, statistics, onFatal, piloted, access } = start;
  const valueCacheSize = chooseValueCacheSize(config, memoryLimit(), log);
  // This may wait for the backup until the process is killed. An open directory would be locked meanwhile, and a
  // restore would refuse it.
  const early = await mayFoundOverBackup(start) ? await originOf(start) : undefined;
  return await Member.start({
    disk: config.unsafeNoFsync ? withoutSync(systemDisk) : systemDisk,
    unsafeNoFsync: config.unsafeNoFsync,
    clock: systemClock,
    crypto: systemCrypto,
    ...access,
    entropy: systemEntropy,
    log,
    name: piloted?.name ?? config.name,
    dataDirectory: config.dataDir,
    walDirectory: config.isWalDirDedicated ? config.walDir : "",
    peerUrls: config.initialAdvertisePeerUrls.map((url) => url.text),
    clientUrls: config.advertiseClientUrls.map((url) => url.text),
    clients: start.clients,
    secretUse: start.secretUse,
    clusterToken: piloted?.clusterToken ?? config.initialClusterToken,
    transport,
    origin: async () => {
      const origin = early ?? await (piloted?.origin() ?? originOf(start));
      if ("initial" in origin) start.checkFounding();
      return origin;
    },
    admit: piloted?.admit,
    forcesNewCluster: config.forceNewCluster,
    preVote: config.preVote,
    advancesInitialElection: config.initialElectionTickAdvance,
    strictReconfigCheck: config.strictReconfigCheck,
    learnersMax: config.maxLearners,
    tickMs: config.heartbeatIntervalMs,
    electionTicks: Math.floor(config.electionTimeoutMs / config.heartbeatIntervalMs),
    snapshotCatchUpEntries: config.snapshotCatchupEntries,
    snapshotCount: config.snapshotCount,
    walsMax: config.maxWals,
    snapshotsMax: config.maxSnapshots,
    requestSizeMax: config.maxRequestBytes,
    warningApplyMs: () => live.warningApplyMs,
    compactionBatchLimit: config.compactionBatchLimit,
    compactionSleepMs: config.compactionSleepIntervalMs,
    compactionRetention: config.autoCompactionRetention,
    corruptionChecks: {
      checksAtStart: config.hasInitialCorruptCheck,
      intervalMs: config.corruptCheckTimeMs,
      // Hashes are compared for self-repair even without etcd's CompactHashCheck. A mismatch raises the CORRUPT alarm,
      // which stops the cluster, only if the operator has enabled that check.
      compactionIntervalMs: config.compactHashCheckTimeMs,
      alarmsAtCompactions: config.hasCompactHashCheck,
      repairsItself: config.selfRepair,
    },
    scrub: { intervalMs: config.scrubIntervalMs, bytesPerSecond: config.scrubBytesPerSecond },
    leaseCheckpointIntervalMs: config.hasLeaseCheckpoint ? LEASE_CHECKPOINT_INTERVAL_MS : Infinity,
    quotaBackendBytes: config.quotaBackendBytes,
    quotaAutoCompaction: config.quotaAutoCompaction,
    quotaAlarmAutoDisarm: config.quotaAlarmAutoDisarm,
    bootstrapDefragThresholdSize: config.bootstrapDefragThresholdMegabytes * 1024 * 1024,
    downgradeCheckMs: config.downgradeCheckTimeMs,
    keepsOldValues: valueCacheSize === Infinity,
    valueCacheSize,
    memoryLimit,
    logStage: start.stages?.log,
    prefault: start.stages && prefault,
    databaseStage: start.stages?.database,
    threadsSize: start.threadsSize,
    processStatistics: statistics,
    processConditions: start.conditions,
    recoverCommand: recoverCommand(config),
    onFatal,
  });
}

function originOf({ config, security, log, tasks, onWait }: MemberStart): Promise<ClusterOrigin> {
  const { discovery, peerSecurity } = config;
  const backup = config.backup && new BackupLookout(config.backup.address, config.backup.keyFile);
  // SRV records could name any host, so certificates must name the domain, unless the operator has set a peer CA.
  if (discovery?.kind === "records" && peerSecurity.caFile === "") security.expectServerName(discovery.domain);
  return clusterOrigin(config, {
    clock: systemClock,
    crypto: systemCrypto,
    log,
    network: systemNetwork,
    ask: urlAsker({ network: systemNetwork, clock: systemClock, tls: security.client() }),
    requestTimeoutMs: 5000 + 2 * config.electionTimeoutMs,
    founding: backup && { config, backup, tasks, log, onWait },
  });
}

/** The RPC methods and the operators' endpoints that the client port serves. */
interface Handlers {
  readonly methods: readonly Method[];
  readonly operations: OperationsOptions;
  readonly debug: DebugOptions;
}

function makeHandlers(parts: Running & Pick<OperationsParts, "pilot" | "authentication" | "stages">): Handlers {
  const { config, live, log, member, front, peers, tracing, audit } = parts;
  const api = new ApiMetrics();
  const methods = services(member, {
    txnOperationsMax: config.maxTxnOps,
    requestSizeMax: config.maxRequestBytes,
    watchProgressIntervalMs: config.watchProgressNotifyIntervalMs,
    clock: systemClock,
    crypto: systemCrypto,
    log,
    warningUnaryMs: () => live.warningUnaryMs,
    tracer: tracing?.tracer,
    audit,
    auditedReads: config.audit?.reads,
    console: () => consoleSetting(config, member),
    hasHttpKeys: config.httpKeys,
    grpcUrl: config.listenClientHttpUrls.length > 0 ? config.advertiseClientUrls[0].text : undefined,
    events: parts.events,
    metrics: api,
    measuresCalls: config.metrics === "extensive",
  });
  const { budget, fronts } = front;
  const shown = { ...parts, peers: peers.transport.statistics, budget, fronts, methods, api };
  return { methods, operations: operationsOptions(shown), debug: debugOptions(shown) };
}

/** Starts to serve clients. */
function serve({ config, log, member, front }: Running, { methods, operations, debug }: Handlers): void {
  log.info("ready to serve client requests", undefined, "notable");
  const { impairments, leadership } = member;
  const tellOutage = (): void => {
    const { outage, turnsAway } = impairments;
    const { message = "", details } = outage ? ApiError[outage.error] : {};
    const admitsCommands = outage?.admitsCommands;
    const unableMs = leadership.leaderlessTicks * config.heartbeatIntervalMs;
    front.setOutage(outage && { message, details, unableMs, turnsAway, admitsCommands });
  };
  impairments.onOutage(tellOutage);
  tellOutage();
  const claimingMember = {
    id: member.id,
    process: systemEntropy.fill(new Uint8Array(8)).toHex(),
    relay: member.claimRelay,
  };
  front.start({
    central: new OwnCentral({ ...operations, debug, methods, clock: systemClock, claimingMember }),
    log,
    methods,
    descriptors: serviceDescriptors,
    clock: systemClock,
    settings: clientSettings(config, member),
    console: {
      isOn: () => consoleSetting(config, member) !== "off",
      methods: withoutChanges(methods, () => consoleSetting(config, member) === "read-only"),
      files: consoleFiles,
      cookie: `keelson-${idText(member.clusterId)}`,
    },
  });
  for (const { address, traffic, isSecure, allowsCleartext } of front.addresses) {
    const fields = { traffic, address };
    // The second test matches a Unix socket.
    const isLocal = isLoopbackEndpoint(address) || !/^(?:[\d.]+|\[.*\]):\d+$/.test(address);
    const relevance = isLocal ? undefined : "notable";
    if (allowsCleartext) {
      log.info("serving client traffic insecurely; this is strongly discouraged!", fields, relevance);
    }
    if (isSecure) log.info("serving client traffic securely", fields);
  }
}

function clientSettings(config: Config, member: Member): ClientSettings {
  return {
    maxRequestSize: config.maxRequestBytes + WATCH_FRAGMENT_OVERHEAD,
    txnOperationsMax: config.maxTxnOps,
    hasGateway: config.enableGrpcGateway,
    keys: config.httpKeys ? { clusterId: idText(member.clusterId), valueSizeMax: config.maxRequestBytes } : undefined,
    cors: config.cors,
    hostWhitelist: config.hostWhitelist,
    ownHosts: [hostname(), ...[...config.advertiseClientUrls, ...config.listenClientUrls].map(({ host }) => host)],
    http2: {
      concurrentStreamsMax: config.maxConcurrentStreams,
      keepaliveIntervalMs: config.grpcKeepaliveIntervalMs,
      keepaliveTimeoutMs: config.grpcKeepaliveTimeoutMs,
      pingIntervalMinMs: config.grpcKeepaliveMinTimeMs,
    },
  };
}
