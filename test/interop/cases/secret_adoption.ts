/** The two procedures of docs/tls.md by which a running cluster adopts a secret, under load. */
import { appendFileSync, copyFileSync } from "node:fs";
import { join } from "node:path";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { expectMatch, PATIENT, SecretCluster } from "../cluster/secret_cluster.ts";
import type { Case } from "../context.ts";

export const secretFromCleartext: Case = {
  name: "secret_from_cleartext",
  about: "a cluster without TLS adopts a secret while it serves",
  nightly: "restarts every member twice",
  async run(context) {
    const cluster = new SecretCluster(context);
    const secret = ["--secret-file", cluster.secretFile];
    await cluster.found(cluster.seats, "http", []);
    await cluster.setSecrets(await cluster.keelson("secret", "new"));
    const before = await cluster.traffic(undefined);
    await cluster.roll(["http", "https"], secret);
    for (const line of (await cluster.asRoot("member", "list")).trim().split("\n")) {
      const [id, , , peerUrl] = line.split(", ");
      await cluster.asRoot("member", "update", id, "--peer-urls", peerUrl.replace("http:", "https:"));
    }
    const verdict = await before.judge();
    await cluster.asRoot("del", "", "--from-key");
    await cluster.issue("client", "client");
    return `${verdict}\n      ${await finish(cluster)}`;
  },
};

export const secretFromCertificates: Case = {
  name: "secret_from_certificates",
  about: "a cluster with certificates of its own adopts a secret while it serves",
  nightly: "restarts every member twice",
  async run(context) {
    const cluster = new SecretCluster(context);
    const [clientCa, peerCa] = ["client-ca.crt", "peer-ca.crt"].map((name) => cluster.path(name));
    await makeCertificates(cluster);
    const bundles = ["--trusted-ca-file", clientCa, "--peer-trusted-ca-file", peerCa];
    await cluster.found(cluster.seats, "https", [
      ...["--cert-file", cluster.path("server.crt"), "--key-file", cluster.path("server.key"), "--client-cert-auth"],
      ...["--peer-cert-file", cluster.path("peer.crt"), "--peer-key-file", cluster.path("peer.key"), ...bundles],
    ]);
    const secret = ["--secret-file", cluster.secretFile];
    await cluster.setSecrets(await cluster.keelson("secret", "new"));
    appendFileSync(clientCa, await cluster.keelson("cert", "ca", ...secret));
    appendFileSync(peerCa, await cluster.keelson("cert", "ca", "--peer", ...secret));
    await cluster.replaceFolder("client", (path) => {
      copyFileSync(clientCa, join(path, "ca.crt"));
      for (const name of ["client.crt", "client.key"]) copyFileSync(cluster.path(name), join(path, name));
    });
    // The secret is root on members that do not have it yet.
    await cluster.keelson("get", "a", "--endpoints", cluster.endpoints, "--cacert", clientCa, ...secret, ...PATIENT);
    const before = await cluster.traffic("client");
    await cluster.roll(["https"], [...secret, ...bundles]);
    const verdict = await before.judge();
    await cluster.asRoot("del", "", "--from-key");
    await cluster.issue("client", "client");
    return `${verdict}\n      ${await finish(cluster)}`;
  },
};

/** Enables authentication, and restarts the members with the secret alone. */
async function finish(cluster: SecretCluster): Promise<string> {
  for (const user of ["root", "client"]) {
    await cluster.asRoot("user", "add", user, "--no-password");
    await cluster.asRoot("user", "grant-role", user, "root");
  }
  await cluster.asRoot("auth", "enable");
  const traffic = await cluster.traffic("client");
  await cluster.roll(["https"], ["--secret-file", cluster.secretFile]);
  const verdict = await traffic.judge();
  expectMatch("status", await cluster.asRoot("status"), /Healthy/);
  expectMatch("only the CA", (await cluster.etcdctl("client", undefined, "get", "a")).stderr, /user name is empty/);
  for (const address of [cluster.seats[0].client, cluster.seats[0].peer]) {
    const { stdout } = await execute("curl", ["-s", "--noproxy", "*", `http://${address}/version`]);
    if (stdout.includes("etcdserver")) throw new Error(`${address} still serves cleartext`);
  }
  return verdict;
}

async function makeCertificates(cluster: SecretCluster): Promise<void> {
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
