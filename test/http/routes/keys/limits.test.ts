/** One request of keys over plain HTTP is several calls, and counts as one. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { KV } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Namespaces } from "../../../../src/gen/keelson/v1/namespace_pb.ts";
import { BudgetShare } from "../../../../src/transport/admission/mod.ts";
import { RING_SIZE } from "../../../harness/relay.ts";
import { until } from "../../../harness/until.ts";
import { bytes, Client } from "../../../processes/client.ts";
import { ask, RawConnection, startServer } from "../../support.ts";

const server = await startServer({ keys: { clusterId: "c1", valueSizeMax: 1 << 20 } });
const grpc = await Client.open(server.port);
afterAll(async () => {
  grpc.close();
  await server.stop();
});

const put = (target: string, headers = {}, body = "") => ask(server.url, target, { method: "PUT", headers, body });
const leaseCount = async () => (await grpc.call(Lease.method.leaseLeases, {})).leases.length;
const raftIndex = async () => (await grpc.call(Maintenance.method.status, {})).raftIndex;
const limit = (name: string, limits: { leases?: bigint; requestsPerSecond?: bigint }) =>
  grpc.call(Namespaces.method.create, { name: bytes(name), prefix: bytes(`${name}/`), limits });

test.each<[name: string, line: string, header: string, expected: string, leaseChange: number]>([
  ["swap", "PUT /kv/NAME/a", "If-Match: ETAG", " 204 ", 0],
  ["delete", "DELETE /kv/NAME/a", "If-Match: ETAG", " 204 ", -1],
  ["renew", "PUT /kv/NAME/a?ttl=1h", "If-Match: ETAG", " 204 ", 0],
  ["refuse", "PUT /kv/NAME/a?ttl=1h", "If-None-Match: *", " 412 ", 0],
  ["children", "GET /kv?prefix=NAME/&children", "Accept: */*", '"name":"b"', 0],
  ["watch", "GET /kv?prefix=NAME/&watch", "Last-Event-ID: c1--999999", '"deleted":true', 0],
])("the last allowance of a client and of a tenant serves a whole request: %s", async (name, line, ...rest) => {
  const [header, expected, leaseChange] = rest;
  const large = "x".repeat(200_000);
  const { etag } = (await put(`/kv/${name}/a?ttl=1h`, {}, large)).headers;
  await put(`/kv/${name}/b`, {}, large);
  await limit(name, { requestsPerSecond: 1n });
  const before = await leaseCount();
  const connection = new RawConnection(server.port);
  const admitRequest = spyOn(BudgetShare.prototype, "admitRequest").mockReturnValue({
    limit: "requests",
    flag: "--max-requests-per-second",
    waitMs: 1,
  });
  try {
    admitRequest.mockReturnValueOnce(undefined);
    connection.send(`${line.replace("NAME", name)} HTTP/1.0\r\n${header.replace("ETAG", String(etag))}\r\n\r\n`);
    if (name === "watch") {
      await connection.until((text) => /synced|interrupted/.test(text));
      admitRequest.mockReturnValueOnce(undefined);
      await grpc.call(KV.method.deleteRange, { key: bytes("watch/b") });
    }
    expect(await connection.until((text) => text.includes(expected) || text.includes('"status":429'))).toContain(
      expected,
    );
    expect((await ask(server.url, "/kv/next")).status).toBe(429);
  } finally {
    admitRequest.mockRestore();
    connection.socket.destroy();
  }
  expect(await leaseCount()).toBe(before + leaseChange);
});

test("a put with a TTL that its tenant's rate refuses costs no entry", async () => {
  await limit("slow", { requestsPerSecond: 1n });
  const before = await raftIndex();
  const responses = await Promise.all(Array.from({ length: 20 }, (_, i) => put(`/kv/slow/${i}?ttl=1h`)));
  const servedCount = responses.filter(({ status }) => status === 204).length;
  expect([servedCount > 0, servedCount < 20]).toEqual([true, true]);
  expect(await raftIndex() - before).toBe(BigInt(2 * servedCount));
});

test("a lease counts for the tenant of its key, which can renew that key at its limit", async () => {
  await limit("few", { leases: 2n });
  const statuses = [];
  for (const key of ["few/1", "few/2", "few/3", "few/1", "other", "few/2"]) {
    statuses.push((await put(`/kv/${key}?ttl=1h`)).status);
  }
  expect(statuses).toEqual([204, 204, 429, 204, 204, 204]);
});

test("puts with a TTL whose clients leave at any moment keep no lease but the key's", async () => {
  await put("/kv/left?ttl=1h");
  const before = await leaseCount();
  const index = await raftIndex();
  for (let i = 0; i < 30; i++) {
    const connection = new RawConnection(server.port);
    await new Promise((resolve) =>
      connection.socket.write("PUT /kv/left?ttl=1h HTTP/1.1\r\nHost: localhost\r\n\r\n", resolve)
    );
    for (let turn = 0; turn < i; turn++) await new Promise(setImmediate);
    connection.socket.resetAndDestroy();
  }
  await put("/kv/left?ttl=1h");
  expect(await raftIndex() - index).toBeGreaterThan(3n);
  // A front thread cancels all calls of a closed connection: see the limits in src/http/routes/keys/mod.ts.
  if (RING_SIZE === undefined) await until(async () => await leaseCount() === before);
});
