/**
 * The configuration of a member: what the settings mean together, checked in etcd's order and refused in its words.
 *
 * A `Config` is complete, valid and frozen; nothing behind it looks at flags or variables again.
 */

import { isIP } from "node:net";
import * as v from "valibot";
import { formatDuration } from "../base/duration.ts";
import { isLoopbackHost, isWildcardHost } from "../base/addresses.ts";
import type { LogLevel } from "../io/log.ts";
import type { CompactionRetention } from "../member/mod.ts";
import { readAudit } from "./audit_settings.ts";
import { readAutopilot } from "./autopilot_settings.ts";
import { readBackup } from "./backup_settings.ts";
import { readBudget } from "./client_budget.ts";
import { configProblem } from "./config_checks.ts";
import { type Config, ConfigSchema } from "./config_schema.ts";
import type { TracingOptions } from "../observability/mod.ts";
import { readDiscovery } from "./discovery_settings.ts";
import type { Settings } from "./flags/mod.ts";
import { readJoin } from "./join_settings.ts";
import { JOURNAL, parseRotation, type Rotation } from "../observability/log/mod.ts";
import { parseRetention } from "./retention.ts";
import { type MemberUrl, parseUrls } from "../cluster/membership/mod.ts";
import { readPortSecurity } from "./port_security.ts";
import { isAdoptingSecret, secretProblem, urlsOf } from "./secret_settings.ts";
import { providerProblem, readProvider } from "./provider.ts";

/**
 * Milliseconds between two steps of a compaction, unless the operator says otherwise. A step takes about one, so requests
 * keep two thirds of the processor, and a gigabyte of history is gone after some five seconds.
 */
export const COMPACTION_PAUSE_MS = 2;

export type { Config };

const LOG_LEVELS: Readonly<Record<string, LogLevel>> = {
  "": "info",
  debug: "debug",
  info: "info",
  warn: "warn",
  error: "error",
  // Go's logger has two more levels that end the process; nothing is written at them that "fatal" would not write.
  dpanic: "fatal",
  panic: "fatal",
  fatal: "fatal",
};

const DEFAULT_PEER_URL = "http://localhost:2380";
const DEFAULT_CLIENT_URL = "http://localhost:2379";
const DEFAULT_NAME = "default";

/** Connections between members are given at least so long: it is etcd's bound. */
export const RAFT_TIMEOUT_MS_MIN = 5000;

/** The settings cannot be started with; the text says why, in etcd's words where etcd would refuse too. */
export class ConfigError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "ConfigError";
  }
}

/**
 * Makes the configuration of the settings. Throws a ConfigError.
 *
 * `defaultHost` is the address of this machine that others can reach, if it is known: it replaces "localhost" in
 * default advertised URLs of a member that listens on every address.
 */
export function makeConfig(settings: Settings, defaultHost?: string): Config {
  checkFallback(settings);
  const name = settings.string("name");
  const secretFile = settings.string("secret-file");
  const withScheme = (url: string): string => secretFile === "" ? url : url.replace("http:", "https:");
  const listenPeerUrls = listenUrls(settings, "listen-peer-urls");
  const listenClientUrls = listenUrls(settings, "listen-client-urls");
  const initialAdvertisePeerUrls = reachable(
    urlsOf(settings, "initial-advertise-peer-urls"),
    withScheme(DEFAULT_PEER_URL),
    listenPeerUrls,
    defaultHost,
  );
  const advertiseClientUrls = reachable(
    advertisedClientUrls(settings),
    withScheme(DEFAULT_CLIENT_URL),
    listenClientUrls,
    defaultHost,
  );
  const listenClientHttpUrls = listenUrls(settings, "listen-client-http-urls");
  const listenMetricsUrls = listenUrls(settings, "listen-metrics-urls");
  const autopilot = asConfigError(() => readAutopilot(settings));
  // One list for both ports: a client may know a member by the name that its peers use.
  const hosts = [
    ...initialAdvertisePeerUrls,
    ...advertiseClientUrls,
    ...listenPeerUrls,
    ...listenClientUrls,
    ...listenClientHttpUrls,
    ...listenMetricsUrls,
  ].filter(({ path }) => !path).map(({ host }) => host);
  if (autopilot?.peers.length === 1) hosts.push(autopilot.peers[0].host);
  const discovery = asConfigError(() => readDiscovery(settings));
  const initialCluster = settings.string("initial-cluster");
  const isInitialClusterDefault = initialCluster === `${DEFAULT_NAME}=${DEFAULT_PEER_URL}`;
  const dataDir = settings.string("data-dir") || `${name}.etcd`;
  const memberDir = joinPath(dataDir, "member");
  const walDir = settings.string("wal-dir");

  const gates = settings.gates();
  const result = v.safeParse(ConfigSchema, {
    name,
    dataDir,
    memberDir,
    walDir: walDir || joinPath(memberDir, "wal"),
    isWalDirDedicated: walDir !== "",

    listenClientUrls,
    listenClientHttpUrls,
    advertiseClientUrls,
    listenPeerUrls,
    initialAdvertisePeerUrls,
    advertisesPeerUrls: settings.isSet("initial-advertise-peer-urls"),
    initialCluster: (name !== DEFAULT_NAME || secretFile !== "") && isInitialClusterDefault
      ? initialAdvertisePeerUrls.map((url) => `${name}=${url.text}`).join(",")
      : initialCluster,
    discovery,
    autopilot,
    join: asConfigError(() => readJoin(settings)),
    initialClusterState: settings.string("initial-cluster-state"),
    // Members that meet under a token have it in common.
    initialClusterToken: discovery?.kind === "registry"
      ? discovery.registry.token
      : settings.string("initial-cluster-token"),
    isReconfigCheckStrict: settings.boolean("strict-reconfig-check"),
    hasPreVote: settings.boolean("pre-vote"),
    maxLearners: settings.number("max-learners"),
    forcesNewCluster: settings.boolean("force-new-cluster"),

    heartbeatIntervalMs: settings.number("heartbeat-interval"),
    electionTimeoutMs: settings.number("election-timeout"),
    advancesInitialElection: settings.boolean("initial-election-tick-advance"),
    raftReadTimeoutMs: Math.max(settings.number("raft-read-timeout"), RAFT_TIMEOUT_MS_MIN),
    raftWriteTimeoutMs: Math.max(settings.number("raft-write-timeout"), RAFT_TIMEOUT_MS_MIN),
    snapshotCatchupEntries: settings.number("snapshot-catchup-entries"),
    snapshotCount: settings.number("snapshot-count"),
    maxWals: settings.number("max-wals"),
    maxSnapshots: settings.number("max-snapshots"),
    watchProgressNotifyIntervalMs: settings.number("watch-progress-notify-interval") || 600_000,
    compactionBatchLimit: settings.number("compaction-batch-limit"),
    compactionSleepIntervalMs: settings.number("compaction-sleep-interval") || COMPACTION_PAUSE_MS,
    autoCompactionRetention: readRetention(settings),

    corruptCheckTimeMs: settings.number("corrupt-check-time"),
    compactHashCheckTimeMs: settings.number("compact-hash-check-time"),
    scrubIntervalMs: settings.number("scrub-interval"),
    scrubBytesPerSecond: settings.number("scrub-bytes-per-second"),
    hasSelfRepair: settings.boolean("self-repair"),
    hasCompactHashCheck: gates.get("CompactHashCheck")!,
    peerLocalAddress: gates.get("SetMemberLocalAddr")! ? ownAddress(initialAdvertisePeerUrls) : undefined,
    hasInitialCorruptCheck: gates.get("InitialCorruptCheck")!,
    hasLeaseCheckpoint: gates.get("LeaseCheckpoint")!,

    quotaBackendBytes: settings.number("quota-backend-bytes"),
    isQuotaAlarmAutoDisarmed: settings.boolean("quota-alarm-auto-disarm"),
    bootstrapDefragThresholdMegabytes: settings.number("bootstrap-defrag-threshold-megabytes"),
    downgradeCheckTimeMs: settings.number("downgrade-check-time"),

    maxTxnOps: settings.number("max-txn-ops"),
    authToken: settings.string("auth-token"),
    authTokenTtlMs: settings.number("auth-token-ttl") * 1000,
    bcryptCost: settings.number("bcrypt-cost"),
    usersFile: settings.string("auth-users-file"),
    keepsWatches: settings.boolean("auth-keep-watches"),
    certificateUsername: settings.string("auth-cert-username"),
    provider: readProvider(settings),
    maxRequestBytes: settings.number("max-request-bytes"),
    maxConcurrentStreams: settings.number("max-concurrent-streams"),
    budget: readBudget(settings),
    audit: readAudit(settings),
    backup: readBackup(settings),
    ...keepalive(settings),

    secretFile,
    isAdoptingSecret: isAdoptingSecret(settings),
    clientSecurity: readPortSecurity(settings, "client", hosts),
    peerSecurity: readPortSecurity(settings, "peer", hosts),
    selfSignedCertValidity: settings.number("self-signed-cert-validity"),

    isGatewayEnabled: settings.boolean("enable-grpc-gateway"),
    cors: settings.list("cors"),
    hostWhitelist: settings.list("host-whitelist"),
    console: settings.string("console"),

    logger: settings.string("logger"),
    logLevel: readLogLevel(settings.string("log-level")),
    logFormat: readLogFormat(settings),
    logOutputs: settings.list("log-outputs"),
    logRotation: readRotation(settings),
    hasExtensiveMetrics: settings.string("metrics") === "extensive",
    listenMetricsUrls,
    featureGates: gates,
    // As in etcd, whoever looks that closely at the log gets them too.
    hasProfiles: settings.boolean("enable-pprof") || settings.string("log-level") === "debug",
    warningUnaryRequestDurationMs: settings.number("warning-unary-request-duration") || 300,
    warningApplyDurationMs: settings.number("warning-apply-duration"),

    tracing: readTracing(settings),

    isMemoryLocked: settings.boolean("memory-mlock"),
    valueCacheBytes: settings.number("value-cache-bytes"),
    frontThreads: settings.number("front-threads"),
    sharesPorts: settings.boolean("socket-reuse-port"),
    unsafeNoFsync: settings.boolean("unsafe-no-fsync"),
  });
  if (!result.success) throw new ConfigError(result.issues[0].message);
  const config: Config = Object.freeze(result.output);
  const problem = configProblem(config) ?? secretProblem(settings);
  if (problem !== undefined) throw new ConfigError(problem);
  checkUnusedSettings(settings);
  return config;
}

/** Checks of etcd's on settings that are not part of the configuration, or belong together in a way it does not show. */
function checkUnusedSettings(settings: Settings): void {
  const gates = settings.gates();
  if (gates.get("LeaseCheckpointPersist") && !gates.get("LeaseCheckpoint")) {
    throw new ConfigError(
      "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
    );
  }
  const problem = providerProblem(settings);
  if (problem !== undefined) throw new ConfigError(problem);
  const checkTimeMs = settings.number("compact-hash-check-time");
  if (checkTimeMs <= 0) {
    throw new ConfigError(`--compact-hash-check-time must be >0 (set to ${formatDuration(checkTimeMs)})`);
  }
  const minimum = settings.string("tls-min-version");
  const maximum = settings.string("tls-max-version");
  for (const version of [minimum, maximum]) {
    if (!["", "TLS1.2", "TLS1.3"].includes(version)) {
      throw new ConfigError(`unexpected TLS version ${JSON.stringify(version)} (must be one of: TLS1.2, TLS1.3)`);
    }
  }
  if (maximum !== "" && minimum > maximum) {
    throw new ConfigError(`min version (${minimum}) is greater than max version (${maximum})`);
  }
  if (minimum === "TLS1.3" && settings.list("cipher-suites").length > 0) {
    throw new ConfigError("cipher suites cannot be configured when only TLS1.3 is enabled");
  }
}

/**
 * A listener on 0.0.0.0 serves IPv6 too, and a second one for an IPv6 address would find its port in use. Such a URL is
 * left out: lists that name both families were needed in earlier releases.
 */
function listenUrls(settings: Settings, name: string): MemberUrl[] {
  const urls = urlsOf(settings, name);
  const isCovered = ({ scheme, host, port }: MemberUrl): boolean =>
    isIP(host) === 6 && urls.some((url) => url.host === "0.0.0.0" && url.scheme === scheme && url.port === port);
  return urls.filter((url) => !isCovered(url));
}

/** The first address in the URLs that other machines could know; empty where there is none. */
function ownAddress(urls: readonly MemberUrl[]): string {
  return urls.find(({ host }) => isIP(host) !== 0 && !isLoopbackHost(host) && !isWildcardHost(host))?.host ?? "";
}

/** Zero stands for grpc-go's defaults; for the server's own pings, zero in either place is zero in both. */
function keepalive(settings: Settings) {
  const intervalMs = settings.number("grpc-keepalive-interval");
  const timeoutMs = settings.number("grpc-keepalive-timeout");
  const isSet = intervalMs !== 0 && timeoutMs !== 0;
  return {
    grpcKeepaliveMinTimeMs: settings.number("grpc-keepalive-min-time") || 300_000,
    grpcKeepaliveIntervalMs: isSet ? intervalMs : 7_200_000,
    grpcKeepaliveTimeoutMs: isSet ? timeoutMs : 20_000,
  };
}

function checkFallback(settings: Settings): void {
  if (settings.string("discovery-fallback") === "proxy") {
    throw new ConfigError('v2 proxy is deprecated, and --discovery-fallback can\'t be configured as "proxy"');
  }
}

/** Advertised client URLs have no default once the operator has said where to listen (in a file they keep it). */
function advertisedClientUrls(settings: Settings): MemberUrl[] {
  const isFromFile = settings.all().some((setting) => setting.source === "file");
  const isLeftOut = settings.isSet("listen-client-urls") && !settings.isSet("advertise-client-urls");
  return isLeftOut && !isFromFile ? [] : urlsOf(settings, "advertise-client-urls");
}

/** Advertised default URLs of a member that listens on every address: its own address instead of "localhost". */
function reachable(
  advertised: MemberUrl[],
  defaultUrl: string,
  listening: readonly MemberUrl[],
  defaultHost: string | undefined,
): MemberUrl[] {
  const isDefault = advertised.length === 1 && advertised[0].text === defaultUrl;
  if (defaultHost === undefined || !isDefault || listening[0]?.host !== "0.0.0.0") return advertised;
  return parseUrls([`${advertised[0].scheme}://${defaultHost}:${listening[0].port}`]);
}

function asConfigError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new ConfigError((error as Error).message);
  }
}

function readRetention(settings: Settings): CompactionRetention | undefined {
  const mode = settings.string("auto-compaction-mode");
  if (mode === "") throw new ConfigError("undefined auto-compaction-mode");
  if (mode !== "periodic" && mode !== "revision") {
    throw new ConfigError(`unknown auto-compaction-mode ${JSON.stringify(mode)}`);
  }
  try {
    return parseRetention(mode, settings.string("auto-compaction-retention"));
  } catch (error) {
    throw new ConfigError((error as Error).message);
  }
}

function readLogLevel(text: string): LogLevel {
  const level = Object.hasOwn(LOG_LEVELS, text.toLowerCase()) ? LOG_LEVELS[text.toLowerCase()] : undefined;
  if (level === undefined) throw new ConfigError(`unrecognized level: ${JSON.stringify(text)}`);
  return level;
}

function readLogFormat(settings: Settings): string {
  const format = settings.string("log-format");
  if (!settings.isSet("log-format") || format === "") return "auto";
  if (format === "json" || format === "console") return format;
  throw new ConfigError(`unknown log format: ${format}, supported values json, console`);
}

function readTracing(settings: Settings): TracingOptions {
  const samplesPerMillion = settings.number("distributed-tracing-sampling-rate");
  const isEnabled = settings.boolean("enable-distributed-tracing");
  const problem = samplesPerMillion < 0
    ? "must be positive"
    : samplesPerMillion > 1_000_000
    ? "must be less than 1000000"
    : undefined;
  if (isEnabled && problem !== undefined) {
    throw new ConfigError(`distributed tracing configurition is not valid: (tracing sampling rate ${problem})`);
  }
  return {
    isEnabled,
    samplesPerMillion,
    address: settings.string("distributed-tracing-address"),
    serviceName: settings.string("distributed-tracing-service-name"),
    instanceId: settings.string("distributed-tracing-instance-id"),
  };
}

function readRotation(settings: Settings): Rotation | undefined {
  if (!settings.boolean("enable-log-rotation")) return undefined;
  const files = settings.list("log-outputs").filter((output) => !NO_FILES.has(output));
  if (files.length !== 1) {
    throw new ConfigError("--log-outputs requires a single file path when --log-rotate-config-json is defined");
  }
  try {
    return parseRotation(settings.string("log-rotation-config-json"));
  } catch (error) {
    throw new ConfigError((error as Error).message);
  }
}

/** Names of outputs that are not paths of files. */
const NO_FILES: ReadonlySet<string> = new Set(["default", "stderr", "stdout", JOURNAL]);

function joinPath(directory: string, name: string): string {
  return directory.endsWith("/") ? directory + name : `${directory}/${name}`;
}
