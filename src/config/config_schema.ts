/** What a configuration holds. */
import process from "node:process";
import * as v from "valibot";
import type { CompactionRetention } from "../member/mod.ts";
import type { MemberUrl } from "../cluster/membership/mod.ts";
import type { AuditSettings, TracingOptions } from "../observability/mod.ts";
import type { AutopilotSettings } from "./autopilot_settings.ts";
import type { BackupSettings } from "./backup_settings.ts";
import type { BudgetSettings } from "./client_budget.ts";
import type { DiscoverySettings } from "./discovery_settings.ts";
import type { JoinSettings } from "./join_settings.ts";
import type { Rotation } from "../observability/log/mod.ts";
import type { PortSecurity } from "./port_security.ts";
import type { ProviderSettings } from "./provider.ts";

/** Most of `--front-threads`. The core thread is busy long before so many are. */
const FRONT_THREADS_MAX = 64;

/** Bytes per second. A smaller setting is probably a number of megabytes. */
const SCRUB_RATE_MIN = 65_536;

/** A number of milliseconds or of things, set by the flag of this name. */
function amount(flagName: string) {
  return v.pipe(v.number(), v.finite(), v.minValue(0, `--${flagName} must not be negative`));
}

const Url = v.custom<MemberUrl>((input) => typeof input === "object" && input !== null);
const Urls = v.pipe(v.array(Url), v.readonly());
const Texts = v.pipe(v.array(v.string()), v.readonly());
const Security = v.custom<PortSecurity>((input) => typeof input === "object" && input !== null);
const Provider = v.custom<ProviderSettings | undefined>(() => true);
const Budget = v.custom<BudgetSettings>(() => true);
const Gates = v.custom<ReadonlyMap<string, boolean>>((input) => input instanceof Map);
const Retention = v.custom<CompactionRetention | undefined>(() => true);
const Discovery = v.custom<DiscoverySettings | undefined>(() => true);

export const ConfigSchema = v.strictObject({
  name: v.string(),
  /** Directory of the member's data. */
  dataDir: v.string(),
  /** `<dataDir>/member`: what etcd puts its files below. */
  memberDir: v.string(),
  /** Directory of the log's segments: `--wal-dir`, or `<memberDir>/wal`. */
  walDir: v.string(),
  /** True if `--wal-dir` was given. */
  isWalDirDedicated: v.boolean(),

  /** gRPC, and HTTP too where `listenClientHttpUrls` is empty. */
  listenClientUrls: Urls,
  /** HTTP only. */
  listenClientHttpUrls: Urls,
  advertiseClientUrls: Urls,
  listenPeerUrls: Urls,
  initialAdvertisePeerUrls: Urls,
  /** Whether the operator has set them; otherwise they are defaults. */
  advertisesPeerUrls: v.boolean(),
  /** `--initial-cluster` as written. */
  initialCluster: v.string(),
  /** Where the members of a new cluster are found instead; undefined: nowhere. */
  discovery: Discovery,
  /** `--cluster-peers`; undefined: the operator manages the membership. */
  autopilot: v.custom<AutopilotSettings | undefined>(() => true),
  /** The running cluster that this member joins by itself; undefined: none. */
  join: v.custom<JoinSettings | undefined>(() => true),
  initialClusterState: v.picklist(["new", "existing"]),
  initialClusterToken: v.string(),
  isReconfigCheckStrict: v.boolean(),
  hasPreVote: v.boolean(),
  /** Most learners in the cluster. */
  maxLearners: amount("max-learners"),
  /** Give up the other members, and what is not committed, and go on alone. */
  forcesNewCluster: v.boolean(),

  heartbeatIntervalMs: amount("heartbeat-interval"),
  electionTimeoutMs: amount("election-timeout"),
  /** The first election timeout after a start is shortened where others can be reached. */
  advancesInitialElection: v.boolean(),
  raftReadTimeoutMs: amount("raft-read-timeout"),
  raftWriteTimeoutMs: amount("raft-write-timeout"),
  snapshotCatchupEntries: amount("snapshot-catchup-entries"),
  snapshotCount: amount("snapshot-count"),
  maxWals: amount("max-wals"),
  maxSnapshots: amount("max-snapshots"),
  /** Pause between watch progress notifications. */
  watchProgressNotifyIntervalMs: amount("watch-progress-notify-interval"),
  /** Revisions dropped in one step of a compaction, and the pause between steps. */
  compactionBatchLimit: amount("compaction-batch-limit"),
  compactionSleepIntervalMs: amount("compaction-sleep-interval"),
  /** The history that automatic compaction keeps; undefined if it is off. */
  autoCompactionRetention: Retention,

  /** Time between comparisons of all members, 0: never; and of their hashes at compactions, where that is on. */
  corruptCheckTimeMs: amount("corrupt-check-time"),
  compactHashCheckTimeMs: v.number(),
  hasCompactHashCheck: v.boolean(),
  hasSelfRepair: v.boolean(),
  /** 0: never. */
  scrubIntervalMs: amount("scrub-interval"),
  scrubBytesPerSecond: v.pipe(
    v.number(),
    v.minValue(
      SCRUB_RATE_MIN,
      `--scrub-bytes-per-second must be at least ${SCRUB_RATE_MIN}; --scrub-interval=0 turns the scrub off`,
    ),
  ),
  /** Where connections to other members come from. Undefined, and empty where no address fits: the system chooses. */
  peerLocalAddress: v.optional(v.string()),
  /** A member that differs from the others does not start. */
  hasInitialCorruptCheck: v.boolean(),
  /** Whether the remaining time of long leases is written to the log. */
  hasLeaseCheckpoint: v.boolean(),

  /** Bytes that may be stored: 0 for 2 GiB, negative for no bound. */
  quotaBackendBytes: v.number(),
  isQuotaAlarmAutoDisarmed: v.boolean(),
  /** MiB that a start must be able to free in the database file to write it anew; 0: never. */
  bootstrapDefragThresholdMegabytes: amount("bootstrap-defrag-threshold-megabytes"),
  /** Time between looks at a running downgrade; 0: never. */
  downgradeCheckTimeMs: amount("downgrade-check-time"),

  maxTxnOps: amount("max-txn-ops"),
  /** "simple", or "jwt" with its options. */
  authToken: v.string(),
  authTokenTtlMs: amount("auth-token-ttl"),
  bcryptCost: amount("bcrypt-cost"),
  keepsWatches: v.boolean(),
  /** Declared users and roles; empty: none. */
  usersFile: v.string(),
  /** What of a client's certificate names its user. */
  certificateUsername: v.picklist(["cn", "uri", "dns"]),
  /** The identity provider whose tokens count; undefined: none. */
  provider: Provider,
  maxRequestBytes: amount("max-request-bytes"),
  maxConcurrentStreams: amount("max-concurrent-streams"),
  /** What clients may take, all of them and each. */
  budget: Budget,
  /** Undefined: there is no audit log. */
  audit: v.custom<AuditSettings | undefined>(() => true),
  /** Undefined: this member does not back itself up. */
  backup: v.custom<BackupSettings | undefined>(() => true),
  grpcKeepaliveMinTimeMs: amount("grpc-keepalive-min-time"),
  grpcKeepaliveIntervalMs: amount("grpc-keepalive-interval"),
  grpcKeepaliveTimeoutMs: amount("grpc-keepalive-timeout"),

  /** The file that certificates are derived from; empty: none. */
  secretFile: v.string(),
  /** Beside the secret, the member still serves its earlier clients: in cleartext, or by `--trusted-ca-file`. */
  isAdoptingSecret: v.boolean(),
  /** TLS on the client port and on the peer port. */
  clientSecurity: Security,
  peerSecurity: Security,
  /** Years for which certificates are valid that a member makes for itself. */
  selfSignedCertValidity: amount("self-signed-cert-validity"),

  isGatewayEnabled: v.boolean(),
  /** Origins whose pages may call; ["own"] for no others than the server's own, ["*"] for all. */
  cors: Texts,
  /** Host names of HTTP requests without TLS; ["own"] for what is safe without a list, ["*"] for all. */
  hostWhitelist: Texts,
  /** The page at /console/. */
  console: v.picklist(["auto", "on", "read-only", "off"]),

  logger: v.string(),
  logLevel: v.picklist(["debug", "info", "warn", "error", "fatal"]),
  /** "auto": console on a terminal, JSON elsewhere. */
  logFormat: v.picklist(["auto", "json", "console"]),
  logOutputs: Texts,
  logRotation: v.custom<Rotation | undefined>(() => true),
  /** How long calls take is part of the metrics. */
  hasExtensiveMetrics: v.boolean(),
  /** Further addresses for metrics and health. */
  listenMetricsUrls: Urls,
  featureGates: Gates,
  /** Profiles are served to clients. */
  hasProfiles: v.boolean(),
  warningUnaryRequestDurationMs: amount("warning-unary-request-duration"),
  warningApplyDurationMs: amount("warning-apply-duration"),

  tracing: v.custom<TracingOptions>((input) => typeof input === "object"),

  /** The process is not swapped out. */
  isMemoryLocked: v.boolean(),
  /** 0: not set. */
  valueCacheBytes: amount("value-cache-bytes"),
  /** Other processes may listen on the same ports. */
  frontThreads: v.pipe(
    amount("front-threads"),
    v.maxValue(FRONT_THREADS_MAX, `--front-threads must be at most ${FRONT_THREADS_MAX}`),
    v.check(
      (count) => count <= 1 || process.platform === "linux",
      "--front-threads must be 0 or 1 here: only Linux balances the connections of one port across threads",
    ),
  ),
  sharesPorts: v.boolean(),
  /** Never wait for the disk: a crash of the machine then loses acknowledged data. */
  unsafeNoFsync: v.boolean(),
});

export type Config = Readonly<v.InferOutput<typeof ConfigSchema>>;
