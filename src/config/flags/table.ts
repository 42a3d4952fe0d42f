/**
 * Every flag of etcd 3.7.1, and our own: its kind, default, help text and validation. Names and defaults are frozen:
 * operators' scripts hold them. Each row is also a field of `Config` (flag_config.ts).
 *
 * The file is long because it is one table, in the order of `--help`.
 */

import * as v from "valibot";
import { formatDuration } from "../../base/text/duration.ts";
import type { LogLevel } from "../../io/log.ts";
import { etcd, type Flag, group, own } from "./flag.ts";

/** etcd's minimum for the timeouts of peer connections. */
export const RAFT_TIMEOUT_MS_MIN = 5000;

/**
 * The default pause between compaction steps. A step takes about 1 ms, so requests keep two thirds of the CPU, and a
 * gigabyte is gone in about 5 s.
 */
export const COMPACTION_PAUSE_MS = 2;

/** etcd's logger has two more levels, "dpanic" and "panic". Here they are the same as "fatal". */
const LOG_LEVELS: ReadonlyMap<string, LogLevel> = new Map(Object.entries(
  {
    "": "info",
    debug: "debug",
    info: "info",
    warn: "warn",
    error: "error",
    dpanic: "fatal",
    panic: "fatal",
    fatal: "fatal",
  } as const,
));

export const NOT_NEGATIVE: v.GenericSchema<number> = v.pipe(v.number(), v.minValue(0, "must not be negative"));
const POSITIVE = v.pipe(v.number(), v.gtValue(0, "must be more than 0"));
const RAFT_TIMEOUT = v.pipe(v.number(), v.toMinValue(RAFT_TIMEOUT_MS_MIN as number));
const TLS_VERSION = v.picklist(
  ["", "TLS1.2", "TLS1.3"],
  ({ received }) => `unexpected TLS version ${received} (must be one of: TLS1.2, TLS1.3)`,
);
const zeroAs = (value: number): v.GenericSchema<number> => v.pipe(NOT_NEGATIVE, v.transform((set) => set || value));

const SENSITIVE = { isSensitive: true } as const;
const CREDENTIAL = { isSensitive: true, isSecret: true } as const;

const CHECKPOINTS = "No effect: background checkpoints write the database.";

const MEMBER = group("Member", [
  etcd("name", "string", "default", "Name of this member, unique in its cluster."),
  etcd("data-dir", "string", "", "Data directory (default: ${name}.etcd)."),
  etcd("wal-dir", "string", "", "Dedicated directory for the WAL."),
  etcd(
    "snapshot-count",
    "uint",
    "10000",
    "Entries between checkpoints; one also needs 16 MiB of WAL or 30 s since the last.",
  ),
  etcd(
    "snapshot-catchup-entries",
    "uint",
    "5000",
    "Applied entries kept in memory so that slow followers can catch up.",
  ),
  etcd("heartbeat-interval", "uint", "100", "Heartbeat interval in milliseconds.", {
    unit: "ms",
    schema: v.pipe(v.number(), v.gtValue(0, "must be >0 (set to 0ms)")),
  }),
  etcd("election-timeout", "uint", "1000", "Election timeout in milliseconds.", {
    unit: "ms",
    schema: v.pipe(
      v.number(),
      v.gtValue(0, "must be >0 (set to 0ms)"),
      v.maxValue(
        50_000,
        ({ input }) => `--election-timeout[${input}ms] is too long, and should be set less than 50000ms`,
      ),
    ),
  }),
  etcd("initial-election-tick-advance", "bool", "true", "Shorten the first election timeout after a start."),
  etcd("listen-peer-urls", "urls", "http://localhost:2380", "URLs to listen on for peer traffic."),
  etcd(
    "listen-client-urls",
    "urls",
    "http://localhost:2379",
    "URLs to listen on for clients: gRPC, and HTTP unless --listen-client-http-urls is set.",
  ),
  etcd("listen-client-http-urls", "urls", "", "URLs to listen on for client HTTP traffic, separately from gRPC."),
  etcd("max-snapshots", "uint", "5", "Snapshot files to keep (0: all). Deprecated by etcd."),
  etcd("max-wals", "uint", "5", "Released WAL files to keep (0: all)."),
  etcd("memory-mlock", "bool", "false", "Lock the process's memory so that it is never swapped out."),
  own(
    "value-cache-bytes",
    "size",
    "0",
    "Memory for cached values, such as 512MiB (0: a quarter of the memory limit; unlimited with --memory-mlock).",
  ),
  etcd("quota-backend-bytes", "int", "0", "Space quota for keys, history and leases (0: 2 GiB; negative: unlimited).", {
    unit: "bytes",
    schema: v.number(),
  }),
  own(
    "quota-auto-compaction",
    "bool",
    "false",
    "Compact the oldest history before it fills the quota, the disk or the memory.",
  ),
  own("quota-alarm-auto-disarm", "bool", "false", "Clear this member's NOSPACE alarm once space is free again."),
  etcd("backend-bbolt-freelist-type", "string", "map", CHECKPOINTS),
  etcd("backend-batch-interval", "duration", "0s", CHECKPOINTS, { schema: v.number() }),
  etcd("backend-batch-limit", "int", "0", CHECKPOINTS, { schema: v.number() }),
  etcd("max-txn-ops", "uint", "128", "Maximum operations per transaction."),
  etcd("max-request-bytes", "uint", "1572864", "Maximum size of a client request in bytes.", {
    unit: "bytes",
    schema: v.pipe(v.number(), v.minValue(32, "must be at least 32: the member could not even publish its name")),
  }),
  etcd("max-concurrent-streams", "uint32", "4294967295", "Maximum concurrent streams per client connection."),
  etcd("grpc-keepalive-min-time", "duration", "5s", "Minimum interval of a client's pings, only if set (0: 5m).", {
    schema: zeroAs(300_000),
  }),
  etcd("grpc-keepalive-interval", "duration", "2h0m0s", "Idle time after which the server pings a client (0: 2h)."),
  etcd(
    "grpc-keepalive-timeout",
    "duration",
    "20s",
    "Time to wait for the response to that ping before closing (0: 20s).",
  ),
  etcd(
    "socket-reuse-port",
    "bool",
    "false",
    "Set SO_REUSEPORT on listeners, so that other processes can share the ports.",
  ),
  etcd("socket-reuse-address", "bool", "false", "No effect: SO_REUSEADDR is always set."),
  own("front-threads", "uint", "auto", "Threads for client sockets, TLS and HTTP (auto: by load, CPU and memory).", {
    choices: ["auto"],
    schema: v.pipe(
      v.union([v.literal("auto"), v.number()]),
      v.check((count) => count === "auto" || count <= 64, "must be at most 64"),
    ),
  }),
  own(
    "front-threads-auto-bytes",
    "size",
    "0",
    "Memory of the member that --front-threads=auto assumes at most, such as a pod's request (0: the memory limit).",
  ),
  etcd("enable-grpc-gateway", "bool", "true", "Serve the JSON gateway under /v3/.", SENSITIVE),
  own(
    "http-keys",
    "bool",
    "false",
    "Serve keys over plain HTTP under /kv, for curl, fetch and EventSource.",
    SENSITIVE,
  ),
  etcd("raft-read-timeout", "duration", "5s", "Read timeout of peer connections, at least 5s.", {
    schema: RAFT_TIMEOUT,
  }),
  etcd("raft-write-timeout", "duration", "5s", "Write timeout of peer connections, at least 5s.", {
    schema: RAFT_TIMEOUT,
  }),
  etcd("feature-gates", "gates", "", "Feature gates to set, as Name=true,Other=false."),
]);

const LIMITS = group("Limits", [
  own("max-connections", "uint", "0", "Maximum client connections (0: as many as file descriptors allow)."),
  own("max-calls", "uint", "0", "Maximum concurrent RPCs (0: as many as memory allows)."),
  own(
    "max-requests-per-second",
    "uint",
    "0",
    "Rate limit for all clients; a large request counts as several (0: unlimited).",
  ),
  own("max-buffered-bytes", "uint", "0", "Maximum memory for requests, responses and open RPCs (0: 256 MiB).", {
    unit: "bytes",
  }),
  own("max-client-connections", "uint", "0", "Maximum connections per user, or per IP address if unauthenticated."),
  own("max-client-calls", "uint", "0", "Maximum concurrent RPCs per client."),
  own("max-client-requests-per-second", "uint", "0", "Rate limit per client."),
  own("max-client-buffered-bytes", "uint", "0", "Maximum memory per client, in addition to 16 KiB per connection.", {
    unit: "bytes",
  }),
]);

const CLUSTERING = group("Clustering", [
  own("cluster-peers", "list", "", "Members that manage their cluster themselves: host[:port],... or one DNS name."),
  own("cluster-size", "uint", "0", "Number of voters to maintain (default: the number of --cluster-peers)."),
  own("cluster-size-file", "string", "", "File that holds the cluster size; a change needs no restart."),
  own("cluster-address", "string", "", "This member's host[:port], where it cannot be detected."),
  own("leader-priority", "uint", "1", "Leadership moves to the highest priority (0: lead only if no other can)."),
  own("restore-if-empty", "bool", "false", "Restore the cluster from --backup-to if all members are empty.", SENSITIVE),
  own(
    "restore-from",
    "string",
    "",
    "If all members are empty, start as a copy of the backup at this URL, which is only read.",
    SENSITIVE,
  ),
  own(
    "restore-to-last-readable",
    "bool",
    "false",
    "Let --restore-if-empty and --restore-from use a backup whose later changes are missing or damaged.",
    SENSITIVE,
  ),
  etcd(
    "initial-advertise-peer-urls",
    "urls",
    "http://localhost:2380",
    "Peer URLs to advertise to the cluster; the member ID is derived from them.",
  ),
  etcd("initial-cluster", "string", "default=http://localhost:2380", "Members of a new cluster: name=peerURL,..."),
  etcd(
    "initial-cluster-state",
    "choice",
    "new",
    "Whether this member bootstraps a new cluster or joins an existing one.",
    { choices: ["new", "existing"] },
  ),
  etcd("initial-cluster-token", "string", "etcd-cluster", "Token that makes the IDs of a new cluster unique."),
  etcd(
    "advertise-client-urls",
    "urls",
    "http://localhost:2379",
    "Client URLs to advertise to the cluster and its clients.",
  ),
  own("join", "set", "", "Client URLs of a running cluster that this new member adds itself to."),
  own("join-as", "choice", "voter", "Whether to join as a voter or stay a learner.", { choices: ["voter", "learner"] }),
  own("join-cacert", "string", "", "CA bundle that verifies that cluster (default: --trusted-ca-file).", SENSITIVE),
  own("join-cert", "string", "", "Client certificate for joining (default: this member's).", SENSITIVE),
  own("join-key", "string", "", "Private key for --join-cert.", SENSITIVE),
  own("join-user", "string", "", "User with permission to add members, as name:password.", CREDENTIAL),
  own("join-password", "string", "", "Password for --join-user.", CREDENTIAL),
  own("join-token", "string", "", "Auth token to use instead of --join-user.", CREDENTIAL),
  etcd("strict-reconfig-check", "bool", "true", "Reject membership changes that would lose the quorum."),
  etcd(
    "pre-vote",
    "bool",
    "true",
    "Use Raft's pre-vote phase, so that a rejoining member does not disrupt the leader.",
  ),
  etcd("max-learners", "int", "1", "Maximum learners in the cluster; set it equally on all members."),
  etcd(
    "auto-compaction-retention",
    "string",
    "0",
    "History that auto-compaction keeps: a duration, hours or revisions (0: off).",
  ),
  etcd(
    "auto-compaction-mode",
    "string",
    "periodic",
    "Whether the retention is a time (periodic) or a count (revision).",
    {
      schema: v.picklist(
        ["periodic", "revision"],
        ({ input, received }) =>
          input === "" ? "undefined auto-compaction-mode" : `unknown auto-compaction-mode ${received}`,
      ),
    },
  ),
  etcd("v2-deprecation", "choices", "write-only", "No effect. Deprecated by etcd.", {
    choices: ["write-only", "write-only-skip-check", "write-only-drop-data", "gone", "not-yet"],
  }),
]);

const DISCOVERY = group("Discovery", [
  etcd("discovery-srv", "string", "", "DNS domain whose SRV records list the members."),
  etcd("discovery-srv-name", "string", "", "Suffix of the SRV service names."),
  etcd("discovery-token", "string", "", "Cluster token at the discovery service."),
  etcd("discovery-endpoints", "set", "", "gRPC endpoints of the discovery service."),
  etcd("discovery-dial-timeout", "duration", "2s", "Dial timeout for the discovery service.", { schema: v.number() }),
  etcd("discovery-request-timeout", "duration", "5s", "Request timeout for the discovery service.", {
    schema: v.number(),
  }),
  etcd("discovery-keepalive-time", "duration", "2s", "Idle time after which the discovery service is pinged.", {
    schema: v.number(),
  }),
  etcd("discovery-keepalive-timeout", "duration", "6s", "Time to wait for the response to that ping.", {
    schema: v.number(),
  }),
  etcd("discovery-insecure-transport", "bool", "true", "Connect to the discovery service without TLS.", SENSITIVE),
  etcd(
    "discovery-insecure-skip-tls-verify",
    "bool",
    "false",
    "Do not verify the discovery service's certificate.",
    SENSITIVE,
  ),
  etcd("discovery-cert", "string", "", "Client certificate for the discovery service.", SENSITIVE),
  etcd("discovery-key", "string", "", "Private key for --discovery-cert.", SENSITIVE),
  etcd("discovery-cacert", "string", "", "CA bundle that verifies the discovery service.", SENSITIVE),
  etcd("discovery-user", "string", "", "User at the discovery service: name or name:password.", CREDENTIAL),
  etcd("discovery-password", "string", "", "Password for --discovery-user.", CREDENTIAL),
  etcd("discovery-fallback", "choice", "exit", "Action when discovery fails; only exit is supported.", {
    choices: ["exit", "proxy"],
    schema: v.literal("exit", 'v2 proxy is deprecated, and --discovery-fallback can\'t be configured as "proxy"'),
  }),
]);

const SECURITY = group("Security", [
  own("secret-file", "string", "", "File from `keelson secret new`; all certificates and CAs are derived from it."),
  own("tls-san", "list", "", "Further names and addresses for the certificates made from --secret-file."),
  etcd(
    "cert-file",
    "string",
    "",
    "Server certificate for client connections; beside --secret-file, only for its DNS names.",
  ),
  etcd("key-file", "string", "", "Private key for --cert-file."),
  own(
    "public-cert-names",
    "list",
    "",
    "DNS names that get --cert-file beside --secret-file (default: all that it covers).",
  ),
  etcd("client-cert-auth", "bool", "false", "Require client certificates (mTLS)."),
  etcd("client-cert-file", "string", "", "Certificate that this member presents as a client (default: --cert-file)."),
  etcd("client-key-file", "string", "", "Private key for --client-cert-file."),
  etcd("client-crl-file", "string", "", "CRL for client certificates."),
  etcd("client-cert-allowed-hostname", "list", "", "Accept only client certificates with one of these SANs."),
  own("client-cert-allowed-cn", "list", "", "Accept only client certificates with one of these common names.", {
    allowsAllIfEmpty: true,
  }),
  etcd("trusted-ca-file", "string", "", "CA bundle that verifies client certificates; implies --client-cert-auth."),
  etcd("auto-tls", "bool", "false", "Generate a self-signed certificate for client connections."),
  etcd("peer-cert-file", "string", "", "Certificate for peer connections."),
  etcd("peer-key-file", "string", "", "Private key for --peer-cert-file."),
  etcd("peer-client-cert-auth", "bool", "false", "Require certificates from peers (mTLS)."),
  etcd("peer-client-cert-file", "string", "", "Certificate for outgoing peer connections (default: --peer-cert-file)."),
  etcd("peer-client-key-file", "string", "", "Private key for --peer-client-cert-file."),
  etcd(
    "peer-trusted-ca-file",
    "string",
    "",
    "CA bundle that verifies peer certificates; implies --peer-client-cert-auth.",
  ),
  etcd("peer-cert-allowed-cn", "list", "", "Accept only peer certificates with one of these common names."),
  etcd("peer-cert-allowed-hostname", "list", "", "Accept only peer certificates with one of these SANs."),
  etcd("peer-auto-tls", "bool", "false", "Generate a self-signed certificate for peer connections."),
  etcd("peer-crl-file", "string", "", "CRL for peer certificates."),
  etcd(
    "peer-skip-client-san-verification",
    "bool",
    "false",
    "Do not check a peer's source address against the SANs of its certificate.",
  ),
  etcd("self-signed-cert-validity", "uint", "1", "Validity of generated certificates in years."),
  etcd("cipher-suites", "list", "", "Cipher suites for TLS 1.2, by Go's names."),
  etcd("tls-min-version", "string", "TLS1.2", "Minimum TLS version: TLS1.2 or TLS1.3.", { schema: TLS_VERSION }),
  etcd("tls-max-version", "string", "", "Maximum TLS version: TLS1.2 or TLS1.3.", { schema: TLS_VERSION }),
  etcd(
    "cors",
    "origins",
    "own",
    "Origins allowed by CORS besides the server's own (https://*.DOMAIN: subdomains; localhost: any local port; *: all).",
    { etcdDefault: "*" },
  ),
  etcd(
    "host-whitelist",
    "set",
    "own",
    "Host names that browsers may call (own: IP addresses and the member's names; *: all, but not for /console and /kv).",
    { etcdDefault: "*" },
  ),

  own("console", "choice", "auto", "Web console at /console/ (auto: read-only if exposed without authentication).", {
    choices: ["auto", "on", "read-only", "off"],
  }),
]);

const AUTHENTICATION = group("Authentication", [
  etcd("auth-token", "string", "simple", "Token type: simple, or jwt with its options."),
  etcd("auth-token-ttl", "uint", "300", "Seconds without use after which a simple token expires.", { unit: "s" }),
  etcd("bcrypt-cost", "uint", "10", "bcrypt cost of password hashes."),
  own("auth-cert-username", "choice", "cn", "Field of a client certificate that holds the user name: cn, uri or dns.", {
    choices: ["cn", "uri", "dns"],
  }),
  own("auth-oidc-issuer", "string", "", "Issuer URL of the OIDC provider whose tokens are accepted."),
  own("auth-oidc-audience", "list", "", "Accepted audiences; a token must name one of them."),
  own("auth-oidc-jwks", "string", "", "File or URL of the signing keys (default: OIDC discovery)."),
  own("auth-oidc-ca-file", "string", "", "CA bundle that verifies the OIDC provider."),
  own("auth-oidc-username-claim", "string", "sub", "Claim with the user name; a.b is a nested claim."),
  own("auth-oidc-username-prefix", "string", "oidc:", "Prefix added to the user name (- for none)."),
  own("auth-oidc-groups-claim", "string", "", "Claim with groups, used if the token's own user does not exist."),
  own("auth-oidc-groups-prefix", "string", "oidc-group:", "Prefix that turns a group into a user name."),
  own(
    "auth-users-file",
    "string",
    "",
    "YAML file of users and roles; read again when it changes. What leaves it is revoked.",
  ),
  own(
    "auth-guest-role",
    "string",
    "",
    "Role whose readable keys are public: requests without a credential may read and watch them.",
    {
      schema: v.pipe(v.string(), v.notValue("root", "must not be root, which would make every key public")),
    },
  ),
  own("auth-keep-watches", "bool", "false", "Keep watches open after their permission is revoked, as etcd does."),
]);

const AUDIT = group("Audit", [
  own("audit-log", "string", "", "Audit log of changes and denied requests, as JSON lines: a file, or stdout."),
  own(
    "audit-log-rotation-config-json",
    "string",
    '{"maxsize": 100, "maxage": 0, "maxbackups": 10, "localtime": false, "compress": false}',
    "Rotation of the audit log: megabytes, days and files to keep.",
  ),
  own("audit-read-prefixes", "list", "", "Key prefixes whose reads the audit log also records, or * for all keys."),
  own(
    "audit-strict",
    "bool",
    "false",
    "Reject requests while the audit log cannot be written, instead of dropping lines.",
  ),
]);

const BACKUP = group("Backup", [
  own(
    "backup-to",
    "string",
    "",
    "URL for continuous backup: s3://bucket/folder, azblob://container/folder or file:///directory.",
  ),
  own("backup-interval", "duration", "10s", "Interval at which new entries are uploaded.", { schema: POSITIVE }),
  own("backup-base-interval", "duration", "24h", "Interval between full snapshots.", { schema: POSITIVE }),
  own("backup-retention", "duration", "168h", "How far back point-in-time restore reaches.", { schema: POSITIVE }),
  own("backup-hold-bytes", "uint", "8589934592", "Maximum WAL kept on disk while the object store is unreachable.", {
    unit: "bytes",
  }),
  own("backup-key-file", "string", "", "File with the backup's encryption keys, one per line. Append one to rotate."),
]);

const OBSERVABILITY = group("Observability", [
  etcd("logger", "string", "zap", "Log library whose format is used; only zap.", {
    schema: v.picklist(
      ["zap"],
      ({ input }) =>
        input === "capnslog"
          ? "--logger=capnslog is removed in v3.5"
          : `unknown logger option ${JSON.stringify(input)}`,
    ),
  }),
  etcd("log-level", "string", "info", "Minimum log level: debug, info, warn, error, panic or fatal.", {
    isLive: true,
    schema: v.pipe(
      v.string(),
      v.check((text) => LOG_LEVELS.has(text.toLowerCase()), ({ received }) => `unrecognized level: ${received}`),
      v.transform((text) => LOG_LEVELS.get(text.toLowerCase())!),
    ),
  }),
  etcd("log-format", "string", "json", "json or console; if not set, console on a terminal.", {
    schema: v.picklist(
      ["", "json", "console"],
      ({ input }) => `unknown log format: ${input}, supported values json, console`,
    ),
  }),
  etcd(
    "log-outputs",
    "set",
    "default",
    "Log destinations: default (stderr), stderr, stdout, systemd/journal or files.",
    {
      schema: v.pipe(
        v.array(v.string()),
        v.check(
          (outputs) => outputs.length <= 1 || !outputs.includes("default"),
          'multi logoutput for "default" is not supported yet',
        ),
      ),
    },
  ),
  etcd("enable-log-rotation", "bool", "false", "Rotate the log file."),
  etcd(
    "log-rotation-config-json",
    "string",
    '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    "Rotation of the log file: megabytes, days and files to keep (0: all).",
  ),
  etcd("warning-unary-request-duration", "duration", "300ms", "Log requests that take longer than this.", {
    isLive: true,
    schema: zeroAs(300),
  }),
  etcd("warning-apply-duration", "duration", "100ms", "Log entries that take longer than this to apply.", {
    isLive: true,
  }),
  etcd("enable-pprof", "bool", "false", "Serve profiles under /debug/pprof/ on the client port.", SENSITIVE),
  etcd("metrics", "string", "basic", "Level of detail: basic, or extensive for a latency histogram per RPC.", {
    choices: ["basic", "extensive"],
  }),
  etcd("listen-metrics-urls", "urls", "", "Additional URLs that serve only metrics and health checks."),
  etcd("enable-distributed-tracing", "bool", "false", "Send traces to an OpenTelemetry collector."),
  etcd("distributed-tracing-address", "string", "localhost:4317", "Address of the collector."),
  etcd("distributed-tracing-service-name", "string", "etcd", "Service name in the traces."),
  etcd("distributed-tracing-instance-id", "string", "", "Instance ID in the traces."),
  etcd("distributed-tracing-sampling-rate", "int", "0", "Requests sampled per million.", { schema: v.number() }),
]);

const FEATURES = group("Features", [
  etcd(
    "watch-progress-notify-interval",
    "duration",
    "0s",
    "Interval of progress notifications to idle watchers (0: 10m).",
    { schema: zeroAs(600_000) },
  ),
  etcd("compaction-batch-limit", "int", "0", "Revisions deleted per compaction batch (0: as many as fit in 1 ms)."),
  etcd("compaction-sleep-interval", "duration", "0s", "Pause between compaction batches (0: 2ms).", {
    schema: zeroAs(COMPACTION_PAUSE_MS),
  }),
  etcd("corrupt-check-time", "duration", "0s", "Interval of full hash comparisons between members (0: never)."),
  own(
    "self-repair",
    "bool",
    "true",
    "Rebuild this member's data from its peers if it diverges or is damaged. If false, it stays in quarantine (not in etcd).",
  ),
  own(
    "scrub-interval",
    "duration",
    "24h0m0s",
    "Interval at which the database file is read to find damage (0: never).",
  ),
  own("scrub-bytes-per-second", "size", "16MiB", "Maximum rate at which the scrub reads.", {
    schema: v.pipe(v.number(), v.minValue(65_536, "must be at least 65536; --scrub-interval=0 turns the scrub off")),
  }),
  etcd("compact-hash-check-time", "duration", "1m0s", "Interval of compaction hash comparisons between members.", {
    schema: v.pipe(v.number(), v.gtValue(0, ({ input }) => `must be >0 (set to ${formatDuration(input)})`)),
  }),
  etcd(
    "bootstrap-defrag-threshold-megabytes",
    "uint",
    "0",
    "Defragment at startup if that frees at least this much (0: never).",
    { unit: "MiB" },
  ),
  etcd("downgrade-check-time", "duration", "5s", "Interval of downgrade status checks (0: never)."),
]);

const UNSAFE = group("Unsafe", [
  etcd("force-new-cluster", "bool", "false", "Remove all other members and start as a cluster of one."),
  etcd("unsafe-no-fsync", "bool", "false", "Disable fsync. A machine crash then loses acknowledged writes."),
]);

const OTHER = group("Other", [
  etcd("config-file", "string", "", "YAML or JSON configuration file; other flags and variables are then ignored."),
  etcd("version", "bool", "false", "Print the version and exit."),
]);

const LEGACY = [
  "cluster-active-size",
  "cluster-remove-delay",
  "cluster-sync-interval",
  "config",
  "force",
  "max-result-buffer",
  "max-retry-attempts",
  "peer-heartbeat-interval",
  "peer-election-timeout",
  "retry-interval",
  "snapshot",
  "v",
  "vv",
  "test.coverprofile",
  "test.outputdir",
];

const ROWS = [
  ...MEMBER,
  ...LIMITS,
  ...CLUSTERING,
  ...DISCOVERY,
  ...SECURITY,
  ...AUTHENTICATION,
  ...AUDIT,
  ...BACKUP,
  ...OBSERVABILITY,
  ...FEATURES,
  ...UNSAFE,
  ...OTHER,
];

export type Row = (typeof ROWS)[number];

/** All flags, in the order of `--help`; legacy flags, which it does not show, come last with an empty group. */
export const FLAGS: readonly Flag[] = [
  ...ROWS,
  ...LEGACY.map((name) => etcd(name, "ignored", "", "Ignored, as by etcd.")),
];

const byName = new Map(FLAGS.map((flag) => [flag.name, flag]));

export function findFlag(name: string): Flag | undefined {
  return byName.get(name);
}
