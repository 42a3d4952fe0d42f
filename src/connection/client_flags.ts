import type { Flag } from "../terminal/command_line/mod.ts";

export const WRITE_OUT: Flag = {
  name: "write-out",
  shorthand: "w",
  kind: "string",
  defaultValue: "simple",
  usage: "output format (fields, json, protobuf, simple, table)",
  completes: ["fields", "json", "protobuf", "simple", "table"],
};

/** The flags of every command that talks to a member, with etcdctl's names and defaults. */
export const CLIENT_FLAGS: readonly Flag[] = [
  {
    name: "endpoints",
    kind: "strings",
    defaultValue: ["127.0.0.1:2379"],
    usage: "gRPC endpoints: host:port, or http, https, unix or unixs URLs",
  },
  {
    name: "context",
    kind: "string",
    usage: "name of the cluster, from 'keelson context' (default: the current one)",
    isOwn: true,
    isSelector: true,
  },
  { name: "debug", kind: "bool", usage: "print the settings in effect" },
  WRITE_OUT,
  { name: "hex", kind: "bool", usage: "print byte strings in hexadecimal" },
  {
    name: "dial-timeout",
    kind: "duration",
    defaultValue: 2000,
    usage: "how long a login, watch or snapshot retries unreachable endpoints; if not given, --command-timeout applies",
  },
  {
    name: "command-timeout",
    kind: "duration",
    defaultValue: 5000,
    usage: "timeout of a request, including connecting; snapshots have none unless this is given",
  },
  {
    name: "keepalive-time",
    kind: "duration",
    defaultValue: 2000,
    usage: "interval between keepalive pings; less than 10s counts as 10s",
  },
  {
    name: "keepalive-timeout",
    kind: "duration",
    defaultValue: 6000,
    usage: "timeout of a keepalive ping",
  },
  {
    name: "max-request-bytes",
    kind: "int",
    usage: "maximum size of a request, in bytes (0: 2 MiB)",
  },
  {
    name: "max-recv-bytes",
    kind: "int",
    usage: "maximum size of a response, in bytes (0: 2 GiB)",
  },
  {
    name: "insecure-transport",
    kind: "bool",
    defaultValue: true,
    usage: "connect without TLS unless an endpoint or another flag requires it",
  },
  {
    name: "insecure-discovery",
    kind: "bool",
    defaultValue: true,
    usage: "accept endpoints without TLS from DNS SRV records",
  },
  {
    name: "insecure-skip-tls-verify",
    kind: "bool",
    usage: "do not verify the server's certificate (for tests only)",
  },
  {
    name: "secret-file",
    kind: "string",
    usage: "file with the cluster secret: connect over TLS, as root",
    completes: "file",
    isOwn: true,
    isSelector: true,
  },
  { name: "cert", kind: "string", usage: "client certificate file (mTLS)", completes: "file" },
  { name: "key", kind: "string", usage: "private key file for --cert", completes: "file" },
  {
    name: "cacert",
    kind: "string",
    usage: "CA bundle that verifies server certificates",
    completes: "file",
  },
  { name: "auth-jwt-token", kind: "string", usage: "JWT to authenticate with, instead of --user" },
  {
    name: "user",
    kind: "string",
    usage: "name[:password] to authenticate with; prompts for a missing password",
  },
  { name: "password", kind: "string", usage: "password of --user" },
  {
    name: "discovery-srv",
    shorthand: "d",
    kind: "string",
    usage: "domain whose DNS SRV records list the endpoints",
  },
  {
    name: "discovery-srv-name",
    kind: "string",
    usage: "suffix of the service name in the SRV records of --discovery-srv",
  },
];
