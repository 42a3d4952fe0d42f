/** The client port with TLS: which certificates are accepted, and which handlers see them. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { request as httpsRequest } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { freePorts } from "../../harness/free_ports.ts";
import { ClientServer } from "../../../src/http/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import type { Method } from "../../../src/transport/rpc/call/call.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { Security } from "../../../src/transport/tls/mod.ts";
import { Authority, derOf, type Identity } from "../../harness/certificates.ts";
import { startDoors, tcpUrl, type TestServer } from "../support.ts";

const authority = await Authority.create("an authority");
const [root, revoked] = [await authority.issue("root"), await authority.issue("root")];

let directory: string;
let doors: TestServer;
let security: Security;
/** The certificate of each call so far, or "" for none. */
const shown: string[] = [];

/** Responds to every call with an empty message, and records its certificate. */
const put: Method = {
  kind: "unary",
  path: "/etcdserverpb.KV/Put",
  handle: (call) => {
    shown.push(call.certificate?.toHex() ?? "");
    call.reply(new Uint8Array(0));
  },
};

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-certificates-"));
  const file = (name: string, content: string | Uint8Array) => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const server = await authority.issue("server", { names: ["127.0.0.1"] });
  security = new Security(
    {
      certificateFile: file("server.crt", server.certificate),
      keyFile: file("server.key", server.key),
      clientCertificateFile: "",
      clientKeyFile: "",
      caFile: file("ca.crt", authority.certificate),
      requiresCertificate: true,
      revocationFile: file("crl", await authority.revoke(revoked)),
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
  const url = { ...tcpUrl(0), scheme: "https" as const };
  const other = { ...url, port: `${(await freePorts(1))[0]}` };
  const opened = await ClientServer.open({ network: systemNetwork, urls: [url], httpUrls: [other], security });
  doors = await startDoors([put], {}, [], [], opened);
});

afterAll(async () => {
  await doors.stop();
  rmSync(directory, { recursive: true });
});

/** The addresses of the listener for gRPC, and of the one for HTTP. */
function portOf(traffic: "grpc" | "http"): { host: string; port: number } {
  const [host, port] = doors.server.addresses.find((listener) => listener.traffic === traffic)!.address.split(":");
  return { host, port: Number(port) };
}

function credentials({ certificate, key }: Identity) {
  return { ca: authority.certificate, cert: certificate, key, checkServerIdentity: () => undefined, servername: "" };
}

/** The HTTP status of a put through the gateway. */
function throughGateway(identity: Identity): Promise<number> {
  return new Promise((resolve, reject) => {
    const request = { ...portOf("http"), path: "/v3/kv/put", method: "POST", agent: false, ...credentials(identity) };
    const call = httpsRequest(request, (response) => {
      response.resume();
      response.on("end", () => resolve(response.statusCode!));
    });
    call.on("error", reject);
    call.end("{}");
  });
}

/** The gRPC status of a put. */
function throughGrpc(identity: Identity): Promise<number> {
  const { host, port } = portOf("grpc");
  return new Promise((resolve, reject) => {
    const session = connectHttp2(`https://${host}:${port}`, credentials(identity));
    session.on("error", reject);
    session.on("close", () => reject(new Error("closed")));
    const call = session.request({
      ":method": "POST",
      ":path": "/etcdserverpb.KV/Put",
      "content-type": "application/grpc",
      "te": "trailers",
    });
    call.on("error", reject);
    call.on("trailers", (trailers) => {
      resolve(Number(trailers["grpc-status"]));
      session.destroy();
    });
    call.resume();
    call.end(new Uint8Array(5));
  });
}

test("GHSA-3wh4-j44w-pg92: a revoked certificate is refused by every listener, also by one for HTTP alone", async () => {
  shown.length = 0;
  await expect(throughGrpc(revoked)).rejects.toThrow();
  await expect(throughGateway(revoked)).rejects.toThrow();
  expect(shown).toEqual([]);
  expect([await throughGrpc(root), await throughGateway(root)]).toEqual([0, 200]);
});

test("a call through the gateway comes without its client's certificate", async () => {
  shown.length = 0;
  await throughGrpc(root);
  await throughGateway(root);
  expect(shown).toEqual([derOf(root).toHex(), ""]);
});

test("beyond the connection limit a browser gets HTTP/1.1, on which it is told why, and a gRPC client is not", async () => {
  const urls = [{ ...tcpUrl(0), scheme: "https" as const }];
  const budget = new Budget(undefined, { connectionsMax: 0 });
  const opened = await ClientServer.open({ network: systemNetwork, urls, httpUrls: [], security, budget });
  const full = await startDoors([], {}, [], [], opened);
  const negotiate = (ALPNProtocols: string[]) => {
    const socket = connectTls({ host: "127.0.0.1", port: full.port, ALPNProtocols, ...credentials(root) });
    return new Promise((resolve, reject) =>
      socket.on("secureConnect", () => resolve(socket.alpnProtocol)).on("error", reject)
    ).finally(() => socket.destroy());
  };
  expect([await negotiate(["h2", "http/1.1"]), await negotiate(["h2"])]).toEqual(["http/1.1", "h2"]);
  await full.stop();
});
