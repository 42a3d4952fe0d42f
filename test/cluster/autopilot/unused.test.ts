/** What the log of a real member proves about its use, after a restart. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { isUnused } from "../../../src/cluster/autopilot/sides.ts";
import type { OpenedData } from "../../../src/cluster/membership/mod.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { TestMember } from "../../harness/member.ts";

test.each<[string, boolean, (server: TestMember) => Promise<unknown>]>([
  ["a read", true, (server) => server.call(KV.method.range, { key: utf8("key") })],
  ["a key", false, (server) => server.call(KV.method.put, { key: utf8("key") })],
  ["a user", false, (server) => server.call(Auth.method.userAdd, { name: "app", options: { noPassword: true } })],
  ["a role", false, (server) => server.call(Auth.method.roleAdd, { name: "app" })],
  ["a lease that was revoked", false, async (server) => {
    await server.call(Lease.method.leaseGrant, { ID: 1n, TTL: 100n });
    await server.call(Lease.method.leaseRevoke, { ID: 1n });
  }],
])("after %s, a lone member is unused: %p", async (_, expected, use) => {
  const server = await TestMember.start();
  await use(server);
  await server.stop();
  const verdicts: boolean[] = [];
  const admit = (data: OpenedData): Promise<void> => {
    verdicts.push(isUnused(data.standing()));
    return Promise.resolve();
  };
  const restarted = await TestMember.start({ disk: server.disk, clock: server.clock, member: { admit } });
  await restarted.stop();
  expect(verdicts).toEqual([expected]);
});
