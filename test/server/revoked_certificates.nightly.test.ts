/** Real members close the connections whose certificate is revoked, and no others. */
import { afterAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type ConnectionOptions } from "node:tls";
import { DerivedCa, newSecret } from "../../src/transport/tls/mod.ts";
import { TRUST_LOOK_MS } from "../../src/transport/tls/certified_streams.ts";
import { readSecrets } from "../../src/transport/tls/secret.ts";
import { Authority, type Identity } from "../harness/certificates.ts";
import { delay, until } from "../harness/until.ts";
import { Cluster } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { builtExecutable } from "../runner/mod.ts";

const host = await TemporaryHost.create([builtExecutable()]);
afterAll(() => host.close());

/** Time for several reviews of the open connections. */
const SETTLE_MS = 4 * TRUST_LOOK_MS;

async function open(url: string, { certificate, key }: Pick<Identity, "certificate" | "key">) {
  const options: ConnectionOptions = { cert: certificate, key, rejectUnauthorized: false };
  const socket = connect({ ...options, host: "127.0.0.1", port: Number(new URL(url).port) });
  const state = { isOpen: true };
  socket.on("error", () => {}).on("close", () => state.isOpen = false);
  socket.write("GET /version HTTP/1.1\r\nhost: localhost\r\n\r\n");
  await new Promise((resolve, reject) => socket.once("data", resolve).once("close", reject));
  return state;
}

test.each([0, 2])("with %d front threads, a CRL and a removed CA close connections; expiry does not", async (count) => {
  const file = (name: string) => join(host.directory, `${count}-${name}`);
  const [old, next] = [await Authority.create("old"), await Authority.create("next")];
  const own = await next.issue("server", { names: ["127.0.0.1"] });
  const [leaked, former] = [await next.issue("leaked"), await old.issue("former")];
  writeFileSync(file("server.crt"), own.certificate);
  writeFileSync(file("server.key"), own.key);
  writeFileSync(file("ca.crt"), old.certificate + next.certificate);
  writeFileSync(file("crl"), await next.revoke());
  const { members: [member] } = await Cluster.start(host, [{}], {
    filePrefix: `${count}-`,
    tls: "by flags",
    flags: [
      ...["--front-threads", `${count}`, "--cert-file", file("server.crt"), "--key-file", file("server.key")],
      ...["--trusted-ca-file", file("ca.crt"), "--client-crl-file", file("crl")],
      ...["--peer-cert-file", file("server.crt"), "--peer-key-file", file("server.key")],
      ...["--peer-trusted-ca-file", file("ca.crt"), "--peer-crl-file", file("crl")],
    ],
  });
  const expiring = await next.issue("expiring", { validUntil: new Date(Date.now() + SETTLE_MS) });
  const openBoth = (identity: Identity) =>
    Promise.all([member.secureUrl, member.peerUrl].map((url) => open(url, identity)));
  const [ofExpiring, ofLeaked, ofFormer] = await Promise.all([expiring, leaked, former].map(openBoth));
  const openCounts = () => [ofExpiring, ofLeaked, ofFormer].map((both) => both.filter(({ isOpen }) => isOpen).length);
  await delay(SETTLE_MS);
  expect(openCounts()).toEqual([2, 2, 2]);

  writeFileSync(file("crl"), await next.revoke(leaked));
  await until(() => openCounts()[1] === 0, "the revoked certificate's connections close");
  expect(openCounts()).toEqual([2, 0, 2]);
  writeFileSync(file("ca.crt"), next.certificate);
  await until(() => openCounts()[2] === 0, "the removed CA's connections close");
  await delay(SETTLE_MS);
  expect(openCounts()).toEqual([2, 0, 0]);
}, 60_000);

test("a revocation that one thread has seen holds on an idle thread after the CRL breaks", async () => {
  const file = (name: string) => join(host.directory, `idle-${name}`);
  const authority = await Authority.create("a CA");
  const own = await authority.issue("server", { names: ["127.0.0.1"] });
  const [leaked, good] = [await authority.issue("leaked"), await authority.issue("good")];
  writeFileSync(file("server.crt"), own.certificate);
  writeFileSync(file("server.key"), own.key);
  writeFileSync(file("ca.crt"), authority.certificate);
  writeFileSync(file("crl"), await authority.revoke());
  const { members: [member] } = await Cluster.start(host, [{}], {
    filePrefix: "idle-",
    tls: "by flags",
    flags: [
      ...["--front-threads", "2", "--cert-file", file("server.crt"), "--key-file", file("server.key")],
      ...["--trusted-ca-file", file("ca.crt"), "--client-crl-file", file("crl")],
      ...["--peer-cert-file", file("server.crt"), "--peer-key-file", file("server.key")],
    ],
  });
  const ofLeaked = await open(member.secureUrl, leaked);
  writeFileSync(file("crl"), await authority.revoke(leaked));
  await until(() => !ofLeaked.isOpen, "the revoked certificate's connection closes");
  await delay(TRUST_LOOK_MS);
  writeFileSync(file("crl"), "");
  // Each connection that stays open sends the next one to the other thread.
  for (let i = 0; i < 4; i++) {
    await open(member.secureUrl, good);
    expect(await open(member.secureUrl, leaked).then(() => "served", () => "refused")).toBe("refused");
  }
}, 60_000);

test("the last step of a secret's rotation closes its connections, and the cluster continues", async () => {
  const cluster = await Cluster.start(host, [{}, {}, {}], { tls: "secret" });
  const old = readFileSync(cluster.secretFile, "utf8").trim();
  const next = newSecret();
  const ca = await DerivedCa.of(readSecrets(Buffer.from(old))[0], "client");
  const request = { commonName: "ann", hosts: [], usages: ["client"], lifetimeMs: 3_600_000 } as const;
  const connection = await open(cluster.members[0].secureUrl, await ca.issue(request, Date.now()));
  for (const secrets of [[old, next], [next, old]]) {
    writeFileSync(cluster.secretFile, secrets.join("\n"));
    await delay(SETTLE_MS);
    expect(connection.isOpen).toBe(true);
  }
  writeFileSync(cluster.secretFile, next);
  await until(() => !connection.isOpen, "the client's connection closes");
  await delay(SETTLE_MS);
  // Either side of a peer connection may be the first to close it.
  const messages = cluster.members.flatMap((member) => member.entries().map(({ msg }) => msg));
  expect(messages).toContain("closed a peer connection whose certificate is no longer trusted");
  const flags = ["--secret-file", cluster.secretFile];
  for (const { endpoint } of cluster.members) await cluster.keelson("put", "a", "b", "--endpoints", endpoint, ...flags);
}, 60_000);
