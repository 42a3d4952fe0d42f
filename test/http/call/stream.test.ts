import { create, toBinary } from "@bufbuild/protobuf";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { afterAll, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { WatchRequestSchema } from "../../../src/gen/keelson/v1/watch_pb.ts";
import type { StreamFormat } from "../../../src/http/call/stream_format.ts";
import { sharedEncoding } from "../../../src/http/call/shared_encoding.ts";
import { Budget } from "../../../src/transport/admission/mod.ts";
import type { StreamCall } from "../../../src/transport/rpc/call/mod.ts";
import { until } from "../../harness/until.ts";
import { ask, HTTP_VERSIONS, RawConnection, startDoors, startServer } from "../support.ts";

function post(path: string, body: string): string {
  return `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

test("equal messages are encoded once per format, and those that differ only in the middle are not confused", () => {
  let count = 0;
  const formats = [1, 2].map((first) =>
    ({ encode: (message) => (count++, Uint8Array.of(first, ...message)) }) as StreamFormat
  );
  const messages = [1, 2, 3].map((id) => new Uint8Array(300).fill(id, 0, 1));
  for (let watcher = 0; watcher < 100; watcher++) {
    const format = watcher % 2;
    const message = messages[watcher % 3];
    expect(sharedEncoding(formats[format], message.slice())).toEqual(Uint8Array.of(format + 1, ...message));
  }
  expect(count).toBe(6);
  expect(sharedEncoding(formats[1], messages[0].slice().fill(9, 150, 151))[151]).toBe(9);
});

let call: StreamCall;
const doors = await startDoors([{
  kind: "server_streaming",
  path: "/v3electionpb.Election/Observe",
  handle: (given) => void (call = given).send(new Uint8Array(0)),
}]);
afterAll(() => doors.stop());

const NEXT = "GET /version HTTP/1.1\r\nHost: x\r\n\r\n";

test.each([0, 7, NEXT.length])(
  "a connection serves the request after a stream, with %d bytes of it sent ahead",
  async (size) => {
    const connection = new RawConnection(doors.port);
    connection.send(post("/v3/election/observe", "{}") + NEXT.slice(0, size));
    await connection.until((text) => text.includes("result"));
    // A stream does not count among the short calls.
    if (size === 0) await until(() => doors.budget.allowancePool.used === 0);
    connection.send(NEXT.slice(size));
    await ask(doors.url, "/version");
    call.end();
    expect(await connection.until((text) => text.includes("etcdserver"))).toContain(
      '\r\n{"result":{}}\n\r\n0\r\n\r\nHTTP/1.1 200 ',
    );
    connection.socket.destroy();
    await until(() => doors.budget.used === 0);
  },
);

test("a watch that finds no memory is told which flag to raise, and other streams continue", async () => {
  const server = await startServer({ budget: new Budget(1 << 20) });
  const running: RawConnection[] = [];
  for (;;) {
    const connection = new RawConnection(server.port);
    connection.send(post("/v3/watch", '{"create_request":{"key":"YQ=="}}'));
    const text = await connection.until((text) => text.includes("}\n"));
    if (text.includes("--max-buffered-bytes")) {
      expect(text).toContain("access-control-expose-headers: retry-after");
      break;
    }
    running.push(connection);
  }
  expect(running.length).toBeGreaterThan(50);
  expect(running[0].text).toContain("x-accel-buffering: no");
  // Not even the smallest stream fits among the watches now.
  const restSize = server.budget.lastingLeftSize;
  server.budget.sharedPool.add(restSize);
  await ask(server.url, "/v3/lease/grant", { method: "POST", body: '{"ID":7,"TTL":60}' });
  expect((await ask(server.url, "/v3/lease/keepalive", { method: "POST", body: '{"ID":7}' })).body).toContain(
    '"TTL":"60"',
  );
  server.budget.sharedPool.add(-restSize);
  const value = btoa("v".repeat(3000));
  expect((await ask(server.url, "/v3/kv/put", { method: "POST", body: `{"key":"YQ==","value":"${value}"}` })).status)
    .toBe(200);
  for (const connection of running) expect(await connection.until((text) => text.includes(value))).toContain(value);
  await server.stop();
  await until(() => server.budget.used === 0);
});

test.each(HTTP_VERSIONS)("on %s, every stream tells proxies not to compress or buffer it", async (_, ask) => {
  const server = await startServer({ keys: { clusterId: "c1", valueSizeMax: 1000 } });
  const watch = "/keelson.v1.Watch/Watch";
  const json = encodeEnvelope(0, utf8('{"creates":[{"key":"YQ=="}]}'));
  const binary = encodeEnvelope(
    0,
    toBinary(WatchRequestSchema, create(WatchRequestSchema, { creates: [{ key: utf8("a") }] })),
  );
  for (
    const [path, type, body] of [
      [watch, "application/connect+proto", binary],
      [watch, "application/connect+json", json],
      [watch, "application/grpc-web+proto", binary],
      [watch, "application/grpc-web+json", json],
      [watch, "application/grpc-web-text", Buffer.from(binary).toString("base64")],
      ["/v3/watch", "application/json", '{"create_request":{"key":"YQ=="}}'],
      ["/v3/lease/keepalive", "application/json", '{"ID":1}'],
      ["/kv/a?watch", "", undefined],
    ] as const
  ) {
    const request = { method: body ? "POST" : "GET", headers: { "content-type": type }, body, lines: 0 };
    const { status, headers } = await ask(server.url, path, request);
    expect([path, type, status, headers["cache-control"], headers["x-accel-buffering"]])
      .toEqual([path, type, 200, "no-store, no-transform", "no"]);
  }
  await server.stop();
});
