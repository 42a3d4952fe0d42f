/**
 * Every flag of etcd 3.7.1, and our own: its kind, its default and its help text. Names, kinds and defaults are frozen:
 * operators' scripts hold them.
 *
 * The file is long because it is one table, in the order of `--help`.
 */

import { parseSize } from "../../base/size.ts";
import {
  readBool,
  readDuration,
  readFeatureGates,
  readSigned,
  readStringSet,
  readUnsigned,
  readUrls,
  ValueError,
} from "./values.ts";

/** How a flag's text is read; the names of the kinds are what `--help` calls the value. */
export type FlagKind =
  | "string"
  | "bool"
  | "uint"
  | "uint32"
  | "int"
  | "duration"
  /** Bytes, with or without a unit. */
  | "size"
  /** Comma-separated URLs, as a sorted set. */
  | "urls"
  /** As `urls`, or "own", or "*". */
  | "origins"
  /** Comma-separated texts, as a sorted set. */
  | "set"
  /** Comma-separated texts in the order given. */
  | "list"
  /** One of `choices`. */
  | "choice"
  /** Some of `choices`, comma-separated. */
  | "choices"
  | "gates"
  /** A flag of an older etcd that does nothing but warn. */
  | "ignored";

export type FlagValue = string | boolean | number | readonly string[] | ReadonlyMap<string, boolean>;

export interface Flag {
  readonly name: string;
  readonly kind: FlagKind;
  /** As etcd writes it. */
  readonly defaultText: string;
  /** etcd's default, where ours is another. */
  readonly etcdDefault?: string;
  readonly group: string;
  readonly help: string;
  readonly choices?: readonly string[];
  /** etcd has no such flag. */
  readonly isOwn?: boolean;
  /** Its variable begins with KEELSON_, not ETCD_: environments use names under ETCD_ for their own purposes. */
  readonly hasOwnVariable?: boolean;
  /** Its value is kept out of the log and of `keelson config`. */
  readonly isSecret?: boolean;
  /** SIGHUP changes it in a running server, to what the configuration file says now. */
  readonly isLive?: boolean;
}

const flags: Flag[] = [];
let group = "";

function add(name: string, kind: FlagKind, defaultText: string, help: string, rest?: Partial<Flag>): void {
  flags.push({ name, kind, defaultText, group, help, ...rest });
}

group = "Member";
add("name", "string", "default", "Name of this member, unique in its cluster.");
add("data-dir", "string", "", "Data directory (default: ${name}.etcd).");
add("wal-dir", "string", "", "Dedicated directory for the WAL.");
add(
  "snapshot-count",
  "uint",
  "10000",
  "Entries between checkpoints; one also needs 16 MiB of WAL or 30 s since the last.",
);
add("snapshot-catchup-entries", "uint", "5000", "Applied entries kept in memory so that slow followers can catch up.");
add("heartbeat-interval", "uint", "100", "Heartbeat interval in milliseconds.");
add("election-timeout", "uint", "1000", "Election timeout in milliseconds.");
add("initial-election-tick-advance", "bool", "true", "Shorten the first election timeout after a start.");
add("listen-peer-urls", "urls", "http://localhost:2380", "URLs to listen on for peer traffic.");
add(
  "listen-client-urls",
  "urls",
  "http://localhost:2379",
  "URLs to listen on for clients: gRPC, and HTTP unless --listen-client-http-urls is set.",
);
add("listen-client-http-urls", "urls", "", "URLs to listen on for client HTTP traffic, separately from gRPC.");
add("max-snapshots", "uint", "5", "Snapshot files to keep (0: all). Deprecated by etcd.");
add("max-wals", "uint", "5", "Released WAL files to keep (0: all).");
add("memory-mlock", "bool", "false", "Lock the process's memory so that it is never swapped out.");
add(
  "value-cache-bytes",
  "size",
  "0",
  "Memory for values of 1 KiB or more, such as 512MiB (0: a quarter of the memory limit; unlimited with --memory-mlock).",
  { isOwn: true, hasOwnVariable: true },
);
add("quota-backend-bytes", "int", "0", "Space quota for keys, history and leases (0: 2 GiB; negative: unlimited).");
add("quota-alarm-auto-disarm", "bool", "false", "Clear this member's NOSPACE alarm once space is free again.", {
  isOwn: true,
});
const CHECKPOINTS = "No effect: background checkpoints write the database.";
add("backend-bbolt-freelist-type", "string", "map", CHECKPOINTS);
add("backend-batch-interval", "duration", "0s", CHECKPOINTS);
add("backend-batch-limit", "int", "0", CHECKPOINTS);
add("max-txn-ops", "uint", "128", "Maximum operations per transaction.");
add("max-request-bytes", "uint", "1572864", "Maximum size of a client request in bytes.");
add("max-concurrent-streams", "uint32", "4294967295", "Maximum concurrent streams per client connection.");
add("grpc-keepalive-min-time", "duration", "5s", "Minimum interval between a client's keepalive pings (0: 5m).");
add("grpc-keepalive-interval", "duration", "2h0m0s", "Idle time after which the server pings a client (0: 2h).");
add("grpc-keepalive-timeout", "duration", "20s", "Time to wait for the response to that ping before closing (0: 20s).");
add(
  "socket-reuse-port",
  "bool",
  "false",
  "Set SO_REUSEPORT on listeners, so that other processes can share the ports.",
);
add("socket-reuse-address", "bool", "false", "No effect: SO_REUSEADDR is always set.");
add("front-threads", "uint", "0", "Threads for client sockets, TLS and HTTP (0: the main thread handles them).", {
  isOwn: true,
});
add("enable-grpc-gateway", "bool", "true", "Serve the JSON gateway under /v3/.");
add("raft-read-timeout", "duration", "5s", "Read timeout of peer connections, at least 5s.");
add("raft-write-timeout", "duration", "5s", "Write timeout of peer connections, at least 5s.");
add("feature-gates", "gates", "", "Feature gates to set, as Name=true,Other=false.");

group = "Limits";
add("max-connections", "uint", "0", "Maximum client connections (0: as many as file descriptors allow).", {
  isOwn: true,
});
add("max-calls", "uint", "0", "Maximum concurrent RPCs (0: as many as memory allows).", {
  isOwn: true,
});
add(
  "max-requests-per-second",
  "uint",
  "0",
  "Rate limit for all clients; a large request counts as several (0: unlimited).",
  {
    isOwn: true,
  },
);
add("max-buffered-bytes", "uint", "0", "Maximum memory for requests, responses and open RPCs (0: 256 MiB).", {
  isOwn: true,
});
add("max-client-connections", "uint", "0", "Maximum connections per user, or per IP address if unauthenticated.", {
  isOwn: true,
});
add("max-client-calls", "uint", "0", "Maximum concurrent RPCs per client.", { isOwn: true });
add("max-client-requests-per-second", "uint", "0", "Rate limit per client.", { isOwn: true });
add("max-client-buffered-bytes", "uint", "0", "Maximum memory per client, in addition to 16 KiB per connection.", {
  isOwn: true,
});

group = "Clustering";
const AUTOPILOT = { isOwn: true, hasOwnVariable: true };
add(
  "cluster-peers",
  "list",
  "",
  "Members that manage their cluster themselves: host[:port],... or one DNS name.",
  AUTOPILOT,
);
add("cluster-size", "uint", "0", "Number of voters to maintain (default: the number of --cluster-peers).", AUTOPILOT);
add("cluster-size-file", "string", "", "File that holds the cluster size; a change needs no restart.", AUTOPILOT);
add("cluster-address", "string", "", "This member's host[:port], where it cannot be detected.", AUTOPILOT);
add(
  "leader-priority",
  "uint",
  "1",
  "Leadership moves to the highest priority (0: lead only if no other can).",
  AUTOPILOT,
);
add("restore-if-empty", "bool", "false", "Restore the cluster from --backup-to if all members are empty.", AUTOPILOT);
add(
  "initial-advertise-peer-urls",
  "urls",
  "http://localhost:2380",
  "Peer URLs to advertise to the cluster; the member ID is derived from them.",
);
add("initial-cluster", "string", "default=http://localhost:2380", "Members of a new cluster: name=peerURL,...");
add(
  "initial-cluster-state",
  "choice",
  "new",
  "Whether this member bootstraps a new cluster or joins an existing one.",
  {
    choices: ["new", "existing"],
  },
);
add("initial-cluster-token", "string", "etcd-cluster", "Token that makes the IDs of a new cluster unique.");
add(
  "advertise-client-urls",
  "urls",
  "http://localhost:2379",
  "Client URLs to advertise to the cluster and its clients.",
);
add("join", "set", "", "Client URLs of a running cluster that this new member adds itself to.", {
  isOwn: true,
});
add("join-as", "choice", "voter", "Whether to join as a voter or stay a learner.", {
  choices: ["voter", "learner"],
  isOwn: true,
});
add("join-cacert", "string", "", "CA bundle that verifies that cluster (default: --trusted-ca-file).", {
  isOwn: true,
});
add("join-cert", "string", "", "Client certificate for joining (default: this member's).", { isOwn: true });
add("join-key", "string", "", "Private key for --join-cert.", { isOwn: true });
add("join-user", "string", "", "User with permission to add members, as name:password.", {
  isOwn: true,
  isSecret: true,
});
add("join-password", "string", "", "Password for --join-user.", { isOwn: true, isSecret: true });
add("join-token", "string", "", "Auth token to use instead of --join-user.", { isOwn: true, isSecret: true });
add("strict-reconfig-check", "bool", "true", "Reject membership changes that would lose the quorum.");
add("pre-vote", "bool", "true", "Use Raft's pre-vote phase, so that a rejoining member does not disrupt the leader.");
add("max-learners", "int", "1", "Maximum learners in the cluster; set it equally on all members.");
add(
  "auto-compaction-retention",
  "string",
  "0",
  "History that auto-compaction keeps: a duration, hours or revisions (0: off).",
);
add("auto-compaction-mode", "string", "periodic", "Whether the retention is a time (periodic) or a count (revision).");
add("v2-deprecation", "choices", "write-only", "No effect. Deprecated by etcd.", {
  choices: ["write-only", "write-only-skip-check", "write-only-drop-data", "gone", "not-yet"],
});

group = "Discovery";
add("discovery-srv", "string", "", "DNS domain whose SRV records list the members.");
add("discovery-srv-name", "string", "", "Suffix of the SRV service names.");
add("discovery-token", "string", "", "Cluster token at the discovery service.");
add("discovery-endpoints", "set", "", "gRPC endpoints of the discovery service.");
add("discovery-dial-timeout", "duration", "2s", "Dial timeout for the discovery service.");
add("discovery-request-timeout", "duration", "5s", "Request timeout for the discovery service.");
add("discovery-keepalive-time", "duration", "2s", "Idle time after which the discovery service is pinged.");
add("discovery-keepalive-timeout", "duration", "6s", "Time to wait for the response to that ping.");
add("discovery-insecure-transport", "bool", "true", "Connect to the discovery service without TLS.");
add("discovery-insecure-skip-tls-verify", "bool", "false", "Do not verify the discovery service's certificate.");
add("discovery-cert", "string", "", "Client certificate for the discovery service.");
add("discovery-key", "string", "", "Private key for --discovery-cert.");
add("discovery-cacert", "string", "", "CA bundle that verifies the discovery service.");
add("discovery-user", "string", "", "User at the discovery service: name or name:password.", {
  isSecret: true,
});
add("discovery-password", "string", "", "Password for --discovery-user.", { isSecret: true });
add("discovery-fallback", "choice", "exit", "Action when discovery fails; only exit is supported.", {
  choices: ["exit", "proxy"],
});

group = "Security";
add("secret-file", "string", "", "File from `keelson secret new`; all certificates and CAs are derived from it.", {
  isOwn: true,
  hasOwnVariable: true,
});
add("tls-san", "list", "", "Further names and addresses for the certificates made from --secret-file.", {
  isOwn: true,
  hasOwnVariable: true,
});
add("cert-file", "string", "", "Server certificate for client connections.");
add("key-file", "string", "", "Private key for --cert-file.");
add("client-cert-auth", "bool", "false", "Require client certificates (mTLS).");
add("client-cert-file", "string", "", "Certificate that this member presents as a client (default: --cert-file).");
add("client-key-file", "string", "", "Private key for --client-cert-file.");
add("client-crl-file", "string", "", "CRL for client certificates.");
add("client-cert-allowed-hostname", "list", "", "Accept only client certificates with one of these SANs.");
add("client-cert-allowed-cn", "list", "", "Accept only client certificates with one of these common names.", {
  // etcd knows it in configuration files only.
  isOwn: true,
});
add("trusted-ca-file", "string", "", "CA bundle that verifies client certificates; implies --client-cert-auth.");
add("auto-tls", "bool", "false", "Generate a self-signed certificate for client connections.");
add("peer-cert-file", "string", "", "Certificate for peer connections.");
add("peer-key-file", "string", "", "Private key for --peer-cert-file.");
add("peer-client-cert-auth", "bool", "false", "Require certificates from peers (mTLS).");
add("peer-client-cert-file", "string", "", "Certificate for outgoing peer connections (default: --peer-cert-file).");
add("peer-client-key-file", "string", "", "Private key for --peer-client-cert-file.");
add(
  "peer-trusted-ca-file",
  "string",
  "",
  "CA bundle that verifies peer certificates; implies --peer-client-cert-auth.",
);
add("peer-cert-allowed-cn", "list", "", "Accept only peer certificates with one of these common names.");
add("peer-cert-allowed-hostname", "list", "", "Accept only peer certificates with one of these SANs.");
add("peer-auto-tls", "bool", "false", "Generate a self-signed certificate for peer connections.");
add("peer-crl-file", "string", "", "CRL for peer certificates.");
add(
  "peer-skip-client-san-verification",
  "bool",
  "false",
  "Do not check a peer's source address against the SANs of its certificate.",
);
add("self-signed-cert-validity", "uint", "1", "Validity of generated certificates in years.");
add("cipher-suites", "list", "", "Cipher suites for TLS 1.2, by Go's names.");
add("tls-min-version", "string", "TLS1.2", "Minimum TLS version: TLS1.2 or TLS1.3.");
add("tls-max-version", "string", "", "Maximum TLS version: TLS1.2 or TLS1.3.");
add("cors", "origins", "own", "Origins allowed by CORS besides the server's own (localhost: any local port; *: all).", {
  etcdDefault: "*",
});
add(
  "host-whitelist",
  "set",
  "own",
  "Host headers allowed without TLS (own: restrict only browsers on loopback; *: all).",
  {
    etcdDefault: "*",
  },
);

add("console", "choice", "auto", "Web console at /console/ (auto: read-only if exposed without authentication).", {
  choices: ["auto", "on", "read-only", "off"],
  isOwn: true,
});

group = "Authentication";
add("auth-token", "string", "simple", "Token type: simple, or jwt with its options.");
add("auth-token-ttl", "uint", "300", "TTL of simple tokens in seconds.");
add("bcrypt-cost", "uint", "10", "bcrypt cost of password hashes.");
add("auth-cert-username", "choice", "cn", "Field of a client certificate that holds the user name: cn, uri or dns.", {
  choices: ["cn", "uri", "dns"],
  isOwn: true,
});
add("auth-oidc-issuer", "string", "", "Issuer URL of the OIDC provider whose tokens are accepted.", { isOwn: true });
add("auth-oidc-audience", "list", "", "Accepted audiences; a token must name one of them.", { isOwn: true });
add("auth-oidc-jwks", "string", "", "File or URL of the signing keys (default: OIDC discovery).", {
  isOwn: true,
});
add("auth-oidc-ca-file", "string", "", "CA bundle that verifies the OIDC provider.", { isOwn: true });
add("auth-oidc-username-claim", "string", "sub", "Claim with the user name; a.b is a nested claim.", { isOwn: true });
add("auth-oidc-username-prefix", "string", "oidc:", "Prefix added to the user name (- for none).", {
  isOwn: true,
});
add("auth-oidc-groups-claim", "string", "", "Claim with groups, used if the token's own user does not exist.", {
  isOwn: true,
});
add("auth-oidc-groups-prefix", "string", "oidc-group:", "Prefix that turns a group into a user name.", {
  isOwn: true,
});
add("auth-users-file", "string", "", "YAML file of users and roles to create; read again when it changes.", {
  isOwn: true,
  hasOwnVariable: true,
});
add("auth-keep-watches", "bool", "false", "Keep watches open after their permission is revoked, as etcd does.", {
  isOwn: true,
});

group = "Audit";
add("audit-log", "string", "", "Audit log of changes and denied requests, as JSON lines: a file, or stdout.", {
  isOwn: true,
});
add(
  "audit-log-rotation-config-json",
  "string",
  '{"maxsize": 100, "maxage": 0, "maxbackups": 10, "localtime": false, "compress": false}',
  "Rotation of the audit log: megabytes, days and files to keep.",
  { isOwn: true },
);
add(
  "audit-strict",
  "bool",
  "false",
  "Reject requests while the audit log cannot be written, instead of dropping lines.",
  { isOwn: true },
);

group = "Backup";
add("backup-to", "string", "", "URL for continuous backup: s3://bucket/prefix or file:///directory.", {
  isOwn: true,
});
add("backup-interval", "duration", "10s", "Interval at which new entries are uploaded.", { isOwn: true });
add("backup-base-interval", "duration", "24h", "Interval between full snapshots.", { isOwn: true });
add("backup-retention", "duration", "168h", "How far back point-in-time restore reaches.", { isOwn: true });
add("backup-hold-bytes", "uint", "8589934592", "Maximum WAL kept on disk while the object store is unreachable.", {
  isOwn: true,
});
add("backup-key-file", "string", "", "File with the key that encrypts the backup.", { isOwn: true });

group = "Observability";
add("logger", "string", "zap", "Log library whose format is used; only zap.");
add("log-level", "string", "info", "Minimum log level: debug, info, warn, error, panic or fatal.", {
  isLive: true,
});
add("log-format", "string", "json", "json or console; if not set, console on a terminal.");
add("log-outputs", "set", "default", "Log destinations: default (stderr), stderr, stdout, systemd/journal or files.");
add("enable-log-rotation", "bool", "false", "Rotate the log file.");
add(
  "log-rotation-config-json",
  "string",
  '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
  "Rotation of the log file: megabytes, days and files to keep (0: all).",
);
add("warning-unary-request-duration", "duration", "300ms", "Log requests that take longer than this.", {
  isLive: true,
});
add("warning-apply-duration", "duration", "100ms", "Log entries that take longer than this to apply.", {
  isLive: true,
});
add("enable-pprof", "bool", "false", "Serve profiles under /debug/pprof/ on the client port.");
add("metrics", "string", "basic", "Level of detail: basic, or extensive for a latency histogram per RPC.");
add("listen-metrics-urls", "urls", "", "Additional URLs that serve only metrics and health checks.");
add("enable-distributed-tracing", "bool", "false", "Send traces to an OpenTelemetry collector.");
add("distributed-tracing-address", "string", "localhost:4317", "Address of the collector.");
add("distributed-tracing-service-name", "string", "etcd", "Service name in the traces.");
add("distributed-tracing-instance-id", "string", "", "Instance ID in the traces.");
add("distributed-tracing-sampling-rate", "int", "0", "Requests sampled per million.");

group = "Features";
add(
  "watch-progress-notify-interval",
  "duration",
  "0s",
  "Interval of progress notifications to idle watchers (0: 10m).",
);
add("compaction-batch-limit", "int", "0", "Revisions deleted per compaction batch (0: as many as fit in 1 ms).");
add("compaction-sleep-interval", "duration", "0s", "Pause between compaction batches (0: 2ms).");
add("corrupt-check-time", "duration", "0s", "Interval of full hash comparisons between members (0: never).");
add(
  "self-repair",
  "bool",
  "true",
  "Rebuild this member's data from its peers if it diverges or is damaged. If false, it stays in quarantine (not in etcd).",
  { isOwn: true },
);
add("scrub-interval", "duration", "24h0m0s", "Interval at which the database file is read to find damage (0: never).", {
  isOwn: true,
});
add("scrub-bytes-per-second", "size", "16MiB", "Maximum rate at which the scrub reads.", { isOwn: true });
add("compact-hash-check-time", "duration", "1m0s", "Interval of compaction hash comparisons between members.");
add(
  "bootstrap-defrag-threshold-megabytes",
  "uint",
  "0",
  "Defragment at startup if that frees at least this much (0: never).",
);
add("downgrade-check-time", "duration", "5s", "Interval of downgrade status checks (0: never).");

group = "Unsafe";
add("force-new-cluster", "bool", "false", "Remove all other members and start as a cluster of one.");
add("unsafe-no-fsync", "bool", "false", "Disable fsync. A machine crash then loses acknowledged writes.");

group = "Other";
add("config-file", "string", "", "YAML or JSON configuration file; other flags and variables are then ignored.");
add("version", "bool", "false", "Print the version and exit.");

group = "";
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
for (const name of LEGACY) add(name, "ignored", "", "Ignored, as by etcd.");

/** In the order of `--help`; legacy flags, which it does not show, come last with an empty group. */
export const FLAGS: readonly Flag[] = flags;

const byName = new Map(FLAGS.map((flag) => [flag.name, flag]));

export function findFlag(name: string): Flag | undefined {
  return byName.get(name);
}

/** The value without any setting. */
export function defaultValue(flag: Flag): FlagValue {
  const isEmptyList = flag.defaultText === "" && (flag.kind === "urls" || flag.kind === "set");
  return isEmptyList ? [] : readValue(flag, flag.defaultText);
}

/** Reads a value. Throws an Error with Go's text if it is not one. */
export function readValue(flag: Flag, text: string): FlagValue {
  switch (flag.kind) {
    case "string":
      return text;
    case "bool":
      return readBool(text);
    case "uint":
      return readUnsigned(text, 64);
    case "uint32":
      return readUint32(text);
    case "int":
      return readSigned(text);
    case "duration":
      return readDuration(text);
    case "size":
      return text === "" ? defaultValue(flag) : readSize(text);
    case "urls":
      // etcd takes an empty text for "leave the default".
      return text === "" ? defaultValue(flag) : readUrls(text);
    case "origins":
      return readOrigins(text);
    case "set":
      return readStringSet(text);
    case "list":
      return text === "" ? [] : text.split(",");
    case "choice":
      if (!flag.choices!.includes(text)) throw new ValueError("invalid value");
      return text;
    case "choices": {
      const values = text.split(",");
      for (const value of values) {
        if (!flag.choices!.includes(value)) throw new ValueError(`invalid value ${JSON.stringify(value)}`);
      }
      return values;
    }
    case "gates":
      return readFeatureGates(text);
    case "ignored":
      return text;
  }
}

/** etcd reads this one kind without hiding strconv's own words. */
function readUint32(text: string): number {
  try {
    return readUnsigned(text, 32);
  } catch (error) {
    const reason = (error as Error).message === "parse error" ? "invalid syntax" : "value out of range";
    throw new ValueError(`strconv.ParseUint: parsing ${JSON.stringify(text)}: ${reason}`);
  }
}

function readSize(text: string): number {
  const size = parseSize(text);
  if (size === undefined) throw new ValueError("must be a size such as 268435456, 256MiB or 2GB");
  return size;
}

/** URLs, and the words that stand for several origins. */
function readOrigins(text: string): string[] {
  const { words = [], urls } = Object.groupBy(
    text.split(","),
    (item) => ["*", "own", "localhost"].includes(item) ? "words" : "urls",
  );
  return [...words, ...urls === undefined ? [] : readUrls(urls.join(","))];
}
