import { expect, test } from "bun:test";
import { once } from "node:events";
import { existsSync, mkdtempSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Budget } from "../../../src/transport/admission/budget.ts";
import { HTTP_REQUEST_COST } from "../../../src/http/exchange/mod.ts";
import { ClientServer, ConnectionLimit, Listener, ListenError } from "../../../src/http/mod.ts";
import type { Http1Rules } from "../../../src/transport/http1/mod.ts";
import type { Method } from "../../../src/transport/rpc/call/call.ts";
import { systemClock, systemNetwork } from "../../../src/io/system/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { unsentLimit } from "../../io/system/net/socket_options.ts";
import { appOf, ask, http1Of, RawConnection, startDoors, tcpUrl } from "../support.ts";
import { until } from "../../harness/until.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

/** HTTP/1.1 alone, on a port of its own. */
async function startHttp1(
  answer: (request: Request) => Response,
  rules: Partial<Http1Rules>,
  clock = systemClock,
): Promise<{ port: number; stop: () => Promise<void> }> {
  const http1 = http1Of(appOf(({ req }) => answer(req.raw)), rules, clock);
  const sockets = await systemNetwork.listen({ host: "127.0.0.1", port: 0 }, {
    onStream: (stream) => http1.serve(stream, new Uint8Array(0)),
    onStreamClosed: () => {},
  });
  const stop = async () => {
    sockets.close();
    await http1.stop(0);
  };
  return { port: Number(sockets.address.split(":")[1]), stop };
}

const GET = "GET /version HTTP/1.1\r\nHost: x\r\n\r\n";

testWith([LINUX], "the kernel queues little ahead of a client's next watch event", async () => {
  const server = await startDoors([]);
  const socket = connect(server.port, "127.0.0.1");
  socket.write(GET);
  await once(socket, "data");
  expect(unsentLimit(server.port, socket.localPort!)).toBe(256 * 1024);
  socket.destroy();
  await server.stop();
});

test("one connection serves many requests, also sent at once, with bodies of either form", async () => {
  const server = await startDoors([]);
  const connection = new RawConnection(server.port);
  connection.send(GET + GET);
  await connection.until((text) => text.split("etcdserver").length === 3);
  connection.send(`POST /health HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n${GET}`);
  const text = await connection.until((received) => received.split("etcdserver").length === 4);
  expect(text.match(/HTTP\/1\.1 (\d+)/g)).toEqual(["HTTP/1.1 200", "HTTP/1.1 200", "HTTP/1.1 405", "HTTP/1.1 200"]);
  expect(connection.isClosed).toBe(false);
  await server.stop();
});

test("a request that is refused before it is all there leaves the connection to the next", async () => {
  const server = await startDoors([]);
  const connection = new RawConnection(server.port);
  const body = "x".repeat(50_000);
  connection.send(`POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: ${2 * body.length}\r\n\r\n${body}`);
  await connection.until((text) => text.includes("405"));
  // A slow link: the rest of the body arrives long after the response.
  await new Promise((resolve) => setTimeout(resolve, 700));
  connection.send(body + GET);
  expect(await connection.until((text) => text.includes("etcdserver"))).toContain("etcdserver");
  await server.stop();
});

test("requests sent at once are answered one after the other, as fast as the client reads", async () => {
  const size = 256 * 1024;
  let served = 0;
  const { port, stop } = await startHttp1(({ url }) => {
    if (url.endsWith("/other")) return new Response("other");
    served++;
    return new Response(new Uint8Array(size));
  }, {});
  const greedy = new RawConnection(port);
  greedy.socket.pause();
  greedy.send("GET /large HTTP/1.1\r\nHost: x\r\n\r\n".repeat(1000));
  // Later requests are served meanwhile.
  for (let i = 0; i < 20; i++) expect((await ask(`http://127.0.0.1:${port}`, "/other")).body).toBe("other");
  // Some responses fit in the kernel's buffers.
  expect(served).toBeGreaterThan(0);
  expect(served).toBeLessThan(200);
  const servedUnread = served;
  greedy.socket.resume();
  await greedy.until((text) => text.length > (servedUnread + 10) * size);
  expect(served).toBeGreaterThan(servedUnread);
  greedy.socket.destroy();
  await stop();
});

test("what requests count in the budget is given back, also of those that were never answered", async () => {
  const doors = await startDoors([{ kind: "unary", path: "/etcdserverpb.KV/Put", handle: () => {} }]);
  const put = "POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}";
  const connection = new RawConnection(doors.port);
  connection.send(put + put + put);
  while (doors.budget.used < HTTP_REQUEST_COST) await new Promise((resolve) => setTimeout(resolve, 5));
  connection.socket.resetAndDestroy();
  while (doors.budget.used > 0) await new Promise((resolve) => setTimeout(resolve, 5));
  await doors.stop();
});

test("a client whose handshake is under way when the listener closes is not served any more", async () => {
  const authority = await Authority.create("authority");
  const identity = await authority.issue("server");
  const [asked, policyCheck] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const listener = await Listener.open({ ...tcpUrl(0), scheme: "https" }, {
    traffic: "grpc+http",
    limit: new ConnectionLimit(10),
    network: systemNetwork,
    security: {
      server: (offer) => ({
        ...offer,
        requiresCertificate: false,
        settings: () => ({ ...identity, versionMin: "1.2", versionMax: "1.3" }),
        admit: () => {
          asked.resolve();
          return policyCheck.promise;
        },
        refused() {},
      }),
    },
  });
  let served = 0;
  listener.accept({ serve: () => void served++ });
  const socket = connectTls({ port: Number(listener.address.split(":")[1]), rejectUnauthorized: false });
  const closed = new Promise<void>((resolve) => socket.on("close", () => resolve()));
  socket.on("error", () => {});
  socket.write(GET);
  await asked.promise;
  listener.close();
  policyCheck.resolve();
  await closed;
  expect(served).toBe(0);
});

test("connections beyond the bound are told why and closed, until others have gone", async () => {
  let refused = 0;
  const opened = await ClientServer.open({
    network: systemNetwork,
    urls: [tcpUrl(0)],
    httpUrls: [],
    budget: new Budget(undefined, { connectionsMax: 2 }),
    onConnectionRefused: () => refused++,
  });
  const server = await startDoors([], {}, [], [], opened);
  const answers = async () => {
    const connection = new RawConnection(server.port);
    connection.send(GET);
    const text = await connection.until((received) => received.includes("etcdserver"));
    return { connection, hasResponded: text.includes("etcdserver") };
  };
  const first = await answers();
  const second = await answers();
  expect([first.hasResponded, second.hasResponded]).toEqual([true, true]);
  expect((await answers()).connection.text).toMatch(/^HTTP\/1.1 503 [^]*--max-connections/);
  expect(refused).toBe(1);
  first.connection.socket.destroy();
  let hasResponded = false;
  while (!hasResponded) hasResponded = (await answers()).hasResponded;
  await server.stop();
});

test("the first bytes may come one by one", async () => {
  const server = await startDoors([]);
  const connection = new RawConnection(server.port);
  connection.socket.setNoDelay(true);
  for (const byte of "PUT /health HTTP/1.1\r\nHost: x\r\n\r\n") {
    connection.send(byte);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
  expect(await connection.until((text) => text.includes("\r\n\r\n"))).toStartWith("HTTP/1.1 405");
  await server.stop();
});

test("a client that has sent its last byte still gets its answer", async () => {
  const server = await startDoors([]);
  const connection = new RawConnection(server.port);
  connection.socket.end(GET);
  expect(await connection.closed()).toContain("etcdserver");
  await server.stop();
});

test("HTTP/2 without TLS meets the same application", async () => {
  const server = await startDoors([]);
  const client = connectHttp2(server.url);
  const answer = await new Promise<string>((resolve, reject) => {
    const stream = client.request({ ":path": "/version" });
    let body = "";
    stream.on("data", (bytes: Uint8Array) => body += new TextDecoder().decode(bytes));
    stream.on("end", () => resolve(body));
    stream.on("error", reject);
  });
  expect(answer).toContain("etcdserver");
  client.destroy();
  await server.stop();
});

test("an upgrade that is not spoken here is answered as the plain request it is", async () => {
  const server = await startDoors([]);
  const connection = new RawConnection(server.port);
  connection.send(
    "GET /version HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: \r\n\r\n",
  );
  expect(await connection.until((text) => text.endsWith("}"))).toMatch(/^HTTP\/1\.1 200 [^]*etcdserver/);
  await server.stop();
});

test("what is not HTTP, and a header block without end, are refused and closed", async () => {
  const server = await startDoors([]);
  const garbage = new RawConnection(server.port);
  garbage.send("\x16\x03\x01 hello\r\n\r\n");
  expect(await garbage.closed()).toStartWith("HTTP/1.1 400 Bad Request");
  const endless = new RawConnection(server.port);
  endless.send(`GET / HTTP/1.1\r\nHost: x\r\nX: ${"a".repeat(200_000)}`);
  expect(await endless.closed()).toStartWith("HTTP/1.1 431 Request Header Fields Too Large");
  expect((await ask(server.url, "/version")).status).toBe(200);
  await server.stop();
});

test("a connection that does not finish its header block is closed in time, and an idle one is not", async () => {
  let nowMs = 0;
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  const { port, stop } = await startHttp1(() => new Response("yes"), { headMs: 100 }, clock);
  const passTimeUntilClosed = (connection: RawConnection) =>
    until(() => {
      nowMs += 50;
      return connection.isClosed;
    });
  const idle = new RawConnection(port);
  idle.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  await idle.until((text) => text.includes("yes"));
  for (let i = 0; i < 2; i++) {
    const slow = new RawConnection(port);
    slow.send("GET / HTTP/1.1\r\nHost: x\r\n");
    await passTimeUntilClosed(slow);
    expect(slow.text).toBe("");
  }
  expect(idle.isClosed).toBe(false);
  idle.send("GET / HTTP/1.1\r\n");
  await passTimeUntilClosed(idle);
  await stop();
});

test("localhost is 127.0.0.1, and cleartext is not served where TLS was asked for", async () => {
  const doors = await startDoors([], {}, [tcpUrl(0, "localhost")]);
  expect(doors.server.addresses[0].address).toStartWith("127.0.0.1:");
  await doors.stop();
  const secure = { ...tcpUrl(0), scheme: "https" as const };
  await expect(ClientServer.open({ network: systemNetwork, urls: [secure], httpUrls: [] })).rejects.toThrow("TLS");
});

test("a socket that cannot be opened is one line with its reason, and leaves nothing open", async () => {
  const server = await startDoors([]);
  const open = ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0), tcpUrl(server.port)], httpUrls: [] });
  const error = await open.then(() => undefined, (reason: unknown) => reason as ListenError);
  expect(error).toBeInstanceOf(ListenError);
  expect(error!.message).toStartWith(`cannot listen on http://127.0.0.1:${server.port}: address already in use`);
  expect(error!.message).not.toContain("\n");
  await expect(ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0, "203.0.113.7")], httpUrls: [] })).rejects
    .toThrow(
      "this machine has no such address",
    );
  const missing = { ...tcpUrl(0), scheme: "unix" as const, text: "unix:///nowhere/x", path: "/nowhere/x" };
  await expect(ClientServer.open({ network: systemNetwork, urls: [missing], httpUrls: [] })).rejects.toThrow(
    "cannot listen on unix:///nowhere/x",
  );
  await server.stop();
});

test("a Unix socket serves the same, over one that was left behind, and its peer has no address", async () => {
  const path = join(mkdtempSync(join(tmpdir(), "keelson-")), "client.sock");
  let peer = "";
  const methods: Method[] = [{
    kind: "unary",
    path: "/etcdserverpb.KV/Put",
    handle: (call) => {
      peer = call.peer;
      call.reply(new Uint8Array(0));
    },
  }];
  const url = { scheme: "unix" as const, text: `unix://${path}`, host: "", port: "", path };
  for (let round = 0; round < 2; round++) {
    const doors = await startDoors(methods, {}, [url]);
    const status = await new Promise<number>((resolve, reject) => {
      const call = httpRequest({ socketPath: path, path: "/v3/kv/put", method: "POST", agent: false }, (answer) => {
        answer.resume();
        resolve(answer.statusCode!);
      });
      call.on("error", reject);
      call.end("{}");
    });
    expect([status, peer, existsSync(path)]).toEqual([200, "@", true]);
    await doors.stop();
  }
});

test("with HTTP addresses of their own, the others serve gRPC alone", async () => {
  const doors = await startDoors([], {}, [tcpUrl(0)], [tcpUrl(0)]);
  const [grpc, http] = doors.server.addresses;
  expect([grpc.traffic, http.traffic]).toEqual(["grpc", "http"]);
  expect((await ask(`http://${http.address}`, "/version")).status).toBe(200);
  const refused = new RawConnection(Number(grpc.address.split(":")[1]));
  refused.send(GET);
  expect(await refused.closed()).toBe("");
  const preface = new RawConnection(Number(http.address.split(":")[1]));
  preface.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0");
  expect(await preface.closed()).toBe("");
  const settings = new RawConnection(Number(grpc.address.split(":")[1]));
  settings.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0");
  expect((await settings.until((text) => text.length >= 9)).charCodeAt(3)).toBe(4);
  await doors.stop();
});

test("nobody is served before the start, and then those who waited are", async () => {
  const server = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  const early = new RawConnection(Number(server.addresses[0].address.split(":")[1]));
  early.send(GET);
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(early.text).toBe("");
  await startDoors([], {}, undefined, undefined, server);
  expect(await early.until((text) => text.includes("etcdserver"))).toStartWith("HTTP/1.1 200");
  await server.stop(0);
});

test("a stop lets what was asked be answered, and closes idle connections", async () => {
  let answer: (() => void) | undefined;
  const methods: Method[] = [{
    kind: "unary",
    path: "/etcdserverpb.KV/Put",
    handle: (call) => {
      answer = () => call.reply(new Uint8Array(0));
    },
  }];
  const doors = await startDoors(methods);
  const idle = new RawConnection(doors.port);
  idle.send(GET);
  await idle.until((text) => text.includes("etcdserver"));
  const asked = ask(doors.url, "/v3/kv/put", { method: "POST", body: "{}" });
  while (answer === undefined) await new Promise((resolve) => setTimeout(resolve, 5));
  const stopped = doors.server.stop(60_000);
  await idle.closed();
  answer();
  expect((await asked).status).toBe(200);
  await stopped;
});

test("a stop that cuts a response to HTTP/1.0 is an error for its client, and not an orderly end", async () => {
  const endless = () => new ReadableStream({ start: (controller) => controller.enqueue(Buffer.from("a part")) });
  const server = await startHttp1(() => new Response(endless()), {});
  const connection = new RawConnection(server.port);
  const ending = new Promise((resolve) => connection.socket.on("end", () => resolve("end")).on("error", resolve));
  connection.send("GET / HTTP/1.0\r\n\r\n");
  expect(await connection.until((text) => text.endsWith("a part"))).not.toContain("content-length");
  await server.stop();
  expect(await ending).toMatchObject({ code: "ECONNRESET" });
});
