import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { registryClient } from "../../../src/config/discovery/mod.ts";
import type { RegistrySettings } from "../../../src/config/discovery_settings.ts";
import { Auth, KV } from "../../../src/client/messages/mod.ts";
import { ClientServer } from "../../../src/http/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import type { Method } from "../../../src/transport/rpc/call/call.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import { Security } from "../../../src/transport/tls/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { startDoors, type TestServer } from "../../http/support.ts";

let directory: string;
let registry: TestServer;
const tokens: (string | undefined)[] = [];

/** A registry that knows one user. */
const METHODS: readonly Method[] = [{
  kind: "unary",
  path: Auth.authenticate.path,
  handle(call, request) {
    const { name, password } = Auth.authenticate.request.decode(request);
    call.reply(Auth.authenticate.response.encode({ token: `${name}/${password}` }));
  },
}, {
  kind: "unary",
  path: KV.range.path,
  handle(call) {
    tokens.push(call.metadata.get("token"));
    call.reply(KV.range.response.encode({}));
  },
}];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-registry-"));
  const authority = await Authority.create("registry");
  for (const [name, names] of [["server", ["127.0.0.1"]], ["member", []]] as const) {
    const { certificate, key } = await authority.issue(name, { names });
    writeFileSync(file(`${name}.pem`), certificate);
    writeFileSync(file(`${name}.key`), key);
  }
  writeFileSync(file("ca.pem"), authority.certificate);
  const security = new Security(
    {
      certificateFile: file("server.pem"),
      keyFile: file("server.key"),
      clientCertificateFile: "",
      clientKeyFile: "",
      caFile: file("ca.pem"),
      requiresCertificate: true,
      revocationFile: "",
      commonNames: [],
      hostNames: [],
      checksAddresses: false,
      isSelfSigned: false,
      versionMin: "1.2",
      versionMax: "1.3",
      ciphers: undefined,
    },
    silentLogger,
    "client",
  );
  const url = { scheme: "https", text: "registry", host: "127.0.0.1", port: "0", path: "" } as const;
  const opened = await ClientServer.open({ network: systemNetwork, urls: [url], httpUrls: [], security });
  registry = await startDoors(METHODS, {}, [], [], opened);
});
afterAll(async () => {
  await registry.stop();
  rmSync(directory, { recursive: true });
});

function file(name: string): string {
  return join(directory, name);
}

function settings(): RegistrySettings {
  return {
    token: "t",
    endpoints: [`127.0.0.1:${registry.port}`],
    dialTimeoutMs: 60_000,
    requestTimeoutMs: 1000,
    keepaliveMs: 2000,
    keepaliveTimeoutMs: 6000,
    hasTls: true,
    skipsVerification: false,
    certificateFile: file("member.pem"),
    keyFile: file("member.key"),
    caFile: file("ca.pem"),
    user: "root",
    password: "a:b",
  };
}

test("a registry is called with TLS, and as a user, as the flags say", async () => {
  const client = registryClient(settings(), silentLogger);
  expect(await client.get("x")).toBeUndefined();
  expect(tokens).toEqual(["root/a:b"]);
  client.close();
});

test("without what it asks for there is an error, not a member without its cluster", async () => {
  const unknown = registryClient({ ...settings(), certificateFile: "", keyFile: "", dialTimeoutMs: 0 }, silentLogger);
  await expect(unknown.get("x")).rejects.toThrow();
  unknown.close();
  expect(() => registryClient({ ...settings(), keyFile: "" }, silentLogger)).toThrow(
    "KeyFile and CertFile must both be present",
  );
  expect(() => registryClient({ ...settings(), caFile: file("none.pem") }, silentLogger)).toThrow("none.pem");
});
