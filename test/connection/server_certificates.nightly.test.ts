import { afterAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer } from "node:tls";
import { openSocket } from "../../src/client/grpc/socket.ts";
import { targetOf } from "../../src/client/grpc/target.ts";
import { tlsAdvice } from "../../src/connection/tls_advice.ts";
import { silentLogger } from "../../src/io/log.ts";
import { tlsOf } from "../../src/connection/tls_settings.ts";
import { verifyServer } from "../../src/transport/tls/mod.ts";
import { type ChainForm, chainForms } from "../transport/tls/chain_forms.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-cacert-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** Whether the command line's connection opens to a server with this chain. */
async function isAccepted({ bundle, certificate, key }: ChainForm): Promise<boolean> {
  const server = createServer({ cert: certificate, key }, (socket) => socket.on("error", () => {}).resume());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const path = join(directory, "ca.crt");
  writeFileSync(path, bundle);
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const tls = await tlsOf({ certificateFile: "", keyFile: "", caFile: path }, [endpoint], silentLogger);
  const socket = openSocket(targetOf(endpoint, tls), {
    onOpen: () => resolve(true),
    onData() {},
    // Any other code would make the command retry until its timeout.
    onClose: (error) => (error as NodeJS.ErrnoException)?.code === "CERT_REJECTED" ? resolve(false) : reject(error),
  });
  return await promise.finally(() => {
    socket.destroy();
    server.close();
  });
}

test("the command line trusts the servers that etcdctl trusts", async () => {
  const differing: string[] = [];
  for (const form of await chainForms()) {
    if (await isAccepted(form) !== form.isAcceptedAsServer) differing.push(form.name);
  }
  // The runtime enforces this constraint; Go refuses it as unknown.
  expect(differing).toEqual(["a critical directory name constraint"]);
});

test("a SHA-1 signature is not explained as an unknown CA", async () => {
  const { bundle, certificate } = (await chainForms()).find(({ name }) => name === "a leaf signed with SHA-1")!;
  const verify = async () => verifyServer(bundle, [new X509Certificate(certificate).raw], "127.0.0.1");
  expect(await verify().catch(({ message }) => tlsAdvice(message, true))).toContain("SHA-1");
});
