import { expect, test } from "bun:test";
import { connect } from "node:http2";
import { ask, type RawAnswer, RawConnection, startDoors } from "../support.ts";
import { readOrigins } from "../../../src/config/mod.ts";
import { AccessControl, foreignOriginText } from "../../../src/http/app/access.ts";
import type { Method } from "../../../src/transport/rpc/call/call.ts";

const METHODS: readonly Method[] = [{
  kind: "unary",
  path: "/etcdserverpb.KV/Put",
  handle: (call) => call.reply(new Uint8Array(0)),
}];

function corsOf({ headers }: RawAnswer): Record<string, unknown> {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => name.startsWith("access-control-")));
}

const ETCD_CORS = {
  "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
  "access-control-allow-headers": "accept, content-type, authorization",
};

test("with all origins allowed every answer says so, as etcd's do", async () => {
  const server = await startDoors(METHODS);
  for (const path of ["/health", "/v3/kv/put", "/nothing"]) {
    const answer = await ask(server.url, path, { headers: { origin: "http://page.example" } });
    expect(corsOf(answer)).toEqual({ ...ETCD_CORS, "access-control-allow-origin": "*" });
  }
  const preflight = await ask(server.url, "/anything", { method: "OPTIONS" });
  expect([preflight.status, preflight.body]).toEqual([200, ""]);
  await server.stop();
});

test("with a list, only the pages on it are served", async () => {
  const server = await startDoors(METHODS, { cors: ["http://page.example", "https://other.example"] });
  const allowed = await ask(server.url, "/version", { headers: { origin: "http://page.example" } });
  expect(corsOf(allowed)).toEqual({
    ...ETCD_CORS,
    "access-control-allow-origin": "http://page.example",
    "access-control-allow-credentials": "true",
  });
  const refused = await ask(server.url, "/version", { headers: { origin: "http://evil.example" } });
  expect([refused.status, corsOf(refused)]).toEqual([403, {}]);
  expect(refused.body).toContain('--cors "http://evil.example"');
  const program = await ask(server.url, "/version");
  expect([program.status, corsOf(program)]).toEqual([200, {}]);
  await server.stop();
});

test("Connect and gRPC-Web get their request headers allowed and their response headers exposed", async () => {
  const server = await startDoors(METHODS, { cors: ["http://page.example"] });
  const preflight = await ask(server.url, "/etcdserverpb.KV/Put", {
    method: "OPTIONS",
    headers: { origin: "http://page.example", "access-control-request-headers": "connect-protocol-version,x-grpc-web" },
  });
  expect(preflight.status).toBe(200);
  const cors = corsOf(preflight) as Record<string, string>;
  expect(cors["access-control-allow-origin"]).toBe("http://page.example");
  const allowed = cors["access-control-allow-headers"].split(", ");
  for (
    const name of ["content-type", "authorization", "connect-protocol-version", "connect-timeout-ms", "x-grpc-web"]
  ) {
    expect(allowed).toContain(name);
  }
  for (const name of ["x-user-agent", "grpc-timeout", "token"]) expect(allowed).toContain(name);
  expect(cors["access-control-expose-headers"].split(", ")).toContain("grpc-status");
  expect(cors["access-control-expose-headers"].split(", ")).toContain("grpc-message");
  expect(preflight.headers.vary).toBe("origin");
  await server.stop();
});

test("every allowed page may send the headers that it asks for, and only one that is named may send credentials", async () => {
  for (const pattern of ["*", "localhost"]) {
    const server = await startDoors(METHODS, { cors: [pattern, "http://page.example"] });
    for (const path of ["/v3/kv/put", "/etcdserverpb.KV/Put", "/kv/a"]) {
      const preflight = async (origin: string) => {
        const headers = { origin, "access-control-request-headers": "b3,sentry-trace,traceparent,x-user" };
        const response = await ask(server.url, path, { method: "OPTIONS", headers });
        if (response.headers["access-control-allow-origin"] !== "*") expect(response.headers.vary).toBe("origin");
        return corsOf(response);
      };
      const matched = await preflight("http://localhost:3000");
      expect(matched["access-control-allow-headers"]).toEndWith(", b3, sentry-trace, traceparent, x-user");
      expect(matched["access-control-allow-credentials"]).toBeUndefined();
      expect(await preflight("http://page.example")).toEqual({
        ...matched,
        "access-control-allow-origin": "http://page.example",
        "access-control-allow-credentials": "true",
      });
    }
    await server.stop();
  }
});

test("a request that names a host not on the whitelist is refused with etcd's explanation", async () => {
  const server = await startDoors(METHODS, { hostWhitelist: ["127.0.0.1", "::1", "etcd.example"] });
  const status = async (host: string) => (await ask(server.url, "/version", { headers: { host } })).status;
  expect(await status("127.0.0.1:2379")).toBe(200);
  expect(await status("etcd.example")).toBe(200);
  expect(await status("[::1]:2379")).toBe(200);
  expect(await status("[::1]")).toBe(421);
  const refused = await ask(server.url, "/v3/kv/put", { method: "POST", headers: { host: "evil.example:80" } });
  expect(refused.status).toBe(421);
  expect(refused.body).toStartWith("\netcd received your request, but the Host header was unrecognized.\n");
  expect(refused.body).toContain('etcd --host-whitelist "evil.example"\n');
  await server.stop();
});

/** The server's default settings. */
const DEFAULTS = { cors: ["own"], hostWhitelist: ["own"], ownHosts: ["etcd.example"] };

const DOORS: readonly (readonly [name: string, path: string, type: string])[] = [
  ["the gateway", "/v3/kv/put", "text/plain"],
  ["Connect", "/etcdserverpb.KV/Put", "application/json"],
  ["gRPC-Web", "/etcdserverpb.KV/Put", "application/grpc-web+proto"],
  ["health", "/health", "text/plain"],
];

test("no door serves a page of another origin", async () => {
  let calls = 0;
  const server = await startDoors([{
    kind: "unary",
    path: "/etcdserverpb.KV/Put",
    handle: (call) => {
      calls++;
      call.reply(new Uint8Array(0));
    },
  }], DEFAULTS);
  const port = String(server.port);
  const foreign = [
    "http://evil.example",
    "null",
    `https://127.0.0.1:${port}`,
    `http://127.0.0.1:${server.port + 1}`,
    "http://127.0.0.1",
    "no origin",
  ];
  for (const [name, path, type] of DOORS) {
    for (const origin of foreign) {
      const headers = { origin, "content-type": type };
      const { status } = await ask(server.url, path, { method: "POST", headers, body: "{}" });
      expect([name, origin, status]).toEqual([name, origin, 403]);
    }
  }
  expect(calls).toBe(0);
  const own = { origin: server.url, "content-type": "text/plain" };
  expect((await ask(server.url, "/v3/kv/put", { method: "POST", headers: own, body: "{}" })).status).toBe(200);
  expect((await ask(server.url, "/v3/kv/put", { method: "POST", body: "{}" })).status).toBe(200);
  expect(calls).toBe(2);
  await server.stop();
});

test("a WebSocket of a page of another origin is refused before its handshake", async () => {
  const server = await startDoors(METHODS, DEFAULTS);
  const open = async (origin: string, host = `127.0.0.1:${server.port}`) => {
    const connection = new RawConnection(server.port);
    connection.send(
      `GET /v3/watch HTTP/1.1\r\nHost: ${host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n${origin}` +
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
    );
    const text = await connection.until((received) => received.includes("\r\n\r\n"));
    connection.socket.destroy();
    return text.slice(9, 12);
  };
  expect(await open("Origin: http://evil.example\r\n")).toBe("403");
  expect(await open("Origin: http://evil.example\r\n", "evil.example")).toBe("421");
  expect(await open(`Origin: ${server.url}\r\n`)).toBe("101");
  expect(await open("")).toBe("101");
  await server.stop();
});

const BROWSER = { "user-agent": "Mozilla/5.0", "accept-language": "en" };

test("over loopback only a browser is held to the server's names, however its page disguises it", async () => {
  const server = await startDoors(METHODS, DEFAULTS);
  const status = async (headers: Record<string, string>) =>
    (await ask(server.url, "/version", { headers: { host: "other.example", ...headers } })).status;
  expect(await status({})).toBe(200);
  expect(await status({ "user-agent": "kube-probe/1.34" })).toBe(200);
  expect(await status({ "user-agent": "node", "accept-language": "*", "sec-fetch-mode": "cors" })).toBe(200);
  expect(await status(BROWSER)).toBe(421);
  expect(await status({ "user-agent": "node", "accept-language": "*" })).toBe(421);
  expect(await status({ "accept-language": "" })).toBe(421);
  expect(await status({ "accept-language": "*", "sec-fetch-mode": "cors", "sec-fetch-site": "same-origin" })).toBe(421);
  expect(await status({ origin: "http://other.example" })).toBe(421);
  await server.stop();
});

test("over loopback a browser names an address, localhost or an advertised name", async () => {
  const server = await startDoors(METHODS, DEFAULTS);
  const status = async (host: string) => (await ask(server.url, "/version", { headers: { host, ...BROWSER } })).status;
  for (
    const host of ["127.0.0.1:2379", "10.0.0.7", "[::1]:2379", "[::1]", "LOCALHOST:1", "localhost", "etcd.example:2379"]
  ) {
    expect([host, await status(host)]).toEqual([host, 200]);
  }
  for (const host of ["evil.example", "evil.example:2379", "localhost.evil.example", "127.0.0.1.evil.example"]) {
    expect([host, await status(host)]).toEqual([host, 421]);
  }
  const refused = await ask(server.url, "/version", { headers: { host: "intranet.example", ...BROWSER } });
  expect(refused.body).toContain('etcd --host-whitelist "own,intranet.example"\n');
  await server.stop();
});

test.each(["intranet.example,own", "intranet.example, own", "own, intranet.example"])(
  "the list of hosts %j adds to what is allowed without one",
  async (list) => {
    const server = await startDoors(METHODS, { ...DEFAULTS, hostWhitelist: list.split(",") });
    const status = async (host: string) =>
      (await ask(server.url, "/version", { headers: { host, ...BROWSER } })).status;
    expect(await status("intranet.example:2379")).toBe(200);
    expect(await status("127.0.0.1:2379")).toBe(200);
    expect(await status("evil.example")).toBe(421);
    await server.stop();
  },
);

test("over the network any name will do, but a page stands only on one of ours", () => {
  const access = new AccessControl(DEFAULTS);
  const caller = { host: "rebound.example:2379", peer: "192.0.2.1:5000", isSecure: false, isBrowser: true };
  expect(access.allowsHost(caller)).toBe(true);
  expect(access.allowsHost({ ...caller, peer: "[::ffff:127.0.0.1]:5000" })).toBe(false);
  expect(access.allowsOrigin(undefined, caller)).toBe(true);
  expect(access.allowsOrigin("http://rebound.example:2379", caller)).toBe(false);
  expect(access.allowsOrigin("http://etcd.example:2379", { ...caller, host: "etcd.example:2379" })).toBe(true);
});

test.each([
  ["own,app.example", "app.example", "https://app.example", true],
  ["own,App.Example", "app.example:443", "https://app.example", true],
  ["*,app.example", "app.example:8443", "https://app.example:8443", true],
  ["own,app.example", "app.example", "https://app.example:8443", false],
  ["own,app.example", "app.example", "http://app.example", false],
  ["own,app.example", "app.example", "https://sub.app.example", false],
  ["own,app.example", "app.example", "null", false],
  ["own,app.example", "127.0.0.1", "https://app.example", false],
  ["app.example,other.example", "app.example", "https://other.example", false],
  ["*", "rebound.example", "https://rebound.example", false],
  ["own", "own", "https://own", false],
])("behind a proxy, with --host-whitelist %s, %s serves a page of %s: %p", async (list, host, origin, isServed) => {
  const server = await startDoors(METHODS, { ...DEFAULTS, hostWhitelist: list.split(",") });
  for (const [name, path, type] of DOORS) {
    const headers = { host, origin, "content-type": type };
    const { status } = await ask(server.url, path, { method: "POST", headers, body: "{}" });
    expect([name, status !== 403 && status !== 421]).toEqual([name, isServed]);
  }
  const connection = new RawConnection(server.port);
  connection.send(
    `GET /v3/watch HTTP/1.1\r\nHost: ${host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nOrigin: ${origin}\r\n` +
      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
  );
  const response = await connection.until((received) => received.includes("\r\n\r\n"));
  connection.socket.destroy();
  expect(response.startsWith("HTTP/1.1 101")).toBe(isServed);
  await server.stop();
});

test("an origin on its scheme's own port is found on the list with the port or without", () => {
  const access = new AccessControl({ ...DEFAULTS, cors: ["https://page.example:443"] });
  const caller = { host: "etcd.example", peer: "192.0.2.1:5000", isSecure: false, isBrowser: true };
  expect(access.allowsOrigin("https://page.example", caller)).toBe(true);
  expect(access.allowsOrigin("http://page.example", caller)).toBe(false);
});

test("a scheme that a client of HTTP/2 claims does not spare it the whitelist", async () => {
  const server = await startDoors(METHODS, { hostWhitelist: ["etcd.example"] });
  const client = connect(server.url);
  for (const scheme of ["http", "https"]) {
    const status = await new Promise((resolve, reject) => {
      const call = client.request({ ":path": "/version", ":scheme": scheme, ":authority": "evil.example" });
      call.on("response", (headers) => resolve(headers[":status"]));
      call.on("error", reject);
      call.resume();
    });
    expect([scheme, status]).toEqual([scheme, 421]);
  }
  client.destroy();
  await server.stop();
});

test('"localhost" in the list stands for pages from loopback on any port, and for no others', async () => {
  const server = await startDoors(METHODS, { cors: ["localhost"] });
  const statusFor = async (origin: string) => (await ask(server.url, "/version", { headers: { origin } })).status;
  for (const origin of ["http://localhost:5173", "https://app.localhost", "http://127.0.0.1:3000", "http://[::1]:80"]) {
    expect([origin, await statusFor(origin)]).toEqual([origin, 200]);
  }
  for (const origin of ["http://localhost.example", "http://127.0.0.1.example", "http://notlocalhost", "null"]) {
    expect([origin, await statusFor(origin)]).toEqual([origin, 403]);
  }
  await server.stop();
});

test.each([
  ["https://*.example.com", "https://app.example.com", true],
  ["https://*.example.com", "https://a.b-c.d.example.com", true],
  ["https://*.Example.com:443", "https://app.example.com", true],
  ["http://*.example.com:8080", "http://app.example.com:8080", true],
  ["http://*.example.com:8080", "http://app.example.com", false],
  ["http://*.example.com:8080", "http://app.example.com:80801", false],
  ["https://*.example.com", "https://app.example.com:8443", false],
  ["https://*.example.com", "http://app.example.com", false],
  ["https://*.example.com", "https://example.com", false],
  ["https://*.example.com", "https://.example.com", false],
  ["https://*.example.com", "https://notexample.com", false],
  ["https://*.example.com", "https://app.example-com", false],
  ["https://*.example.com", "https://app.example.community", false],
  ["https://*.example.com", "https://app.example.com.other.example", false],
  ["https://*.example.com", "https://other.example/.example.com", false],
  ["https://*.example.com", "https://*.example.com", false],
  ["https://*.example.com", "null", false],
  ["web+my-app://*.example.com", "web+my-app://a.example.com", true],
])("--cors %s serves a page of %s: %p, and never with credentials", async (pattern, origin, isServed) => {
  const server = await startDoors(METHODS, { cors: [pattern] });
  for (const method of ["OPTIONS", "GET"]) {
    const { status, headers } = await ask(server.url, "/version", { method, headers: { origin } });
    expect([status, headers["access-control-allow-origin"], headers.vary])
      .toEqual(isServed ? [200, origin, "origin"] : [403, undefined, undefined]);
    expect(headers["access-control-allow-credentials"]).toBeUndefined();
  }
  await server.stop();
});

test("a page may read every response header that its protocol defines, also those of an error", async () => {
  const server = await startDoors(METHODS, { cors: ["https://*.example.com"] });
  const rpc = [
    ...["grpc-status", "grpc-message", "grpc-status-details-bin", "grpc-encoding", "grpc-accept-encoding"],
    ...["content-encoding", "accept-encoding", "connect-content-encoding", "connect-accept-encoding", "retry-after"],
  ];
  for (
    const [path, type, names] of [
      ["/etcdserverpb.KV/Put", "application/json", rpc],
      ["/etcdserverpb.KV/Put", "application/grpc-web+proto", rpc],
      ["/etcdserverpb.KV/Put", "text/plain", rpc],
      ["/kv/a", "text/plain", ["etag", "retry-after"]],
    ] as const
  ) {
    const headers = { origin: "https://app.example.com", "content-type": type };
    const exposed = corsOf(await ask(server.url, path, { method: "POST", headers, body: "{}" }));
    expect(String(exposed["access-control-expose-headers"]).split(", ")).toEqual(expect.arrayContaining([...names]));
  }
  await server.stop();
});

test.each([[403, { origin: "http://evil.example" }], [421, { host: "evil.example", ...BROWSER }]])(
  "a refusal with status %d is not cached",
  async (expected, given) => {
    const server = await startDoors(METHODS, DEFAULTS);
    for (const path of ["/etcdserverpb.KV/Put", "/v3/kv/put", "/kv/a", "/health"]) {
      for (const method of ["OPTIONS", "GET", "HEAD", "POST"]) {
        const response = await ask(server.url, path, { method, headers: given });
        expect([method, path, response.status, response.headers["cache-control"], corsOf(response)])
          .toEqual([method, path, expected, "no-store", {}]);
      }
    }
    await server.stop();
  },
);

test('names the entries of --cors whose "*" can match no origin', () => {
  const unusable = ["https://app.*.example.com", "https://*example.com", "https://*.*.example.com", "https://*:443"];
  const cors = ["*", "own", "https://app.example.com", "https://*.example.com:443", ...unusable];
  expect(new AccessControl({ cors, hostWhitelist: [], ownHosts: [] }).unusablePatterns).toEqual(unusable);
});

test.each([
  "capacitor://localhost",
  "chrome-extension://abc",
  "safari-web-extension://0A-1B",
  "app://.",
  "file://",
  "http://[::1]:81",
])("the advised flag allows %s, and no other origin", (origin) => {
  const cors = readOrigins(JSON.parse(foreignOriginText(origin).split("--cors ")[1]));
  const access = new AccessControl({ cors, hostWhitelist: [], ownHosts: [] });
  const allows = (origin: string) => access.allowsOrigin(origin, { host: "localhost", isSecure: false });
  expect([origin, `${origin}1`, `x${origin}`, "null", ""].filter(allows)).toEqual([origin]);
});

test.each(["null", "https://a/path", "app://a b", "https://", "app://a,b"])(
  "%s is neither advised nor accepted",
  (text) => {
    expect(foreignOriginText(text)).not.toContain('--cors "');
    expect(() => readOrigins(text)).toThrow();
  },
);
