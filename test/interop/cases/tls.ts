import { ok, rejects } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { execute } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { expectAlike, type Outcomes } from "../forms.ts";
import type { ServerKind } from "../process.ts";
import { programPath } from "../tools.ts";

const DAY_MS = 86_400_000;

/** Files of certificates in the test's directory, by name. */
type Files = (name: string) => string;

/** The flags of one server. Its two ports have different ones, so a flag that reaches the wrong port shows. */
interface Setup {
  /** A word such as "ca.crt" is a file's name. */
  readonly client: string;
  readonly peer?: string;
  /** Options with which curl calls the client port, one call each. Default: every client calls with every program. */
  readonly curl?: readonly string[];
}

const SERVER = "--cert-file server.crt --key-file server.key";
const TRUSTED = `${SERVER} --trusted-ca-file ca.crt`;
const PEER = "--peer-cert-file server.crt --peer-key-file server.key";
const PEER_TRUSTED = `${PEER} --peer-trusted-ca-file ca.crt`;

const SETUPS: readonly Setup[] = [
  { client: SERVER, peer: `${PEER_TRUSTED} --peer-client-cert-auth` },
  { client: `${TRUSTED} --client-cert-auth`, peer: PEER },
  // Without a CA file, the server verifies clients with the system's CAs.
  { client: `${SERVER} --client-cert-auth`, peer: `${PEER_TRUSTED} --peer-cert-allowed-cn server,named` },
  { client: TRUSTED, peer: `${PEER_TRUSTED} --peer-crl-file revoked.crl` },
  { client: `${TRUSTED} --client-crl-file revoked.crl`, peer: `${PEER_TRUSTED} --peer-skip-client-san-verification` },
  { client: `${TRUSTED} --client-cert-allowed-hostname named.example,other.example` },
  {
    client: `${SERVER} --trusted-ca-file both.crt`,
    peer: `${PEER_TRUSTED} --peer-cert-allowed-hostname 127.0.0.1 --peer-skip-client-san-verification`,
  },
  { client: `${SERVER} --tls-min-version TLS1.3`, curl: ["--tlsv1.3", "--tls-max 1.2"] },
  { client: "--auto-tls --tls-max-version TLS1.2", curl: ["--insecure --tlsv1.3", "--insecure --tls-max 1.2"] },
  {
    client: `${SERVER} --cipher-suites TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256`,
    curl: ["AES256-GCM-SHA384", "AES128-GCM-SHA256"].map((cipher) => `--tls-max 1.2 --ciphers ECDHE-ECDSA-${cipher}`),
  },
];

/** The client certificates. "none" means that the client presents no certificate. */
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
  async run(context) {
    const file: Files = (name) => join(context.directory, name);
    await writeCertificates(file);
    // These variables replace the system's CAs, which a server uses if it is given no CA file.
    Object.assign(process.env, { SSL_CERT_FILE: file("ca.crt"), SSL_CERT_DIR: file("no-more") });
    let count = 0;
    for (const setup of SETUPS) {
      if (setup.client.includes("--cipher-suites") && context.settings.subject.includes("deno run")) {
        await rejects(outcomesOf(context, "subject", setup, file), /this runtime cannot choose cipher suites/);
        continue;
      }
      count += await expectAlike(
        `${setup.client} ${setup.peer ?? ""}`,
        (kind) => outcomesOf(context, kind, setup, file),
      );
    }
    return `${count} combinations`;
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

/** Whether each client is served or refused. */
async function outcomesOf(context: Context, kind: ServerKind, setup: Setup, file: Files): Promise<Outcomes> {
  const words = (text: string) => text.split(" ").map((word) => /\.(?:crt|key|crl)$/.test(word) ? file(word) : word);
  const cleartext = context.takePort();
  const [client, peer] = [1, 2].map(() => `https://127.0.0.1:${context.takePort()}`);
  const urls = `http://127.0.0.1:${cleartext},${client}`;
  const peerUrls = `--listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer} --initial-cluster interop=${peer}`;
  const server = await context.start(kind, [
    ...words(`--listen-client-urls ${urls} --advertise-client-urls ${urls} ${setup.client}`),
    ...setup.peer === undefined ? [] : words(`${peerUrls} ${setup.peer}`),
  ], cleartext);
  const outcomes = new Map<string, string>();
  const isServed = async (program: string, line: string): Promise<boolean> => {
    const { code, stdout } = await execute(program, words(`--cacert ca.crt ${line}`));
    const form = `${basename(program)} ${line.replace(/https:\/\/[^/ ]+/, "")}`;
    outcomes.set(form, code === 0 && stdout !== "" ? "served" : "refused");
    return outcomes.get(form) === "served";
  };
  await Promise.all(
    setup.curl?.map((options) => isServed("curl", `${options} ${client}/version`)) ?? CLIENTS.map(async (name) => {
      const own = name === "none" ? "" : `--cert ${name}.crt --key ${name}.key `;
      // etcd offers HTTP/2 on the peer port, and then does not speak it.
      if (setup.peer !== undefined) await isServed("curl", `${own}--http1.1 ${peer}/members`);
      await isServed("curl", `${own}--http1.1 ${client}/version`);
      // A refused etcdctl would dial until its timeout, so curl alone shows refusals over HTTP/2.
      if (!await isServed("curl", `${own}--http2 ${client}/version`)) return;
      await isServed(programPath("etcdctl"), `${own}--command-timeout 30s --endpoints ${client} get x -w json`);
    }),
  );
  await server.stop("SIGKILL");
  ok([...outcomes.values()].includes("served"), `${kind} serves no client with ${setup.client}`);
  return outcomes;
}
