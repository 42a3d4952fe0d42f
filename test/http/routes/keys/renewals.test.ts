import { afterAll, expect, spyOn, test } from "bun:test";
import { KV } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../../src/gen/etcdserverpb/lease_pb.ts";
import { Maintenance } from "../../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { Namespaces } from "../../../../src/gen/keelson/v1/namespace_pb.ts";
import { StateLeases } from "../../../../src/member/facade/state_leases.ts";
import { Budget, BudgetShare } from "../../../../src/transport/admission/mod.ts";
import { bytes, Client } from "../../../processes/client.ts";
import { gateway } from "../../../processes/gateway.ts";
import { ask, startServer } from "../../support.ts";

const keys = { clusterId: "c1", valueSizeMax: 1 << 20 };
const budget = new Budget(undefined, { requestsMax: 1e9 });
const server = await startServer({ keys, budget });
const grpc = await Client.open(server.port);
afterAll(async () => {
  grpc.close();
  await server.stop();
});

const put = async (target: string, { url } = server) =>
  String((await ask(url, `/kv/${target}`, { method: "PUT", body: "me" })).headers.etag);
const renew = (key: string, etag: string, { url } = server, headers = {}) =>
  ask(url, `/kv/${key}?renew`, { method: "POST", headers: { ...headers, "if-match": etag } });
const raftIndex = async () => (await grpc.call(Maintenance.method.status, {})).raftIndex;
const LOST = { status: 412, body: expect.stringContaining("KEY_NOT_RENEWED") };

test("a renewal is a keep-alive of the key's lease, keeps its ETag, and costs no entry", async () => {
  const etag = await put("a?ttl=1h");
  const index = await raftIndex();
  using keepAlive = spyOn(StateLeases.prototype, "renew");
  expect(await renew("a", etag)).toMatchObject({ status: 204, headers: { etag } });
  const { kvs: [{ lease }] } = await grpc.call(KV.method.range, { key: bytes("a") });
  expect([keepAlive.mock.calls.map(([, id]) => id), await raftIndex()]).toEqual([[lease], index]);
});

test("a key that is missing, has another ETag or has no TTL is not renewed", async () => {
  const old = await put("b?ttl=1h");
  const etag = await put("b?ttl=1h");
  using keepAlive = spyOn(StateLeases.prototype, "renew");
  for (const other of [old, etag.replace("c1", "c2"), etag.replace(/\w+"/, '0"')]) {
    expect(await renew("b", other)).toMatchObject(LOST);
  }
  expect(await renew("missing", etag)).toMatchObject(LOST);
  expect(await renew("b", await put("b"))).toMatchObject(LOST);
  expect(keepAlive).not.toBeCalled();
});

test.each<[string, (ID: bigint) => Promise<unknown>]>([
  ["deleted", () => grpc.call(KV.method.deleteRange, { key: bytes("c") })],
  ["replaced", (lease) => grpc.call(KV.method.put, { key: bytes("c"), value: bytes("me"), lease })],
  ["revoked", (ID) => grpc.call(Lease.method.leaseRevoke, { ID })],
])("a lock that is %s while its keep-alive waits is reported as lost", async (_, takeAway) => {
  const etag = await put("c?ttl=1h");
  const original = StateLeases.prototype.renew;
  using keepAlive = spyOn(StateLeases.prototype, "renew");
  keepAlive.mockImplementation(function (this: StateLeases, ...args) {
    void takeAway(args[1]).then(() => original.apply(this, args));
  });
  expect(await renew("c", etag)).toMatchObject(LOST);
});

test("rate limits neither refuse nor count a renewal, and still refuse everything else", async () => {
  const etag = await put("team/lock?ttl=1h");
  const limits = { requestsPerSecond: 1n };
  await grpc.call(Namespaces.method.create, { name: bytes("team"), prefix: bytes("team/"), limits });
  using admitRequest = spyOn(BudgetShare.prototype, "admitRequest");
  using add = spyOn(budget.requests, "add");
  admitRequest.mockReturnValue({ limit: "requests", flag: "--max-requests-per-second", waitMs: 1 });
  for (let i = 0; i < 10; i++) expect((await renew("team/lock", etag)).status).toBe(204);
  expect(add).not.toBeCalled();
  expect((await ask(server.url, "/kv/team/lock")).status).toBe(429);
});

test("a renewal needs a user who may read and write the key, even if it is public", async () => {
  const own = await startServer({ keys }, { guestRole: "READ" });
  const etag = await put("lock?ttl=1h", own);
  const names = ["READ", "WRITE", "READWRITE"];
  for (const name of names) {
    await gateway(own.url, "auth/role/add", { name });
    await gateway(own.url, "auth/role/grant", { name, perm: { permType: name, key: btoa("lock") } });
  }
  for (const name of ["root", ...names]) {
    await gateway(own.url, "auth/user/add", { name, password: name });
    await gateway(own.url, "auth/user/grant", { user: name, role: name });
  }
  await gateway(own.url, "auth/enable", {});
  const statuses = [];
  for (const name of names) {
    const { token } = await gateway<{ token: string }>(own.url, "auth/authenticate", { name, password: name });
    statuses.push((await renew("lock", etag, own, { authorization: token })).status);
  }
  expect(statuses).toEqual([403, 403, 204]);
  expect((await ask(own.url, "/kv/lock")).status).toBe(200);
  for (const each of [etag, '"c1-1-0"']) expect((await renew("lock", each, own)).status).toBe(401);
  await own.stop();
});
