/** Ann and bob each have a tenant of their own, and share /teams/common/. */
import { afterEach, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Auth, KV, Lease, Namespaces } from "../../../src/client/messages/mod.ts";
import { prefixRange } from "../../../src/client/mod.ts";
import type { Cluster } from "../../../src/client/rollback/mod.ts";
import type { MemberOptions } from "../../../src/member/mod.ts";
import { methodsOf, simulatedCluster } from "../../client/rollback/simulated.ts";
import { RED, Tenancy } from "../../client/rollback/tenancy.ts";

const BLUE = "/teams/blue/";
const COMMON = "/teams/common/";
let world: Tenancy;
let bob: Cluster;
afterEach(() => world.members.stopAll());

async function start(options: Partial<MemberOptions> = {}): Promise<void> {
  world = await Tenancy.start(1, options);
  await world.call(Auth.userAdd, { name: "bob", password: "secret" });
  for (const [role, prefix, users] of [["common", COMMON, ["ann", "bob"]], ["blue", BLUE, ["bob"]]] as const) {
    await world.call(Auth.roleAdd, { name: role });
    await world.call(Auth.roleGrantPermission, { name: role, perm: { ...prefixRange(utf8(prefix)), permType: 2 } });
    for (const user of users) await world.call(Auth.userGrantRole, { user, role });
  }
  const { clock, machines: [{ running }] } = world.members;
  const { token } = await world.call(Auth.authenticate, { name: "bob", password: "secret" });
  bob = simulatedCluster(methodsOf(running, clock), clock, token);
}

const grant = async (user: Cluster) => (await world.run(user.call(Lease.grant, { TTL: 600n }))).ID;
const put = (user: Cluster, key: string, lease: bigint) => world.run(user.call(KV.put, { key: utf8(key), lease }));

/** Returns each tenant's numbers of own and of shared leases. */
async function counts(): Promise<Record<string, number[]>> {
  const { tenants } = await world.call(Namespaces.usage, {});
  const all = tenants.map(({ prefix, usage }) =>
    [utf8Text(prefix), [usage!.leases, usage!.shared_leases].map(Number)] as const
  );
  return Object.fromEntries(all.filter(([, counts]) => counts.some(Boolean)));
}

test("the lease of a user with one tenant counts for it", async () => {
  await start();
  await world.call(Auth.userRevokeRole, { name: "ann", role: "common" });
  await grant(world.ann);
  expect(await counts()).toEqual({ [RED]: [1, 0] });
});

test("a team that leaks locks in a common folder is refused, and the folder's other users are not", async () => {
  await start();
  await world.limit({ leases: 2n });
  const leases = [];
  for (let i = 0; i < 4; i++) await put(world.ann, `${COMMON}lock/${i}`, leases[i] = await grant(world.ann));
  await expect(grant(world.ann)).rejects.toThrow(`who may write "${COMMON}", "${RED}" is limited to 4 leases`);
  await put(bob, `${BLUE}a`, await grant(bob));
  await world.call(Auth.userRevokeRole, { name: "bob", role: "blue" });
  await grant(bob);
  expect(await counts()).toEqual({ [COMMON]: [1, 5], [BLUE]: [0, 1], [RED]: [0, 4] });
  await world.run(world.ann.call(Lease.revoke, { ID: leases[0] }));
  await grant(world.ann);
});

test("users with the same tenants share one limit", async () => {
  await start();
  await world.limit({ leases: 1n });
  await world.call(Auth.userRevokeRole, { name: "bob", role: "blue" });
  await world.call(Auth.userGrantRole, { user: "bob", role: "ann" });
  for (const user of [world.ann, bob]) await grant(user);
  await expect(grant(bob)).rejects.toThrow("is limited to 2 leases");
});

test("a team without a limit does not get that of the common folder", async () => {
  await start();
  await world.call(Namespaces.updateChild, { update: { name: utf8("teams"), leases: 1n }, child: utf8("common") });
  for (let i = 0; i < 3; i++) await put(world.ann, `${RED}${i}`, await grant(world.ann));
  expect(await counts()).toEqual({ [RED]: [0, 3], [COMMON]: [0, 3] });
});

test("without a limit, a leak ends at the team's share of the quota, and the others continue", async () => {
  await start({ quotaBackendBytes: 64 << 10 });
  await put(bob, `${BLUE}a`, await grant(bob));
  const leak = async () => {
    for (let i = 0; i < 100; i++) {
      await Promise.all(Array.from({ length: 20 }, () => world.ann.call(Lease.grant, { TTL: 600n })));
    }
  };
  await expect(world.run(leak())).rejects.toThrow(/share exceeded.*teams.red/);
  await put(bob, `${COMMON}bob`, await grant(bob));
});

test("a user who loses all its tenants gets no more leases than it could have before", async () => {
  await start();
  await world.limit({ leases: 2n });
  await world.call(Auth.userRevokeRole, { name: "ann", role: "common" });
  const leases = [await grant(world.ann), await grant(world.ann)];
  await world.call(Auth.userRevokeRole, { name: "ann", role: "ann" });
  for (const ID of leases) {
    await expect(grant(world.ann)).rejects.toThrow("a user who may write no tenant");
    await world.call(Lease.revoke, { ID });
    await grant(world.ann);
  }
  await expect(grant(world.ann)).rejects.toThrow("a user who may write no tenant");
  expect(await counts()).toEqual({});
  for (let i = 0; i < 3; i++) await grant(world.root);
});

test("the leak of a user who writes only outside the namespaces ends at a share of the quota", async () => {
  await start({ quotaBackendBytes: 64 << 10 });
  await world.limit({ leases: 2n });
  await put(bob, `${BLUE}a`, 0n);
  await world.permit("/other/", 2);
  await world.call(Auth.roleRevokePermission, { role: "ann", ...prefixRange(utf8(RED)) });
  await world.call(Auth.userRevokeRole, { name: "ann", role: "common" });
  const leak = async () => {
    for (let i = 0; i < 100; i++) {
      await Promise.all(Array.from({ length: 20 }, () => world.ann.call(Lease.grant, { TTL: 600n })));
    }
  };
  await expect(world.run(leak())).rejects.toThrow(/share exceeded.*users without a tenant/);
  await put(bob, `${BLUE}b`, await grant(bob));
});

test("a reader of other keys does not get a tenant's limit", async () => {
  await start();
  await world.limit({ leases: 2n });
  await world.permit("/other/", 0);
  await world.call(Auth.roleRevokePermission, { role: "ann", ...prefixRange(utf8(RED)) });
  await world.call(Auth.userRevokeRole, { name: "ann", role: "common" });
  for (let i = 0; i < 5; i++) expect(await grant(world.ann)).toBeGreaterThan(0n);
});

test.each([0, 2])(
  "a user who keeps a permission of type %d elsewhere keeps the limit of its former tenant",
  async (type) => {
    await start();
    await world.limit({ leases: 2n });
    await world.permit("/other/", type);
    await world.call(Auth.userRevokeRole, { name: "ann", role: "common" });
    await grant(world.ann);
    await world.call(Auth.roleRevokePermission, { role: "ann", ...prefixRange(utf8(RED)) });
    await grant(world.ann);
    await expect(grant(world.ann)).rejects.toThrow("its former tenant");
    await world.limit({ leases: 3n });
    await grant(world.ann);
  },
);
