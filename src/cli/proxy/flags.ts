/** The flags of the proxies, with etcd's names and defaults. */

import type { Flag } from "../../terminal/command_line/mod.ts";

const MAX_INT32 = 0x7fff_ffffn;
const MAX_UINT32 = 0xffff_ffffn;

function text(name: string, usage: string, defaultValue = ""): Flag {
  return { name, kind: "string", defaultValue, usage };
}

function duration(name: string, usage: string, defaultValue = 0): Flag {
  return { name, kind: "duration", defaultValue, usage };
}

function bool(name: string, usage: string): Flag {
  return { name, kind: "bool", usage };
}

/** The flags that the TCP gateway and the gRPC proxy share. */
const ENDPOINT_FLAGS: readonly Flag[] = [
  { name: "endpoints", kind: "strings", defaultValue: ["127.0.0.1:2379"], usage: "members of the cluster" },
  { name: "discovery-srv", kind: "string", usage: "domain whose DNS SRV records list the members" },
  {
    name: "discovery-srv-name",
    kind: "string",
    usage: "suffix of the service name in the SRV records of --discovery-srv",
  },
  {
    name: "insecure-discovery",
    kind: "bool",
    usage: "accept members from DNS that have no TLS, or no certificate for the domain",
  },
];

export const GATEWAY_FLAGS: readonly Flag[] = [
  text("listen-addr", "address to listen on", "127.0.0.1:23790"),
  ...ENDPOINT_FLAGS,
  duration("retry-delay", "how long to skip a member after it fails", 60_000),
  text("trusted-ca-file", "CA bundle that verifies members found through DNS"),
];

export const GRPC_PROXY_FLAGS: readonly Flag[] = [
  text("listen-addr", "address to listen on", "127.0.0.1:23790"),
  text("metrics-addr", "URL at which /metrics and /health are served as well"),
  ...ENDPOINT_FLAGS,
  duration("endpoints-auto-sync-interval", "interval for refreshing endpoints from the member list (0: never)"),
  text("namespace", "prefix added to every key, hidden from clients"),
  text("advertise-client-url", "where clients reach this proxy", "127.0.0.1:23790"),
  text("resolver-prefix", "key under which all proxies of a cluster register themselves"),
  { name: "resolver-ttl", kind: "int", usage: "seconds for which a proxy stays registered" },
  text("data-dir", "directory for the certificate of --auto-tls", "default.proxy"),

  text("cert", "client certificate for connections to members"),
  text("key", "private key for --cert"),
  text("cacert", "CA bundle that verifies members' certificates"),
  bool("insecure-skip-tls-verify", "do not verify members' certificates (for tests only)"),

  text("cert-file", "server certificate for connections from clients"),
  text("key-file", "private key for --cert-file"),
  text("trusted-ca-file", "CA bundle that verifies client certificates"),
  text("client-crl-file", "CRL for client certificates"),
  bool("auto-tls", "serve TLS with a generated self-signed certificate"),
  {
    name: "self-signed-cert-validity",
    kind: "uint64",
    defaultValue: 1n,
    usage: "validity of the self-signed certificate, in years",
  },
  { name: "listen-cipher-suites", kind: "strings", defaultValue: [], usage: "cipher suites for TLS 1.2" },
  text("tls-min-version", "minimum TLS version for clients (TLS1.2, TLS1.3)", "TLS1.2"),
  text("tls-max-version", "maximum TLS version for clients (TLS1.2, TLS1.3; empty: the newest)"),

  { name: "max-send-bytes", kind: "int", defaultValue: 1_572_864n, usage: "maximum request size, in bytes" },
  { name: "max-recv-bytes", kind: "int", defaultValue: MAX_INT32, usage: "maximum response size, in bytes" },
  {
    name: "max-concurrent-streams",
    kind: "uint64",
    defaultValue: MAX_UINT32,
    usage: "maximum concurrent streams per client connection",
  },
  {
    name: "max-connections",
    kind: "uint64",
    usage: "maximum client connections (0: as many as file descriptors allow)",
    isOwn: true,
  },
  {
    name: "max-buffered-bytes",
    kind: "uint64",
    usage: "maximum memory for requests, responses and open RPCs (0: 256 MiB)",
    isOwn: true,
  },
  text(
    "cors",
    "origins allowed by CORS besides the proxy's own (https://*.DOMAIN: subdomains; localhost: any local port; *: all)",
    "own",
  ),
  duration("grpc-keepalive-min-time", "minimum interval between a client's keepalive pings, only if set", 5000),
  duration("grpc-keepalive-interval", "idle time before a client is pinged", 2 * 3_600_000),
  duration("grpc-keepalive-timeout", "timeout of a keepalive ping", 20_000),
  duration("dial-keepalive-time", "idle time before a member is pinged; less than 10s counts as 10s"),
  duration("dial-keepalive-timeout", "timeout of a keepalive ping", 20_000),
  bool("permit-without-stream", "ping members even without active RPCs"),
  bool("enable-pprof", "serve profiles under /debug/pprof/ on the address for clients"),
  bool("debug", "enable debug logging"),

  bool("experimental-serializable-ordering", "never return a revision older than one already returned"),
  text(
    "experimental-leasing-prefix",
    "prefix of the ownership keys that let the proxy serve linearizable reads locally",
  ),
  bool("experimental-enable-grpc-logging", "write every message to the log, but not passwords"),
];
