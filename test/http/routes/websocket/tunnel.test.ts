import { afterAll, expect, test } from "bun:test";
import { TUNNEL_PROTOCOL, TUNNEL_WINDOW_SIZE } from "../../../../src/base/tunnel.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { KeelsonWatch } from "../../../../src/client/messages/mod.ts";
import { connect } from "../../../../src/client/mod.ts";
import { enveloped } from "../../../../src/client/transport.ts";
import { fetchThroughTunnel } from "../../../../src/client/tunnel.ts";
import { until } from "../../../harness/until.ts";
import { startServer } from "../../support.ts";

const server = await startServer({ cors: ["own"] });
const writer = connect(server.url);
afterAll(() => server.stop());

const HEADERS = [["content-type", "application/connect+proto"], ["connect-protocol-version", "1"]];

/** Resolves to a socket that has sent `messages`, and to what it receives. */
async function open(messages: readonly (string | Uint8Array)[], origin?: string) {
  const url = server.url.replace("http", "ws") + KeelsonWatch.watch.path;
  const socket = new WebSocket(url, { protocols: [TUNNEL_PROTOCOL], headers: origin ? { origin } : {} } as never);
  const seen = { status: "", size: 0, closeCode: 0 };
  socket.onmessage = ({ data }) => typeof data === "string" ? seen.status = data : seen.size += data.length;
  socket.onclose = ({ code }) => seen.closeCode = code;
  await new Promise((resolve) => socket.onopen = resolve);
  for (const message of messages) socket.send(message as string);
  return { socket, seen };
}

function watchOf(key: string): Uint8Array {
  return enveloped(KeelsonWatch.watch.request.encode({ creates: [{ key: utf8(key), start_revision: 1n }] }));
}

test("the client's watch delivers several windows of events through a tunnel", async () => {
  using etcd = connect(server.url, {
    fetch: async (url, init) => (await fetchThroughTunnel(new URL(url), init as never))!,
  });
  await using watch = etcd.watch("large");
  await watch.begun;
  for (let count = 1; count <= 8; count++) {
    await writer.put("large", new Uint8Array(TUNNEL_WINDOW_SIZE / 2));
    expect((await watch.next()).value).toMatchObject({ entry: { version: count } });
  }
});

test("the server holds back until the client acknowledges", async () => {
  const { socket, seen } = await open([JSON.stringify(HEADERS), watchOf("held")]);
  const size = TUNNEL_WINDOW_SIZE;
  await writer.put("held", new Uint8Array(size));
  await until(() => seen.size >= size);
  const before = seen.size;
  await writer.put("held", new Uint8Array(size));
  await writer.get("held");
  expect(seen.size).toBe(before);
  socket.send("+");
  await until(() => seen.size > before);
  socket.close();
});

test("a ping and a close are seen while the watch is silent, also after an acknowledgement that was not due", async () => {
  await until(() => server.budget.calls.used === 0);
  const { socket, seen } = await open([JSON.stringify(HEADERS), watchOf("silent"), "+"]);
  await until(() => seen.size > 0);
  let pongCount = 0;
  socket.addEventListener("pong", () => pongCount++);
  (socket as WebSocket & { ping(): void }).ping();
  await until(() => pongCount === 1);
  socket.close();
  await until(() => server.budget.calls.used === 0);
});

test("a page of a foreign origin is refused, whatever headers it sends itself", async () => {
  const headers = JSON.stringify([...HEADERS, ["origin", server.url]]);
  const { seen } = await open([headers, watchOf("a")], "http://other.example");
  await until(() => seen.closeCode !== 0);
  expect(seen.status).toBe("403");
});

test("malformed headers close the tunnel", async () => {
  const { seen } = await open(["not JSON"]);
  await until(() => seen.closeCode !== 0);
  expect(seen).toEqual({ status: "", size: 0, closeCode: 1002 });
});

test("where there is no tunnel, the client is told so, and falls back to fetch", async () => {
  const request = { headers: [], body: new Uint8Array(0), signal: new AbortController().signal };
  expect(await fetchThroughTunnel(new URL("/metrics", server.url), request)).toBeUndefined();
});
