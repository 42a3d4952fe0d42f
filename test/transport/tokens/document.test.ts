import { afterEach, beforeAll, expect, test } from "bun:test";
import { createServer, type Server } from "node:https";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { PROVIDER_DOCUMENT_SIZE_MAX } from "../../../src/transport/tokens/limits.ts";
import { discoverKeys, getDocument } from "../../../src/transport/tokens/mod.ts";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { startHttpProxy } from "../../harness/http_proxy.ts";

let authority: Authority;
let identity: Identity;
let server: Server | undefined;

beforeAll(async () => {
  authority = await Authority.create("provider");
  identity = await authority.issue("", { names: ["127.0.0.1", "idp.test"] });
});
afterEach(() => {
  server?.closeAllConnections();
  server?.close();
});

async function serve(handle: (request: IncomingMessage, response: ServerResponse) => void): Promise<string> {
  server = createServer({ cert: identity.certificate, key: identity.key }, handle);
  await new Promise<void>((resolve) => server!.listen(0, "127.0.0.1", resolve));
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("the keys are where the issuer's own document says", async () => {
  let document: Record<string, unknown> = {};
  const url = await serve(({ url: path }, response) => {
    if (path === "/realm/.well-known/openid-configuration") response.end(JSON.stringify(document));
    else response.end(`keys at ${path}`);
  });
  const issuer = `${url}/realm`;
  document = { issuer, jwks_uri: `${url}/keys?all` };
  expect(await discoverKeys(issuer, authority.certificate)).toBe("keys at /keys?all");

  document = { issuer: "https://evil.example", jwks_uri: `${url}/keys` };
  await expect(discoverKeys(issuer, authority.certificate)).rejects.toThrow('names the issuer "https://evil.example"');
  for (const keys of [undefined, 7, "http://127.0.0.1/keys", "file:///etc/passwd"]) {
    document = { issuer, jwks_uri: keys };
    await expect(discoverKeys(issuer, authority.certificate)).rejects.toThrow("has no https:// jwks_uri");
  }
});

test("a server that another authority vouches for is not believed, whatever the environment says", async () => {
  const url = await serve((_, response) => response.end("{}"));
  const other = await Authority.create("other");
  process.env["NODE_TLS_REJECT_UNAUTHORIZED"] = "0";
  try {
    await expect(getDocument(url, other.certificate)).rejects.toThrow(/certificate/);
  } finally {
    delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"];
  }
  expect(await getDocument(url, authority.certificate)).toBe("{}");
});

test("an answer that is none, is elsewhere, or has no end is given up", async () => {
  const url = await serve(({ url: path }, response) => {
    if (path === "/moved") return void response.writeHead(302, { location: "https://evil.example" }).end();
    if (path === "/silent") return;
    if (path === "/slow") {
      const timer = setInterval(() => response.write(" "), 10);
      return void response.on("close", () => clearInterval(timer));
    }
    if (path === "/broken") return void response.write("x", () => response.destroy());
    const more = () => void (response.destroyed || response.write("x".repeat(100_000), more));
    more();
  });
  const get = (path: string, timeoutMs?: number) => getDocument(url + path, authority.certificate, timeoutMs);
  await expect(get("/moved")).rejects.toThrow("status 302");
  await expect(get("/broken")).rejects.toThrow();
  await expect(get("/silent", 100)).rejects.toThrow("no complete response within 100 ms");
  await expect(get("/slow", 100)).rejects.toThrow("no complete response within 100 ms");
  await expect(get("/endless")).rejects.toThrow(`exceeds ${PROVIDER_DOCUMENT_SIZE_MAX} bytes`);
});

test("HTTPS_PROXY is followed, and the server behind it is verified", async () => {
  const url = (await serve((_, response) => response.end("{}"))).replace("127.0.0.1", "idp.test");
  using proxy = await startHttpProxy();
  const before = process.env["HTTPS_PROXY"];
  process.env["HTTPS_PROXY"] = proxy.url.replace("//", "//ann:p%40ss@");
  try {
    expect(await getDocument(url, authority.certificate)).toBe("{}");
    expect(proxy.heads[0]).toContain(`Basic ${btoa("ann:p@ss")}`);
    await expect(getDocument(url.replace("idp", "other"), authority.certificate)).rejects.toThrow("does not match");
  } finally {
    process.env["HTTPS_PROXY"] = before ?? "";
  }
});
