/** The response that a page can read when the transport has no memory for its request. */
import { afterAll, describe, expect, test } from "bun:test";
import { connect as connectHttp2 } from "node:http2";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { ask, type RawAnswer, startDoors } from "../support.ts";

const PAGE = "https://app.example";
const RPC = "/keelson.v1.Watch/Watch";

const full = new Budget(1 << 20);
// Enough for the stream of an HTTP/2 request, and too little for its application.
full.allowancePool.add(full.allowancePool.limit - 8192);
const lacksMemory = await startDoors([], { cors: [PAGE], budget: full });
const lacksConnections = await startDoors([], { cors: [PAGE], budget: new Budget(undefined, { connectionsMax: 0 }) });
afterAll(() => Promise.all([lacksMemory.stop(), lacksConnections.stop()]));

const askHttp2: typeof ask = (url, path, { method, headers } = {}) => {
  const session = connectHttp2(url);
  const stream = session.request({ ":method": method, ":path": path, ...headers });
  return new Promise<RawAnswer>((resolve, reject) => {
    stream.on("error", reject).on("response", (headers) => {
      let body = "";
      stream.on("data", (bytes) => body += bytes);
      stream.on("end", () => resolve({ status: headers[":status"]!, headers: headers as RawAnswer["headers"], body }));
    }).end();
  }).finally(() => session.destroy());
};

describe.each([
  ["a connection", lacksConnections.url, ask, "--max-connections"],
  ["a request of HTTP/1.1", lacksMemory.url, ask, "--max-buffered-bytes"],
  ["a request of HTTP/2", lacksMemory.url, askHttp2, "--max-buffered-bytes"],
])("the refusal of %s", (_, url, send, flag) => {
  test.each([
    ["POST", "/v3/watch", {}, 503, /^\{"code":\d+,/],
    ["POST", "/etcdserverpb.KV/Put", { "content-type": "application/proto" }, 503, /^\{"code":"/],
    ["POST", RPC, { "content-type": "application/connect+proto" }, 200, /^.\0\0..\{"error":/s],
    ["POST", RPC, { "content-type": "application/grpc-web+proto" }, 200, /grpc-status: /],
    ["GET", "/kv/a", {}, 503, /"status":503/],
    ["GET", "/kv/a?watch", { accept: "text/event-stream" }, 200, /^event: interrupted\n/],
  ])("names the flag to %s %s %j", async (method, path, headers, status, form) => {
    const response = await send(url, path, { method, headers: { origin: PAGE, ...headers } });
    expect(response).toMatchObject({ status, headers: { "access-control-allow-origin": PAGE } });
    expect(response.headers["access-control-expose-headers"]).toContain("retry-after");
    expect(response.body).toMatch(form);
    expect(response.body).toContain(flag);
  });

  test("passes the preflight of an allowed page only", async () => {
    const allowed = await send(url, RPC, { method: "OPTIONS", headers: { origin: PAGE } });
    expect([allowed.status, allowed.headers["access-control-allow-origin"]]).toEqual([200, PAGE]);
    const other = await send(url, RPC, { method: "OPTIONS", headers: { origin: "https://other.example" } });
    expect(other.headers["access-control-allow-origin"]).toBeUndefined();
  });
});

test.each([lacksConnections.url, lacksMemory.url])(
  "a page's WebSocket to the gateway is told why it is refused",
  async (url) => {
    const socket = new WebSocket(`${url.replace("http", "ws")}/v3/watch`, ["Bearer", "t"]);
    let line = "";
    socket.onmessage = ({ data }) => line = data;
    expect(await new Promise((resolve) => socket.onclose = ({ code }) => resolve(code))).toBe(1013);
    expect(JSON.parse(line).error.message).toContain("--max-");
  },
);

test.each([
  ["127.0.0.1", { connectionsMax: 9 }, 6, "(this address's share of --max-connections)"],
  ["192.0.2.1", { connectionsMax: 1 }, 1, "(--max-connections, ulimit -n)"],
  ["192.0.2.1", { connectionsMax: 2, hasGuests: true }, 2, "(the guests' part of --max-connections)"],
])("if %s has filled the limit %j, the refusal names its kind", async (address, limits, count, text) => {
  const budget = new Budget(undefined, limits);
  for (let port = 1; port <= count; port++) budget.tryConnect(`${address}:${port}`);
  const doors = await startDoors([], { budget });
  const { body } = await ask(doors.url, "/kv/a").finally(() => doors.stop());
  expect(body).toContain(text);
});
