import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, constants } from "node:http2";
import { conditionOf } from "../../../src/base/conditions/condition.ts";
import { ClientServer } from "../../../src/http/mod.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import { until } from "../../harness/until.ts";
import { loopbackSecurity, startDoors, tcpUrl, type TestServer } from "../support.ts";

let server: TestServer | undefined;

const AWAY = { message: "out of service", details: undefined, unableMs: 0, turnsAway: true };

afterEach(() => server?.stop());

test("a member that serves nobody sends its gRPC clients away, and answers about its health", async () => {
  server = await startDoors([]);
  const { url } = server;
  const before = connect(url);
  await once(before, "remoteSettings");
  const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Put", "content-type": "application/grpc" };
  const call = before.request(headers, { endStream: true });
  const goaway = once(before, "goaway");
  server.server.setOutage(AWAY);
  await new Promise((resolve) => call.once("error", resolve));
  expect(call.rstCode).toBe(constants.NGHTTP2_REFUSED_STREAM);
  expect((await goaway)[0]).toBe(0);
  const during = connect(url);
  during.on("error", () => {});
  await once(during, "close");
  expect((await fetch(`${url}/livez`)).status).toBe(200);
  server.server.setOutage(undefined);
  const after = connect(url);
  await once(after, "remoteSettings");
  after.close();
});

test("over TLS, it sends no SETTINGS to a client that waits for them, and serves one that asks at once", async () => {
  const { ca, security } = await loopbackSecurity();
  const urls = [{ ...tcpUrl(0), scheme: "https" as const }];
  const opened = await ClientServer.open({ network: systemNetwork, urls, httpUrls: [], security });
  opened.setOutage(AWAY);
  server = await startDoors([], {}, urls, [], opened);
  const url = `https://127.0.0.1:${server.port}`;
  const waiting = connect(url, { ca });
  const probe = connect(url, { ca });
  let hasSettings = false;
  waiting.on("error", () => {}).on("remoteSettings", () => hasSettings = true);
  const closed = new Promise((resolve) => waiting.on("close", resolve));
  const [headers] = await once(probe.request({ ":path": "/livez" }).resume(), "response");
  await closed;
  expect([hasSettings, headers[":status"]]).toEqual([false, 200]);
  probe.close();
});

test("over TLS, a gRPC call that comes with the preface is refused, and so is its connection", async () => {
  const { ca, security } = await loopbackSecurity();
  const urls = [{ ...tcpUrl(0), scheme: "https" as const }];
  const opened = await ClientServer.open({ network: systemNetwork, urls, httpUrls: [], security });
  opened.setOutage(AWAY);
  server = await startDoors([], {}, urls, [], opened);
  const eager = connect(`https://127.0.0.1:${server.port}`, { ca });
  const goaway = once(eager, "goaway");
  const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Range", "content-type": "application/grpc" };
  const call = eager.request(headers, { endStream: true });
  await new Promise((resolve) => call.once("error", resolve));
  expect([call.rstCode, (await goaway)[0]]).toEqual([constants.NGHTTP2_REFUSED_STREAM, 0]);
  eager.close();
});

test("a member that cannot finish its start closes the connections that wait for it", async () => {
  const opened = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  const waiting = connect(`http://${opened.addresses[0].address}`).on("error", () => {});
  await until(() => {
    opened.reportWaiting([conditionOf("STARTING"), conditionOf("FALLING_BEHIND")]);
    return waiting.destroyed;
  }, "the end of the connection");
  await opened.stop(0);
});
