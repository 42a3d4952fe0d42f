/** The two procedures of docs/tls.md by which a running cluster adopts a secret, under load. */
import { appendFileSync, copyFileSync } from "node:fs";
import { join } from "node:path";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Cluster, PATIENT, THREE } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import { etcdctlWith, startTraffic } from "../cluster/secret_clients.ts";
import { type Case, type Context, expectMatch } from "../context.ts";

export const secretFromCleartext: Case = {
  name: "secret_from_cleartext",
  about: "a cluster without TLS adopts a secret while it serves",
  async run(context) {
    const cluster = await Cluster.start(context, THREE);
    await cluster.createSecret();
    const before = await startTraffic(context, cluster);
    await roll(cluster, ["http", "https"]);
    for (const line of (await cluster.asRoot("member", "list")).trim().split("\n")) {
      const [id, , , peerUrl] = line.split(", ");
      await cluster.asRoot("member", "update", id, "--peer-urls", peerUrl.replace("http:", "https:"));
    }
    const verdict = await before.judge();
    await cluster.asRoot("del", "", "--from-key");
    await cluster.issue("client", "client");
    return `${verdict}\n      ${await finish(context, cluster)}`;
  },
};

export const secretFromCertificates: Case = {
  name: "secret_from_certificates",
  about: "a cluster with certificates of its own adopts a secret while it serves",
  async run(context) {
    const cluster = new Cluster(context, THREE);
    const [clientCa, peerCa] = ["client-ca.crt", "peer-ca.crt"].map((name) => cluster.path(name));
    await makeCertificates(cluster);
    const bundles = ["--trusted-ca-file", clientCa, "--peer-trusted-ca-file", peerCa];
    cluster.flags = [
      ...["--cert-file", cluster.path("server.crt"), "--key-file", cluster.path("server.key"), "--client-cert-auth"],
      ...["--peer-cert-file", cluster.path("peer.crt"), "--peer-key-file", cluster.path("peer.key"), ...bundles],
    ];
    for (const member of cluster.members) member.schemes = ["https"];
    await cluster.start();
    const secret = ["--secret-file", cluster.secretFile];
    await cluster.createSecret();
    appendFileSync(clientCa, await cluster.keelson("cert", "ca", ...secret));
    appendFileSync(peerCa, await cluster.keelson("cert", "ca", "--peer", ...secret));
    await cluster.replaceFolder("client", (path) => {
      copyFileSync(clientCa, join(path, "ca.crt"));
      for (const name of ["client.crt", "client.key"]) copyFileSync(cluster.path(name), join(path, name));
    });
    // The secret must authenticate as root even at members that do not have it yet.
    await cluster.keelson("get", "a", `--endpoints=${cluster.endpoints}`, "--cacert", clientCa, ...secret, ...PATIENT);
    const before = await startTraffic(context, cluster, "client");
    await roll(cluster, ["https"], bundles);
    const verdict = await before.judge();
    await cluster.asRoot("del", "", "--from-key");
    await cluster.issue("client", "client");
    return `${verdict}\n      ${await finish(context, cluster)}`;
  },
};

/** Restarts the members one at a time, with the secret and with these schemes on both ports. */
async function roll(cluster: Cluster, schemes: Member["schemes"], flags: readonly string[] = []): Promise<void> {
  cluster.flags = ["--secret-file", cluster.secretFile, ...flags];
  for (const member of cluster.members) {
    member.bootstrap = "by flags";
    member.schemes = schemes;
    await member.restart();
  }
}

/** Enables authentication, and restarts the members with the secret alone. */
async function finish(context: Context, cluster: Cluster): Promise<string> {
  for (const user of ["root", "client"]) {
    await cluster.asRoot("user", "add", user, "--no-password");
    await cluster.asRoot("user", "grant-role", user, "root");
  }
  await cluster.asRoot("auth", "enable");
  const traffic = await startTraffic(context, cluster, "client");
  await roll(cluster, ["https"]);
  const verdict = await traffic.judge();
  expectMatch("status", await cluster.asRoot("status"), /Healthy/);
  expectMatch(
    "only the CA",
    (await etcdctlWith(cluster, "client", undefined, "get", "a")).stderr,
    /user name is empty/,
  );
  for (const address of [cluster.members[0].endpoint, cluster.members[0].peerAddress]) {
    const { stdout } = await execute("curl", ["-s", "--noproxy", "*", `http://${address}/version`]);
    if (stdout.includes("etcdserver")) throw new Error(`${address} still serves cleartext`);
  }
  return verdict;
}

async function makeCertificates(cluster: Cluster): Promise<void> {
  const request = (name: string, ...args: string[]) =>
    executeOrThrow("openssl", [
      ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"],
      ...["-subj", `/CN=${name}`, "-keyout", `${name}.key`, "-out", `${name}.crt`, ...args],
    ], { directory: cluster.path() });
  for (const ca of ["client-ca", "peer-ca"]) await request(ca);
  for (const [name, ca] of [["server", "client-ca"], ["client", "client-ca"], ["peer", "peer-ca"]]) {
    const extensions = ["-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1"];
    await request(name, "-CA", `${ca}.crt`, "-CAkey", `${ca}.key`, ...extensions);
  }
}
