import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { Authority } from "../../harness/certificates.ts";
import { execute } from "../../processes/execute.ts";
import { MissingRequirement } from "../../runner/mod.ts";
import { type ChainForm, chainForms } from "../../transport/tls/chain_forms.ts";
import { until } from "../../harness/until.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, expectOutcomes, memberFlags, type Outcomes, Program } from "../forms.ts";
import type { ServerKind } from "../process.ts";

type Files = (name: string) => string;

export const certificateForms: Case = {
  name: "certificate_forms",
  about: "CA bundles and chains get etcd's verdicts and TLS alerts, from clients and from peers",
  release: "it takes half a minute; the unit tests hold the subject to the same table",
  async run(context) {
    if (context.settings.subject.includes("deno run")) {
      throw new MissingRequirement("on Deno the runtime verifies certificates");
    }
    const file: Files = (name) => join(context.directory, name);
    const forms = await chainForms();
    const own = await (await Authority.create("own")).issue("own", { names: ["127.0.0.1"] });
    for (const [name, { certificate, key }] of [...forms.entries(), ["own", own] as const]) {
      writeFileSync(file(`${name}.crt`), certificate);
      writeFileSync(file(`${name}.key`), key);
    }
    writeFileSync(file("ca.crt"), forms.map(({ bundle }) => bundle).join(""));

    const asClient = new Map(forms.map(({ name, verdict }) => [name, verdict]));
    const asServer = new Map(
      forms.map(({ name, isAcceptedAsServer }) => [name, isAcceptedAsServer ? "accepted" : ALERT]),
    );
    for (const kind of ["etcd", "subject"] as const) {
      for (const [version, outcomes] of await clientOutcomes(context, kind, forms, file)) {
        expectOutcomes(`${kind} verifies clients over TLS ${version}`, asClient, outcomes);
      }
      expectOutcomes(`${kind} verifies peers`, asServer, await serverOutcomes(context, kind, forms, file));
    }
    await expectAlertsInLogs(context, file);
    return `${forms.length} forms`;
  },
};

/** What a server reports when a Go client refuses it. */
const ALERT = "ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE";

/** OpenSSL presents each chain to the client port, over each TLS version. */
async function clientOutcomes(
  context: Context,
  kind: ServerKind,
  forms: readonly ChainForm[],
  file: Files,
): Promise<Map<string, Outcomes>> {
  const { flags, client } = memberFlags(context, { clientScheme: "https" });
  const member = new Program(context, [
    ...commandOf(context, kind),
    ...flags,
    ...["--cert-file", file("own.crt"), "--key-file", file("own.key"), "--trusted-ca-file", file("ca.crt")],
  ]);
  await member.serves();
  const byVersion = new Map<string, Outcomes>();
  for (const version of ["1.2", "1.3"]) {
    const outcomes = new Map<string, string>();
    for (const [index, { name }] of forms.entries()) {
      const { stdout, stderr } = await execute("openssl", [
        ...["s_client", "-quiet", `-tls${version.replace(".", "_")}`, "-connect", new URL(client).host],
        ...["-cert", file(`${index}.crt`), "-cert_chain", file(`${index}.crt`), "-key", file(`${index}.key`)],
        ...["-cipher", "DEFAULT@SECLEVEL=0"],
      ], { input: "GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n" });
      outcomes.set(name, stdout.includes("etcdserver") ? "accepted" : / alert ([a-z ]+):/.exec(stderr)?.[1] ?? stderr);
    }
    byVersion.set(version, outcomes);
  }
  await member.stop();
  return byVersion;
}

/** The member has one peer for each chain. A peer that receives a request was accepted. */
async function serverOutcomes(
  context: Context,
  kind: ServerKind,
  forms: readonly ChainForm[],
  file: Files,
): Promise<Outcomes> {
  const outcomes = new Map<string, string>();
  const servers = forms.map(({ name, certificate, key }) => {
    const decide = (outcome: string): void => {
      outcomes.set(name, outcome);
      server.close();
    };
    // A reset says nothing: the member also drops connections that it has waited too long for.
    const onError = ({ code = "" }: NodeJS.ErrnoException): void => void (/ALERT/.test(code) && decide(code));
    const server = createServer({ cert: certificate, key }, (socket) => {
      socket.on("error", onError).once("data", () => {
        decide("accepted");
        socket.destroy();
      });
    });
    return server.on("tlsClientError", onError);
  });
  await Promise.all(servers.map((server) => new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve))));
  const peers = servers.map((server, i) => `,p${i}=https://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const member = new Program(context, [
    ...commandOf(context, kind),
    ...memberFlags(context, { peerScheme: "https", peers: peers.join("") }).flags,
    ...peerTls(file, "own"),
  ]);
  try {
    await until(() => outcomes.size === forms.length, "every peer has been called").catch(() => {});
    await member.stop();
  } finally {
    for (const server of servers) server.close();
  }
  return outcomes;
}

function peerTls(file: Files, name: string): string[] {
  return [
    ...["--peer-cert-file", file(`${name}.crt`), "--peer-key-file", file(`${name}.key`)],
    ...["--peer-trusted-ca-file", file("ca.crt")],
  ];
}

/** Two members, the first with a certificate of a foreign CA. Both logs name the cause, in the words of etcd. */
async function expectAlertsInLogs(context: Context, file: Files): Promise<void> {
  for (const kinds of [["etcd", "etcd"], ["subject", "etcd"], ["subject", "subject"]] as const) {
    const urls = kinds.map(() => `https://127.0.0.1:${context.takePort()}`);
    const [foreign, trusted] = kinds.map((kind, i) =>
      new Program(context, [
        ...commandOf(context, kind),
        ...memberFlags(context).flags,
        ...["--name", `m${i}`, "--listen-peer-urls", urls[i], "--initial-advertise-peer-urls", urls[i]],
        ...["--initial-cluster", `m0=${urls[0]},m1=${urls[1]}`, ...peerTls(file, i === 0 ? "own" : "0")],
        // etcd logs failed dials at this level until its prober reports them.
        ...["--log-level", "debug"],
      ])
    );
    await foreign.logs('"error":"remote error: tls: bad certificate"');
    await foreign.logs("remote error: tls: unknown certificate authority");
    await trusted.logs("tls: failed to verify certificate: x509: certificate signed by unknown authority");
    await Promise.all([foreign.stop(), trusted.stop()]);
  }
}
