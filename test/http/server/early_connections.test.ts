import { describe, expect, test } from "bun:test";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { conditionOf } from "../../../src/base/conditions/condition.ts";
import { ClientServer } from "../../../src/http/mod.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import type { Method } from "../../../src/transport/rpc/call/mod.ts";
import { FrameType } from "../../../src/transport/rpc/common/mod.ts";
import { CLIENT_PREFACE } from "../../../src/transport/rpc/http2/mod.ts";
import { delay, until } from "../../harness/until.ts";
import { frame, headerBlock, requestFields } from "../../transport/rpc/peer.ts";
import { askHttp2, loopbackSecurity, RawConnection, type RawRequest, startDoors, tcpUrl } from "../support.ts";

test("before the start only /readyz?verbose is answered, with the reason; the rest is served afterwards", async () => {
  const server = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  const request = (path: string, headers = ""): RawConnection => {
    const connection = new RawConnection(Number(server.addresses[0].address.split(":")[1]));
    connection.send(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`);
    return connection;
  };
  server.reportWaiting([conditionOf("STARTING")]);
  const waiting = [request("/health"), request("/readyz?verbose", "Accept-Language: en\r\n")];
  request("/version").socket.end().destroy();
  const report = await request("/readyz?verbose").closed();
  expect(report).toMatch(/^HTTP\/1.1 503 [^]*\r\n\r\n\[-\]startup failed: waiting for a leader, or catching up\n$/);
  expect(waiting.map(({ text }) => text)).toEqual(["", ""]);

  await startDoors([], {}, undefined, undefined, server);
  for (const connection of waiting) expect(await connection.until((text) => text !== "")).toStartWith("HTTP/1.1 200");
  await server.stop(0);
});

test("a connection that was paused for its long first request is read again after the start", async () => {
  const server = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  server.reportWaiting([conditionOf("STARTING")]);
  const { address } = server.addresses[0];
  const connection = new RawConnection(Number(address.split(":")[1]));
  connection.send(`GET /version HTTP/1.1\r\nHost: localhost\r\nCookie: ${"x".repeat(5000)}`);
  // The member reads the first part of the request while it responds to these.
  for (let i = 0; i < 3; i++) await askHttp2(`http://${address}`, "/readyz?verbose");
  await startDoors([], {}, undefined, undefined, server);
  connection.send("\r\n\r\n");
  expect(await connection.until((text) => text !== "")).toStartWith("HTTP/1.1 200");
  await server.stop(0);
});

test("a request for the reason is answered wherever the network splits it", async () => {
  const server = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  server.reportWaiting([conditionOf("STARTING")]);
  const request = "GET /readyz?verbose HTTP/1.1\r\nHost: localhost\r\n\r\n";
  const reports = await Promise.all(Array.from({ length: request.length - 1 }, async (_, i) => {
    const connection = new RawConnection(Number(server.addresses[0].address.split(":")[1]));
    connection.send(request.slice(0, i + 1));
    await delay(100);
    connection.send(request.slice(i + 1));
    return await connection.closed();
  }));
  for (const report of reports) expect(report).toEndWith("startup failed: waiting for a leader, or catching up\n");
  await server.stop(0);
});

test.each(
  [
    ["/readyz?verbose", "STARTING", undefined],
    ["/readyz", "STARTING", "metrics"],
    ["/readyz", "OTHER_DATA_KEPT", undefined],
  ] as const,
)("%s that arrives before the condition %s is known gets its response then", async (path, code, metrics) => {
  const server = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  const probe = new RawConnection(Number(server.addresses[0].address.split(":")[1]));
  probe.send(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  await delay(100);
  server.reportWaiting([conditionOf("OPENING"), conditionOf(code)], metrics);
  expect(await probe.closed()).toStartWith("HTTP/1.1 503");
  await server.stop(0);
});

const END_HEADERS = 4;

const { ca, security: SECURITY } = await loopbackSecurity();

describe.each(["http", "https"] as const)("over %s", (scheme) => {
  async function open() {
    const security = scheme === "https" ? SECURITY : undefined;
    const urls = [{ ...tcpUrl(0), scheme }];
    const server = await ClientServer.open({ network: systemNetwork, urls, httpUrls: [], security });
    return { server, url: `${scheme}://${server.addresses[0].address}` };
  }

  const askHttp1 = async (url: string, path: string, request: RawRequest) => {
    const response = await fetch(url + path, { ...request, keepalive: false, tls: { ca } } as RequestInit);
    return { status: response.status, body: await response.text() };
  };
  const VERSIONS = [["HTTP/1.1", askHttp1], [
    "HTTP/2",
    (url: string, path: string, request: RawRequest) => askHttp2(url, path, { ...request, ca }),
  ]] as const;

  test.each(VERSIONS)("a probe on %s gets its response from a member that is held or waits", async (_, ask) => {
    const { server, url } = await open();
    for (
      const [code, metrics, path, status, text] of [
        ["OTHER_DATA_KEPT", undefined, "/readyz", 503, "startup failed"],
        ["STARTING", undefined, "/readyz?verbose", 503, "waiting for a leader"],
        ["STARTING", undefined, "/%72eadyz?format=json", 503, '"STARTING"'],
        ["STARTING", "up 1\n", "/readyz", 503, "startup failed"],
        ["STARTING", "up 1\n", "/health", 503, "startup failed"],
        ["STARTING", "up 1\n", "/livez", 200, "ok\n"],
        ["STARTING", "up 1\n", "/metrics", 200, "up 1\n"],
      ] as const
    ) {
      server.reportWaiting([conditionOf(code)], metrics);
      expect(await ask(url, path, { method: "GET" })).toMatchObject({ status, body: expect.stringContaining(text) });
      expect(await ask(url, path, { method: "HEAD" })).toMatchObject({ status, body: "" });
    }
    await server.stop(0);
  });

  test.each(VERSIONS)(
    "a request on %s with a large body waits, and is served whole after the start",
    async (_, ask) => {
      const { server, url } = await open();
      const body = Buffer.alloc(500_000, "0123456");
      server.reportWaiting([conditionOf("STARTING")]);
      const put: Method = {
        kind: "unary",
        path: "/etcdserverpb.KV/Put",
        handle: (call, request) => call.reply(Buffer.from(`is whole: ${body.equals(request)}`)),
      };
      const response = ask(url, put.path, { method: "POST", headers: { "content-type": "application/proto" }, body });
      // The member reads the first request while it responds to these.
      for (let i = 0; i < 3; i++) await ask(url, "/readyz?verbose", {});
      await startDoors([put], {}, undefined, undefined, server);
      expect(await response).toMatchObject({ status: 200, body: "is whole: true" });
      await server.stop(0);
    },
  );

  test("a gRPC client gets no byte, not even SETTINGS, until the start", async () => {
    const { server, url } = await open();
    const address = { host: "127.0.0.1", port: Number(new URL(url).port) };
    server.reportWaiting([conditionOf("OTHER_DATA_KEPT")], "up 1\n");
    const socket = scheme === "http" ? connect(address) : connectTls({ ...address, ca, ALPNProtocols: ["h2"] });
    const received: Buffer[] = [];
    socket.on("error", () => {}).on("data", (bytes: Buffer) => received.push(bytes));
    const fields = requestFields("/etcdserverpb.KV/Put", [["content-type", "application/grpc"]]);
    const frames = [frame(FrameType.SETTINGS, 0, 0), frame(FrameType.PING, 0, 0, new Uint8Array(8))];
    socket.write(
      Buffer.concat([CLIENT_PREFACE, ...frames, frame(FrameType.HEADERS, END_HEADERS, 1, headerBlock(fields))]),
    );
    for (let i = 0; i < 3; i++) await askHttp2(url, "/readyz", { ca });
    expect([received, socket.destroyed]).toEqual([[], false]);
    await startDoors([], {}, undefined, undefined, server);
    expect((await until(() => received[0]))[3]).toBe(FrameType.SETTINGS);
    socket.destroy();
    await server.stop(0);
  });
});
