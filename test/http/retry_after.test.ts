/** What clients of every door are told when they have to come back later. */
import { expect, test } from "bun:test";
import { Code as ConnectCode, ConnectError, createClient } from "@connectrpc/connect";
import { createConnectTransport, createGrpcTransport, createGrpcWebTransport } from "@connectrpc/connect-node";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { retryAfterMs, tryLater } from "../../src/transport/rpc/call/retry_info.ts";
import type { Method } from "../../src/transport/rpc/call/call.ts";
import { ask, startDoors } from "./support.ts";

const METHOD: Method = {
  kind: "unary",
  path: "/etcdserverpb.KV/Range",
  handle: () => {
    throw tryLater("later", 1230);
  },
};

test("the details say how long to wait", () => {
  for (const waitMs of [1, 999, 1000, 61_230]) expect(retryAfterMs(tryLater("later", waitMs).details)).toBe(waitMs);
  expect(retryAfterMs(undefined)).toBeUndefined();
  expect(retryAfterMs(Uint8Array.of(8, 8))).toBeUndefined();
});

test("every door says when to come back, in the words of its clients", async () => {
  const doors = await startDoors([METHOD]);
  const gateway = await ask(doors.url, "/v3/kv/range", { method: "POST", body: "{}" });
  expect([gateway.status, gateway.headers["retry-after"]]).toEqual([429, "2"]);
  const connect = await ask(doors.url, METHOD.path, {
    method: "POST",
    body: "{}",
    headers: { "content-type": "application/json" },
  });
  expect([connect.status, connect.headers["retry-after"]]).toEqual([429, "2"]);

  const options = { baseUrl: doors.url, httpVersion: "2" as const };
  const transports = [createGrpcTransport(options), createGrpcWebTransport(options), createConnectTransport(options)];
  const waits: (string | null)[] = [];
  for (const transport of transports) {
    const error = await createClient(KV, transport).range({}).catch((reason) => reason as ConnectError) as ConnectError;
    expect(error.code).toBe(ConnectCode.ResourceExhausted);
    expect(error.details).toMatchObject([{ type: "google.rpc.RetryInfo" }]);
    waits.push(error.metadata.get("grpc-retry-pushback-ms") ?? error.metadata.get("retry-after"));
  }
  expect(waits).toEqual(["1230", "2", "2"]);
  await doors.stop();
});
