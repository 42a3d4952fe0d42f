import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";
import { damage, put, startWithKeys, untilEqual } from "../cluster_support.ts";
import { NO_LIMITS } from "../../../src/base/namespace_limits.ts";
import { recount, usagesOf } from "./support.ts";

async function expectRecount(cluster: SimulatedCluster, namespaceCount: number): Promise<void> {
  await untilEqual(cluster);
  const directories = () => cluster.machines.map(({ running }) => running.facade.namespaces.directory);
  await cluster.until(() =>
    directories().every(({ store, namespaces }) =>
      !store.isCompacting && namespaces.every(({ isCounting }) => !isCounting)
    )
  );
  for (const { store, namespaces } of directories()) {
    expect(namespaces).toHaveLength(namespaceCount);
    expect(usagesOf(namespaces)).toEqual(recount(store, namespaces));
    expect(usagesOf(namespaces)).toEqual(usagesOf(directories()[0].namespaces));
    expect(namespaces.flatMap((one) => [...one.tenants()]).filter(({ pendingCount }) => pendingCount !== 0)).toEqual(
      [],
    );
  }
}

test.each([1, 2])("usage equals a recount after failovers, snapshots and lease expiry (seed %d)", async (seed) => {
  const random = new SimulatedRandom(seed);
  const cluster = await SimulatedCluster.start(
    3,
    { snapshotCatchUpEntries: 10, snapshotCount: 20, checkpointLogSize: 1024 },
    seed,
  );
  for (let round = 0; round < 4; round++) {
    const away = await cluster.untilLeader();
    if (round % 2 === 0) cluster.crash(away);
    else cluster.isolate(away);
    const leader = await cluster.untilLeader((machine) => machine !== away);
    const client = new ClusterClient(cluster, leader);
    const definition = { name: utf8(`n${round}`), prefix: utf8(`/${round}/`), each: round % 2 === 1 };
    await client.call(Namespaces.method.create, { ...definition, limits: { keys: 12n } });
    const { ID } = await client.call(Lease.method.leaseGrant, { TTL: 10n });
    for (let i = 0; i < 120; i++) {
      const key = utf8(`/${random.below(4)}/${random.below(3)}/${random.below(8)}`);
      const value = new Uint8Array(random.below(1500));
      const error = random.chance(0.2)
        ? await client.errorOf(KV.method.deleteRange, { key })
        : await client.errorOf(KV.method.put, { key, value, lease: random.chance(0.3) ? ID : 0n });
      expect(error).toMatch(/^none|namespace quota exceeded|lease not found/);
    }
    await client.call(KV.method.compact, { revision: BigInt(leader.running.keyspace.store.revision - 30) });
    if (round % 2 === 0) await cluster.restart(away);
    else cluster.network.heal();
    await cluster.until(() => leader.running.keyspace.lessor.leaseCount === 0);
    await expectRecount(cluster, round + 1);
  }
  expect(cluster.network.snapshotCount).toBeGreaterThan(1);
  await cluster.stopAll();
});

test("usage equals a recount after a member has repaired itself", async () => {
  const cluster = await startWithKeys({ checksAtStart: false, intervalMs: 0, compactionIntervalMs: 1000 }, 3);
  const leader = await cluster.untilLeader();
  const [bad] = cluster.others(leader);
  const client = new ClusterClient(cluster, leader);
  await client.call(Namespaces.method.create, { name: utf8("keys"), prefix: utf8("key") });
  damage(bad);
  await put(cluster, leader, "key0", "longer value");
  await client.call(KV.method.compact, { revision: BigInt(leader.running.keyspace.store.revision) });
  await cluster.until(() => bad.running.statistics.rebuildCount === 1 && !bad.running.impairments.has("QUARANTINED"));
  await put(cluster, leader, "key1", "v");
  await expectRecount(cluster, 1);
  await cluster.stopAll();
});

test("of overlapping namespaces that three members create at once, one is created; the others all are", async () => {
  const cluster = await SimulatedCluster.start(3);
  await cluster.untilLeader();
  const limits = NO_LIMITS;
  const createAll = async (prefixOf: (index: number) => string): Promise<number> => {
    const results = await cluster.wait(Promise.allSettled(cluster.machines.map(({ running }, index) => {
      const definition = {
        name: utf8(prefixOf(index)),
        prefix: utf8(prefixOf(index)),
        isEach: false,
        limits,
        children: [],
      };
      return running.facade.namespaceAdministration.create(
        { caller: ANONYMOUS, call: { isClosed: false } },
        definition,
      );
    })));
    return results.filter(({ status }) => status === "fulfilled").length;
  };
  expect(await createAll((index) => "/abc".slice(0, 2 + index))).toBe(1);
  expect(await createAll((index) => `/${index}`)).toBe(3);
  await expectRecount(cluster, 4);
  expect(cluster.machines[0].running.facade.namespaces.directory.stored.size).toBe(4);
  await cluster.stopAll();
});

test("under NOSPACE a follower changes a namespace, while every member exceeds its quota and raises its alarm", async () => {
  const cluster = await SimulatedCluster.start(3, { quotaBackendBytes: 20_000 });
  const [follower] = cluster.others(await cluster.untilLeader());
  const client = new ClusterClient(cluster, follower);
  const name = utf8("acme");
  const fill = () => client.errorOf(KV.method.put, { key: utf8("outside"), value: new Uint8Array(100) });
  await client.call(Namespaces.method.create, { name, prefix: utf8("/acme/") });
  while (await fill() === "none");
  for (let keys = 1n; keys <= 10n; keys++) {
    const { namespace } = await client.call(Namespaces.method.update, { name, newKeys: { case: "keys", value: keys } });
    expect([namespace!.limits!.keys, await fill()]).toEqual([keys, expect.stringContaining("database space exceeded")]);
  }
  await expectRecount(cluster, 1);
  for (const { running } of cluster.machines) expect(running.facade.alarms).toHaveLength(3);
});
