import { expect, test } from "bun:test";
import { conditionOf } from "../../src/base/conditions/condition.ts";
import { ClientServer } from "../../src/http/mod.ts";
import { systemNetwork } from "../../src/io/system/mod.ts";
import { delay } from "../harness/until.ts";
import { RawConnection, startDoors, tcpUrl } from "./support.ts";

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
