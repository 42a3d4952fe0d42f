/** Ann and bob each have a tenant of their own, and share /teams/common/. */
import { afterEach, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Auth, KV, Lease, Namespaces } from "../../../src/client/messages/mod.ts";
import { prefixRange } from "../../../src/client/mod.ts";
import type { Cluster } from "../../../src/client/rollback/mod.ts";
import type { MemberOptions } from "../../../src/member/mod.ts";
import { methodsOf, simulatedCluster } from "../../client/rollback/simulated.ts";
import { RED, Tenancy } from "../../client/rollback/tenancy.ts";

const BLUE = "/teams/blue/", COMMON = "/teams/common/";
let world: Tenancy, bob: Cluster;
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

async function counts(): Promise<Record<string, number>> {
  const { tenants } = await world.call(Namespaces.usage, {});
  return Object.fromEntries(
    tenants.filter(({ usage }) => usage!.leases > 0n).map((
      { prefix, usage },
    ) => [utf8Text(prefix), Number(usage!.leases)]),
  );
}

test("the lease of a user with one tenant counts for it at once", async () => {
  await start();
  await world.call(Auth.userRevokeRole, { name: "ann", role: "common" });
  await grant(world.ann);
  expect(await counts()).toEqual({ [RED]: 1 });
});

test("that of a user with several counts for the tenant of its first key, until it has no key", async () => {
  await start();
  const [first, second] = [await grant(world.ann), await grant(world.ann)];
  expect(await counts()).toEqual({});
  await put(world.ann, `${RED}a`, first);
  await put(world.ann, `${COMMON}a`, first);
  await put(world.ann, `${COMMON}b`, second);
  expect(await counts()).toEqual({ [RED]: 1, [COMMON]: 1 });
  await put(world.ann, `${COMMON}b`, 0n);
  expect(await counts()).toEqual({ [RED]: 1 });
  await world.run(world.ann.call(Lease.revoke, { ID: first }));
  expect(await counts()).toEqual({});
});

test("a team that leaks the leases of a common key is refused, and the others are not", async () => {
  await start();
  await world.limit({ leases: 3n });
  for (let i = 0; i < 3; i++) await put(world.ann, `${COMMON}leader`, await grant(world.ann));
  const last = await grant(world.ann);
  await expect(grant(world.ann)).rejects.toThrow('user "ann" has 3 leases without a key');
  await put(bob, `${COMMON}bob`, await grant(bob));
  expect(await counts()).toEqual({ [COMMON]: 2 });
  await world.run(world.ann.call(Lease.revoke, { ID: last }));
  await grant(world.ann);
});

test("leases beyond a tenant's limit stay with their user, whose grants are then refused", async () => {
  await start();
  await world.limit({ leases: 2n });
  for (let i = 0; i < 4; i++) await put(world.ann, `${RED}${i}`, await grant(world.ann));
  await expect(grant(world.ann)).rejects.toThrow("beyond a tenant's limit");
  expect(await counts()).toEqual({ [RED]: 2 });
});

test("without a limit, a leak ends at its user's share of the quota, and the others continue", async () => {
  await start({ quotaBackendBytes: 64 << 10 });
  await put(bob, `${BLUE}a`, await grant(bob));
  const leak = async () => {
    for (let i = 0; i < 100; i++) {
      await Promise.all(Array.from({ length: 20 }, () => world.ann.call(Lease.grant, { TTL: 600n })));
    }
  };
  await expect(world.run(leak())).rejects.toThrow(/share exceeded.*user "ann"/);
  await put(bob, `${COMMON}bob`, await grant(bob));
});
