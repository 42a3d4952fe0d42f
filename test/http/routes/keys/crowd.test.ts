/** Many pages read one prefix at once. */
import { fromBinary } from "@bufbuild/protobuf";
import { expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import { connect } from "node:net";
import { gunzipSync } from "node:zlib";
import { Auth } from "../../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV, RangeRequestSchema, RangeResponseSchema } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { ObserveResponseSchema } from "../../../../src/gen/keelson/v1/watch_pb.ts";
import { encodeUpdate } from "../../../../src/http/routes/keys/updates.ts";
import { StateReads } from "../../../../src/member/facade/state_reads.ts";
import { Budget, BUFFERED_BYTES_MIN, Reservation, Use } from "../../../../src/transport/admission/mod.ts";
import { type Call, pathOf } from "../../../../src/transport/rpc/call/mod.ts";
import { until } from "../../../harness/until.ts";
import { bytes, Client, encode, text } from "../../../processes/client.ts";
import { ask, RawConnection, startServer } from "../../support.ts";

const RANGE = pathOf(KV.method.range);
const RANGE_REQUEST = { key: bytes("app/"), rangeEnd: bytes("app0") };
const BODY = text(encode(RangeRequestSchema, RANGE_REQUEST));
const REQUESTS = {
  EventSource: "GET /kv?prefix=app/&watch HTTP/1.0\r\n\r\n",
  observe: `POST ${RANGE} HTTP/1.0\r\nContent-Type: application/proto\r\nContent-Length: ${BODY.length}\r\n\r\n${BODY}`,
};

/** A member with the smallest budget. With `parked`, its ranges wait there, as a follower's do for a slow leader. */
async function startMember(stateSize: number, parked?: { call: Pick<Call, "isClosed">; resume(): void }[]) {
  const keys = { clusterId: "c1", valueSizeMax: 1 << 20 };
  const budget = new Budget(BUFFERED_BYTES_MIN);
  const server = await startServer({ keys, budget });
  const grpc = await Client.open(server.port);
  await grpc.call(KV.method.put, { key: bytes("app/a"), value: bytes("the end".padStart(stateSize, "v")) });
  const { range } = StateReads.prototype;
  const parking = parked && spyOn(StateReads.prototype, "range").mockImplementation(
    function (this: StateReads, caller, call, request, settle) {
      const kept = structuredClone(request);
      parked.push({ call, resume: () => range.call(this, caller, call, kept, settle) });
    },
  );
  return { ...server, grpc, [Symbol.asyncDispose]: () => (parking?.mockRestore(), grpc.close(), server.stop()) };
}

test.each(
  [["EventSource", 60_000], ["EventSource", 100_000], ["observe", 60_000], ["observe", 100_000]] as const,
)("reads of %s that end at once leave space for another client's watchers: %d bytes", async (kind, size) => {
  const pageCount = 250;
  const parked: Parameters<typeof startMember>[1] = [];
  await using server = await startMember(size, parked);
  const bystander = server.budget.share("10.0.0.1:1");
  const served = new Set<number>();
  expect(new Reservation(bystander, Use.LASTING).tryHold(3 << 20)).toBe(true);
  // Each page counts as another address.
  server.budget.share = (peer) => Budget.prototype.share.call(server.budget, peer.replace(":", "-"));
  const sockets = Array.from({ length: pageCount }, (_, i) => {
    const socket = connect({ host: "127.0.0.1", port: server.port });
    let tail = "";
    socket.write(REQUESTS[kind]);
    return socket.on("data", (data) => (tail = tail.slice(-10) + data).includes("the end") && served.add(i));
  });
  await until(() => parked.length === pageCount);
  const limits = new Set();
  const notePeak = server.budget.notePeak.bind(server.budget);
  server.budget.notePeak = () => (limits.add(bystander.lastingLimit(1024)), notePeak());
  for (const { resume } of parked) resume();
  await until(() => served.size === pageCount || server.budget.refusals.bytes > 0);
  expect([limits, server.budget.refusals.bytes]).toEqual([new Set([undefined]), 0]);
  for (const socket of sockets) socket.destroy();
  await until(() => server.budget.used < bystander.used + 50_000);
});

test("nothing is read for a stream that is refused, and the read of a page that leaves is canceled", async () => {
  const parked: Parameters<typeof startMember>[1] = [];
  await using server = await startMember(100, parked);
  const page = new RawConnection(server.port);
  page.send(REQUESTS.EventSource);
  await until(() => parked.length === 1);
  page.socket.destroy();
  await until(() => parked[0].call.isClosed);

  server.budget.share("10.0.0.1:1").reserve(server.budget.sharedPool.limit);
  const body = expect.stringMatching(/^retry: \d+\nevent: interrupted\n.*TOO_MANY_STREAMS/);
  expect(await ask(server.url, "/kv?prefix=app/&watch")).toMatchObject({ status: 200, body });
  expect(parked).toHaveLength(1);
});

test("states that share their text each have their own revision and values", () => {
  const pageOf = (revision: bigint, middle: string) => {
    const entries = [{ key: bytes("a"), value: bytes("x".repeat(200) + middle + "x".repeat(200)) }];
    return encodeUpdate(Buffer.concat([{ revision }, { entries }].map((part) => encode(ObserveResponseSchema, part))));
  };
  expect(text(pageOf(5n, "A"))).toMatch(/xAx.*"revision":5}\n\n$/);
  expect(text(pageOf(6n, "A"))).toMatch(/xAx.*"revision":6}\n\n$/);
  expect(text(pageOf(6n, "B"))).toMatch(/xBx.*"revision":6}\n\n$/);
});

test("a shared state has the current header, and reaches no caller without the permission", async () => {
  await using server = await startMember(30_000);
  const { grpc, url } = server;
  const headers = { "content-type": "application/proto", "accept-encoding": "gzip" };
  const read = () => ask(url, RANGE, { method: "POST", headers, body: BODY, isBinary: true });
  for (const key of ["other", "other", "app/b"]) {
    await grpc.call(KV.method.put, { key: bytes(key) });
    const response = new Uint8Array(gunzipSync(Buffer.from((await read()).body, "latin1")));
    expect(fromBinary(RangeResponseSchema, response)).toEqual(await grpc.call(KV.method.range, RANGE_REQUEST));
  }
  expect((await ask(url, "/kv?prefix=app/&watch", { lines: 6 })).body).toContain("the end");
  expect((await ask(url, "/kv?prefix=app/&watch", { method: "HEAD" })).status).toBe(200);

  await grpc.call(Auth.method.userAdd, { name: "root", password: "root" });
  await grpc.call(Auth.method.userGrantRole, { user: "root", role: "root" });
  await grpc.call(Auth.method.authEnable, {});
  expect(await read()).toMatchObject({ status: 400, body: expect.stringContaining("user name is empty") });
  for (const method of ["GET", "HEAD"]) {
    expect(await ask(url, "/kv?prefix=app/&watch", { method })).toMatchObject({
      status: 401,
      headers: { "content-type": "application/problem+json", "www-authenticate": "Bearer" },
    });
  }
});
