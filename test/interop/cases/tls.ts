import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { execute } from "../../processes/execute.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { ServerKind } from "../process.ts";
import { programPath } from "../tools.ts";

const DAY_MS = 86_400_000;

/** Files of certificates in the test's directory, by name. */
type Files = (name: string) => string;

/** A way to set up a port, and how clients may have to call it. */
interface Port {
  readonly name: string;
  flags(file: Files): string[];
  /** What curl and openssl are told besides. */
  readonly curl?: readonly string[];
  /** The server then refuses to start, by name, rather than to do something else. */
  readonly isImpossibleOnDeno?: boolean;
}

const SERVER = (file: Files) => ["--cert-file", file("server.crt"), "--key-file", file("server.key")];
const TRUSTED = (file: Files) => ["--trusted-ca-file", file("ca.crt")];

const CLIENT_PORTS: readonly Port[] = [
  { name: "a certificate", flags: SERVER },
  { name: "client-cert-auth", flags: (file) => [...SERVER(file), ...TRUSTED(file), "--client-cert-auth"] },
  { name: "client-cert-auth by the machine's authorities", flags: (file) => [...SERVER(file), "--client-cert-auth"] },
  { name: "an authority alone", flags: (file) => [...SERVER(file), ...TRUSTED(file)] },
  {
    name: "revocations",
    flags: (file) => [...SERVER(file), ...TRUSTED(file), "--client-crl-file", file("revoked.crl")],
  },
  {
    name: "allowed host names",
    flags: (
      file,
    ) => [...SERVER(file), ...TRUSTED(file), "--client-cert-allowed-hostname", "named.example,other.example"],
  },
  { name: "two authorities", flags: (file) => [...SERVER(file), "--trusted-ca-file", file("both.crt")] },
  { name: "TLS 1.3 only", flags: (file) => [...SERVER(file), "--tls-min-version", "TLS1.3"] },
  {
    name: "TLS 1.3 only, called with 1.2",
    flags: (file) => [...SERVER(file), "--tls-min-version", "TLS1.3"],
    curl: ["--tls-max", "1.2"],
  },
  {
    name: "TLS 1.2 at most, called with 1.3",
    flags: (file) => [...SERVER(file), "--tls-max-version", "TLS1.2"],
    curl: ["--tlsv1.3"],
  },
  {
    name: "one cipher suite, called with another",
    isImpossibleOnDeno: true,
    flags: (file) => [...SERVER(file), "--cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"],
    curl: ["--tls-max", "1.2", "--ciphers", "ECDHE-ECDSA-AES256-GCM-SHA384"],
  },
  {
    name: "one cipher suite, called with it",
    isImpossibleOnDeno: true,
    flags: (file) => [...SERVER(file), "--cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"],
    curl: ["--tls-max", "1.2", "--ciphers", "ECDHE-ECDSA-AES128-GCM-SHA256"],
  },
  { name: "auto-tls", flags: () => ["--auto-tls"], curl: ["--insecure"] },
];

const PEER = (file: Files) => ["--peer-cert-file", file("server.crt"), "--peer-key-file", file("server.key")];
const PEER_TRUSTED = (file: Files) => ["--peer-trusted-ca-file", file("ca.crt")];

const PEER_PORTS: readonly Port[] = [
  { name: "a peer certificate", flags: PEER },
  { name: "peer-client-cert-auth", flags: (file) => [...PEER(file), ...PEER_TRUSTED(file), "--peer-client-cert-auth"] },
  {
    name: "peers without a look at addresses",
    flags: (file) => [...PEER(file), ...PEER_TRUSTED(file), "--peer-skip-client-san-verification"],
  },
  {
    name: "peer revocations",
    flags: (file) => [...PEER(file), ...PEER_TRUSTED(file), "--peer-crl-file", file("revoked.crl")],
  },
  {
    name: "allowed common names",
    flags: (file) => [...PEER(file), ...PEER_TRUSTED(file), "--peer-cert-allowed-cn", "server,named"],
  },
  {
    name: "allowed peer host names",
    flags: (file) => [
      ...PEER(file),
      ...PEER_TRUSTED(file),
      ...["--peer-cert-allowed-hostname", "127.0.0.1", "--peer-skip-client-san-verification"],
    ],
  },
];

/** What clients show; "none" is no certificate. */
const CLIENTS = [
  "none",
  "good",
  "named",
  "elsewhere",
  "expired",
  "revoked",
  "foreign",
  "server-only",
  "nameless",
] as const;

export const tls: Case = {
  name: "tls",
  about: "who is served and who is refused over TLS, by every flag and kind of certificate, as against etcd",
  nightly: "takes more than 30 s",
  async run(context) {
    const file: Files = (name) => join(context.directory, name);
    await writeCertificates(file);
    // The authorities of the machine, for servers that are given no others.
    Object.assign(process.env, { SSL_CERT_FILE: file("ca.crt"), SSL_CERT_DIR: file("no-more") });
    const compare = async (what: string, port: Port, table: typeof clientTable): Promise<number> => {
      if (port.isImpossibleOnDeno && context.settings.subject.includes("deno run")) {
        await expectRefusal(context, port, file);
        return 0;
      }
      const [etcd, subject] = await Promise.all([
        table(context, "etcd", port, file),
        table(context, "subject", port, file),
      ]);
      expectEqual(`${what} port with ${port.name}`, etcd, subject);
      return subject.split("\n").length;
    };
    const ports = [
      ...CLIENT_PORTS.map((port) => () => compare("client", port, clientTable)),
      ...PEER_PORTS.map((port) => () => compare("peer", port, peerTable)),
    ];
    let cells = 0;
    // Two at a time: a client that is refused waits until its time is over.
    while (ports.length > 0) {
      for (const count of await Promise.all(ports.splice(0, 2).map((run) => run()))) cells += count;
    }
    return `${cells} combinations`;
  },
};

async function writeCertificates(file: Files): Promise<void> {
  const authority = await Authority.create("authority");
  const foreign = await Authority.create("foreign");
  const write = (name: string, { certificate, key }: Identity) => {
    writeFileSync(file(`${name}.crt`), certificate);
    writeFileSync(file(`${name}.key`), key);
  };
  const revoked = await authority.issue("revoked");
  write("server", await authority.issue("server", { names: ["localhost", "127.0.0.1"] }));
  write("good", await authority.issue("good"));
  write("named", await authority.issue("named", { names: ["named.example", "127.0.0.1"] }));
  write("elsewhere", await authority.issue("elsewhere", { names: ["203.0.113.9"] }));
  write("expired", await authority.issue("expired", { validUntil: new Date(Date.now() - DAY_MS / 2) }));
  write("revoked", revoked);
  write("foreign", await foreign.issue("stranger"));
  write("server-only", await authority.issue("server-only", { usages: ["server"] }));
  write("nameless", await authority.issue(""));
  writeFileSync(file("ca.crt"), authority.certificate);
  writeFileSync(file("both.crt"), authority.certificate + foreign.certificate);
  writeFileSync(file("revoked.crl"), await authority.revoke(revoked));
}

/** One line for each kind of client and program: served or refused. */
async function clientTable(context: Context, kind: ServerKind, port: Port, file: Files): Promise<string> {
  const [cleartext, secure] = [context.takePort(), context.takePort()];
  const urls = `http://127.0.0.1:${cleartext},https://127.0.0.1:${secure}`;
  const server = await context.start(kind, [
    ...["--listen-client-urls", `${urls}`, "--advertise-client-urls", urls],
    ...port.flags(file),
  ], cleartext);
  const lines = await Promise.all(CLIENTS.flatMap((client) => [
    byCurl(secure, "/version", client, port, file),
    ...(port.curl === undefined ? [byEtcdctl(secure, client, file), byOpenssl(secure, client, file)] : []),
  ]));
  await server.stop("SIGKILL");
  return lines.join("\n");
}

async function expectRefusal(context: Context, { name, flags }: Port, file: Files): Promise<void> {
  const secure = `https://127.0.0.1:${context.takePort()}`;
  const server = context.start("subject", [
    ...["--listen-client-urls", secure, "--advertise-client-urls", secure],
    ...flags(file),
  ]);
  const failure = await server.then(() => "it starts", (error: Error) => error.message);
  if (!failure.includes("exited with 1") || !context.logTails().includes("this runtime cannot choose cipher suites")) {
    throw new Error(`${name}: ${failure}`);
  }
}

async function peerTable(context: Context, kind: ServerKind, port: Port, file: Files): Promise<string> {
  const secure = context.takePort();
  const url = `https://127.0.0.1:${secure}`;
  const server = await context.start(kind, [
    ...["--listen-peer-urls", url, "--initial-advertise-peer-urls", url, "--initial-cluster", `interop=${url}`],
    ...port.flags(file),
  ]);
  // etcd offers HTTP/2 on this port, and then does not speak it.
  const calls = { ...port, curl: ["--http1.1"] };
  const lines = await Promise.all(CLIENTS.map((client) => byCurl(secure, "/members", client, calls, file)));
  await server.stop("SIGKILL");
  return lines.join("\n");
}

function identityOf(client: string, file: Files, [certificate, key]: readonly [string, string]): string[] {
  return client === "none" ? [] : [certificate, file(`${client}.crt`), key, file(`${client}.key`)];
}

async function byCurl(port: number, path: string, client: string, { curl }: Port, file: Files): Promise<string> {
  const { code, stdout } = await execute("curl", [
    ...["--silent", "--show-error", "--max-time", "10", "--cacert", file("ca.crt"), ...(curl ?? [])],
    ...identityOf(client, file, ["--cert", "--key"]),
    `https://127.0.0.1:${port}${path}`,
  ]);
  return `${client} by curl: ${code === 0 && stdout !== "" ? "served" : "refused"}`;
}

async function byEtcdctl(port: number, client: string, file: Files): Promise<string> {
  const { code } = await execute(programPath("etcdctl"), [
    ...["--endpoints", `https://127.0.0.1:${port}`, "--cacert", file("ca.crt"), "--command-timeout", "7s"],
    ...identityOf(client, file, ["--cert", "--key"]),
    ...["get", "x"],
  ]);
  return `${client} by etcdctl: ${code === 0 ? "served" : "refused"}`;
}

/** Whether the server goes on after the handshake: with TLS 1.3 a client learns of a refusal only from what comes then. */
async function byOpenssl(port: number, client: string, file: Files): Promise<string> {
  const { stdout } = await execute("openssl", [
    ...["s_client", "-quiet", "-connect", `127.0.0.1:${port}`, "-CAfile", file("ca.crt"), "-alpn", "http/1.1"],
    ...identityOf(client, file, ["-cert", "-key"]),
  ], { input: "GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n", timeoutMs: 10_000 });
  return `${client} by openssl: ${stdout.includes("etcdserver") ? "served" : "refused"}`;
}
