/** Clients that exceed a limit are refused and told when to retry. They keep what other clients rely on. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Watch } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { Health } from "../../../src/gen/grpc/health/v1/health_pb.ts";
import { retryAfterMs } from "../../../src/transport/rpc/call/errors.ts";
import type { RpcError } from "../../../src/transport/rpc/call/call.ts";
import { TestMember } from "../../harness/member.ts";
import { enableAccess, logIn } from "../../harness/users.ts";

const TOO_OFTEN = "8 keelson: rate limit exceeded (--max-client-requests-per-second); retry later";

test("a client that asks too often is refused for as long as it is told, and its leases live on", async () => {
  const server = await TestMember.start({ limits: { clientRequestsMax: 10 } });
  const { ID } = await server.call(Lease.method.leaseGrant, { TTL: 100n });
  const range = { key: utf8("a") };
  let error: string;
  do error = await server.errorOf(KV.method.range, range); while (error === "no error");
  expect(error).toBe(TOO_OFTEN);
  expect(await server.errorOf(Health.method.check, {})).toBe("no error");
  const keepAlive = server.stream(Lease.method.leaseKeepAlive);
  keepAlive.send({ ID });
  expect(await keepAlive.next()).toMatchObject({ TTL: 100n });

  const refusal = await server.call(KV.method.range, range).catch((reason: RpcError) => reason);
  const waitMs = retryAfterMs((refusal as RpcError).details)!;
  expect(waitMs).toBeGreaterThan(0);
  await server.clock.advance(waitMs);
  expect(await server.errorOf(KV.method.range, range)).toBe("no error");
  await server.stop();
});

test("a large answer counts for many requests", async () => {
  const server = await TestMember.start({ limits: { clientRequestsMax: 100 } });
  await server.call(KV.method.put, { key: utf8("a"), value: new Uint8Array(200_000) });
  await server.clock.advance(1000);
  expect(await server.errorOf(KV.method.range, { key: utf8("a") })).toBe("no error");
  expect(await server.errorOf(KV.method.range, { key: utf8("a") })).toBe("no error");
  expect(await server.errorOf(KV.method.range, { key: utf8("a") })).toBe(TOO_OFTEN);
  await server.stop();
});

test("requests count for the user who makes them, not for the connection", async () => {
  const server = await TestMember.start({ limits: { clientRequestsMax: 20 } });
  await enableAccess(server, { ann: ["rw a"], bob: ["rw a"] });
  await server.clock.advance(5000);
  const [ann, bob] = [await logIn(server, "ann"), await logIn(server, "bob")];
  while (await server.errorOf(KV.method.range, { key: utf8("a") }, ann) === "no error");
  expect(await server.errorOf(KV.method.range, { key: utf8("a") }, ann)).toBe(TOO_OFTEN);
  expect(await server.errorOf(KV.method.range, { key: utf8("a") }, bob)).toBe("no error");
  await server.stop();
});

test("guests are refused at half the request rate, while a user of their connection logs in and reads", async () => {
  const server = await TestMember.start({ limits: { requestsMax: 100 }, member: { guestRole: "ann" } });
  await enableAccess(server, { ann: ["rw a"] });
  const range = { key: utf8("a") };
  while (await server.errorOf(KV.method.range, range) === "no error");
  expect(await server.errorOf(KV.method.range, range)).toBe(
    "8 keelson: the limit for guests is reached (--max-requests-per-second); retry later, or log in",
  );
  expect(await server.errorOf(KV.method.put, range)).toBe("3 etcdserver: user name is empty");
  expect(await server.errorOf(KV.method.range, range, await logIn(server, "ann"))).toBe("no error");
  await server.clock.advance(1000);
  expect(await server.errorOf(KV.method.range, range)).toBe("no error");
  await server.stop();
});

test("the watchers of a guest's stream leave memory for a user of the same connection", async () => {
  const server = await TestMember.start({ budget: 1 << 20, member: { guestRole: "ann" } });
  await enableAccess(server, { ann: ["rw a"] });
  const create = { requestUnion: { case: "createRequest", value: { key: utf8("a") } } } as const;
  const guest = server.stream(Watch.method.watch);
  let reason = "";
  while (reason === "") {
    guest.send(create);
    reason = (await guest.next())?.cancelReason ?? "the stream has ended";
  }
  expect(reason).toContain("the guests' part of --max-buffered-bytes");
  const user = server.stream(Watch.method.watch, undefined, await logIn(server, "ann"));
  for (let i = 0; i < 100; i++) {
    user.send(create);
    expect(await user.next()).toMatchObject({ created: true, canceled: false });
  }
  await server.stop();
});
