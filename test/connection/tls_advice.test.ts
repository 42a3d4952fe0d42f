import { expect, test } from "bun:test";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import * as nodeTls from "node:tls";
import { diagnose } from "../../src/connection/diagnosis.ts";
import { errorText } from "../../src/connection/error_text.ts";
import { openCaller } from "../../src/connection/open_caller.ts";
import type { EtcdError } from "../../src/client/mod.ts";
import { Maintenance } from "../../src/client/messages/mod.ts";
import type { ClientSettings } from "../../src/connection/settings.ts";
import { Authority } from "../harness/certificates.ts";

const authority = await Authority.create("an authority");
const identity = await authority.issue("server", { names: ["127.0.0.1"] });
const expired = await authority.issue("server", { names: ["127.0.0.1"], validUntil: new Date(Date.now() - 1000) });
const elsewhere = await authority.issue("server", { names: ["203.0.113.1"] });

/** The text of the error that a call to such a server ends with. */
async function failure(options: nodeTls.TlsOptions | undefined, scheme: string, ca?: string): Promise<string> {
  const server = options === undefined ? createServer((socket) => socket.end("hello")) : nodeTls.createServer(options);
  server.on("tlsClientError", () => {});
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const endpoints = [`${scheme}://127.0.0.1:${port}`];
  const settings = {
    endpoints,
    tls: { ca },
    skipsVerification: false,
    dialTimeoutMs: 0,
    commandTimeoutMs: 0,
  } as unknown as ClientSettings;
  const client = openCaller(settings);
  try {
    await client.call(Maintenance.status, {});
    return "served";
  } catch (error) {
    return await errorText(error as EtcdError, settings);
  } finally {
    client.close();
    server.close();
  }
}

test("a call that TLS keeps from coming about says what to do", async () => {
  const shows = ({ certificate, key }: typeof identity) => ({ cert: certificate, key, ALPNProtocols: ["h2"] });
  const { certificate: ca } = authority;
  const demanding = { ...shows(identity), requestCert: true, ca };
  expect(await failure(shows(identity), "https")).toContain("pass the CA bundle with --cacert");
  expect(await failure(shows(expired), "https", ca)).toContain("the server's certificate has expired");
  expect(await failure(shows(elsewhere), "https", ca)).toContain("use a name that it lists");
  expect(await failure(demanding, "https", ca)).toMatch(/pass --cert and --key|its log says why/);
  expect(await failure(undefined, "https", ca)).toContain("use http://");
  expect(await failure(shows(identity), "http", ca)).toContain("use https:// and --cacert");
});

test.each([
  ["another certificate's key", identity.certificate, expired.key, "--key does not match the certificate in --cert"],
  ["swapped files", identity.key, identity.certificate, "--cert must hold a certificate"],
  ["a certificate for a key", identity.certificate, identity.certificate, "--key its unencrypted private key"],
])("the diagnosis names an unusable client certificate: %s", async (_, cert, key, advice) => {
  const settings = { endpoints: ["https://127.0.0.1:1"], tls: { cert, key } } as unknown as ClientSettings;
  expect((await diagnose(settings))[0].text).toContain(advice);
});
