import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { KV, Lease } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import {
  applyPlan,
  type Cluster,
  type Conflict,
  currentRevision,
  historySource,
  momentAt,
  planNotes,
  SKIP_LEASED,
} from "../../../src/client/rollback/mod.ts";
import { DEFINITIONS_PREFIX } from "../../../src/member/namespaces/definition.ts";
import { World } from "./support.ts";

const world = new World();

/** Returns the revision after the last put. */
async function putAll(entries: Record<string, string>, lease = 0n): Promise<number> {
  for (const [key, value] of Object.entries(entries)) {
    await world.etcd.call(KV.put, { key: utf8(key), value: utf8(value), lease });
  }
  return await world.revision();
}

test("a revision of etcd beyond 2^53 is refused, not rounded", async () => {
  const etcd = { call: () => Promise.resolve({ header: { revision: 2n ** 60n + 21n } }) } as unknown as Cluster;
  await expect(currentRevision(etcd, utf8("a/"))).rejects.toThrow("is beyond 2^53");
});

test("keys that change after the preview are left alone and reported; the others are written", async () => {
  const revision = await putAll({ "c/deleted": "1", "c/free": "1", "c/recreated": "1", "c/written": "1" });
  await putAll({ "c/deleted": "2", "c/free": "2", "c/new": "2", "c/written": "2" });
  await world.etcd.delete("c/recreated");
  const plan = await world.plan("c/", revision);
  expect(plan.summary).toMatchObject({ create: 1, update: 3, delete: 1 });
  await putAll({ "c/new": "3", "c/recreated": "3", "c/written": "3" });
  await world.etcd.delete("c/deleted");
  const conflicts: string[] = [];
  const outcome = await applyPlan(world.etcd, plan, { onConflict: ({ key }) => conflicts.push(utf8Text(key)) });
  expect(outcome).toMatchObject({ create: 0, update: 1, delete: 0, conflicts: 4 });
  expect(conflicts.sort()).toEqual(["c/deleted", "c/new", "c/recreated", "c/written"]);
  expect(await world.state("c/")).toEqual({ "c/free": "1", "c/new": "3", "c/recreated": "3", "c/written": "3" });
});

test("a key that exists only while its transaction runs is a conflict", async () => {
  const revision = await putAll({ "aba/1": "1", "aba/2": "2" });
  await world.etcd.deleteAll("aba/");
  const cluster = world.intercepted(async (_request, send) => {
    await world.etcd.put("aba/2", "other");
    return await send().finally(() => world.etcd.delete("aba/2"));
  });
  expect(await applyPlan(cluster, await world.plan("aba/", revision))).toMatchObject({ create: 1, conflicts: 1 });
});

test("a key returns to a live lease, or without its lease, only on request; also if the lease expires late", async () => {
  for (const ID of [1n, 2n, 3n]) await world.etcd.call(Lease.grant, { ID, TTL: 3600n });
  await putAll({ "l/alive": "a" }, 1n);
  await putAll({ "l/expired": "e" }, 2n);
  const revision = await putAll({ "l/late": "l" }, 3n);
  await world.etcd.deleteAll("l/");
  await putAll({ "l/lock": "" }, 1n);
  await world.etcd.call(Lease.revoke, { ID: 2n });
  expect((await world.plan("l/", revision)).summary).toMatchObject({ create: 0, liveLeaseSkipped: 2, leaseSkipped: 1 });
  const plan = await world.plan("l/", revision, { leases: { held: "remove", live: "attach", expired: "skip" } });
  expect(plan.summary).toMatchObject({ create: 2, delete: 1, leaseKept: 2, leaseSkipped: 1, leaseTaken: 1 });
  expect(planNotes(plan.summary, { held: "", live: "", expired: "" })).toHaveLength(3);
  await world.etcd.call(Lease.revoke, { ID: 3n });
  expect(await applyPlan(world.etcd, plan)).toMatchObject({ create: 1, delete: 1, leaseSkipped: 1 });
  const leases = async () =>
    (await world.etcd.call(KV.range, { key: utf8("l/"), range_end: utf8("l0") })).kvs.map((kv) => kv.lease);
  expect(await leases()).toEqual([1n]);
  await applyPlan(
    world.etcd,
    await world.plan("l/", revision, { leases: { held: "skip", live: "skip", expired: "detach" } }),
  );
  expect(await leases()).toEqual([1n, 0n, 0n]);
  expect((await world.plan("l/", revision, { leases: { held: "skip", live: "skip", expired: "detach" } })).changeCount)
    .toBe(0);
});

test("a key on a live lease is neither deleted nor taken off it, unless the user asks", async () => {
  await world.etcd.call(Lease.grant, { ID: 5n, TTL: 3600n });
  const revision = await putAll({ "h/taken": "old" });
  await putAll({ "h/lock": "", "h/taken": "new" }, 5n);
  expect((await world.plan("h/", revision)).summary).toMatchObject({ update: 0, delete: 0, heldSkipped: 2 });
  const plan = await world.plan("h/", revision, { leases: { ...SKIP_LEASED, held: "remove" } });
  await expect(applyPlan(world.etcd, { ...plan, leases: SKIP_LEASED })).rejects.toThrow("only on request");
  await applyPlan(world.etcd, plan);
  await world.etcd.call(Lease.revoke, { ID: 5n });
  expect(await world.state("h/")).toEqual({ "h/taken": "old" });
});

test("a key that is still on its lease gets its old value", async () => {
  await world.etcd.call(Lease.grant, { ID: 4n, TTL: 3600n });
  const revision = await putAll({ "held/key": "old" }, 4n);
  await putAll({ "held/key": "new" }, 4n);
  await applyPlan(world.etcd, await world.plan("held/", revision));
  expect((await world.etcd.call(KV.range, { key: utf8("held/key") })).kvs).toMatchObject([{
    value: utf8("old"),
    lease: 4n,
  }]);
});

test("a key that a client deletes while the response to its creation is lost stays deleted", async () => {
  const revision = await putAll({ "lost/1": "1", "lost/2": "2" });
  await world.etcd.deleteAll("lost/");
  let isLost = false;
  const cluster = world.intercepted(async (_request, send) => {
    if (isLost) return await send();
    isLost = true;
    await send();
    await world.etcd.delete("lost/1");
    throw new EtcdError("UNAVAILABLE", "lost");
  });
  expect(await applyPlan(cluster, await world.plan("lost/", revision))).toMatchObject({ alreadyDone: 1, conflicts: 1 });
  expect(await world.state("lost/")).toEqual({ "lost/2": "2" });
});

test("creates are written before updates, and updates before deletes", async () => {
  const revision = await putAll({ "q/a": "large", "q/b": "large", "q/y": "s" });
  await putAll({ "q/b": "s", "q/y": "large", "q/z": "large" });
  await world.etcd.delete("q/a");
  const order: string[] = [];
  const cluster = world.intercepted((request, send) => {
    order.push(request.compare.map(({ key }) => utf8Text(key)).join());
    return send().finally(() => order.push("done"));
  });
  await applyPlan(cluster, await world.plan("q/", revision));
  expect(order).toEqual(["q/a", "done", "q/b,q/y", "done", "q/z", "done"]);
});

test("a value that fits into no transaction is put alone, and a write that came between is reported", async () => {
  const revision = await putAll({ "big/1": "old", "big/2": "old" });
  await putAll({ "big/1": "new", "big/2": "new" });
  const refusing = world.intercepted(() =>
    Promise.reject(new EtcdError("INVALID_ARGUMENT", "etcdserver: request is too large"))
  );
  let between = 0;
  const cluster: Cluster = {
    async call(method, request, options) {
      if (method.path === KV.put.path && between === 0) between = await world.etcd.put("big/1", "between");
      return await refusing.call(method, request, options);
    },
  };
  const conflicts: Conflict[] = [];
  await applyPlan(cluster, await world.plan("big/", revision), { onConflict: (conflict) => conflicts.push(conflict) });
  expect(conflicts).toEqual([{ key: utf8("big/1"), revision: between, isOverwritten: true }]);
  expect(await world.state("big/")).toEqual({ "big/1": "old", "big/2": "old" });
});

test("a page that exceeds the response limit is requested again with fewer keys", async () => {
  const revision = await putAll({ "p/1": "1", "p/2": "2", "p/3": "3" });
  const cluster: Cluster = {
    call: (method, request, options) =>
      (request as unknown as { limit: bigint }).limit > 1n
        ? Promise.reject(new EtcdError("RESOURCE_EXHAUSTED", "grpc: received message larger than max (2 vs. 1)"))
        : world.etcd.call(method, request, options),
  };
  const pages = await Array.fromAsync(historySource(cluster, utf8("p/"), revision)());
  expect(pages.map((page) => page.map(({ key }) => utf8Text(key)))).toEqual([["p/1"], ["p/2"], ["p/3"]]);
});

test("Keelson's own keys are changed only under their own prefix", async () => {
  const revision = await world.revision();
  await putAll({ [`${utf8Text(DEFINITIONS_PREFIX)}test`]: "1", "__other": "1" });
  for (const prefix of ["", "__"]) {
    expect((await world.plan(prefix, revision)).summary).toMatchObject({ delete: 1, reserved: 1 });
  }
  expect((await world.plan("__keelson/", revision)).summary).toMatchObject({ delete: 1, reserved: 0 });
});

test("failures say what kind they are", async () => {
  const revision = await putAll({ "e/1": "1" });
  const newest = await putAll({ "e/1": "2" });
  const plan = await world.plan("e/", revision);
  for (
    const [kind, error] of [
      ["quota", new EtcdError("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")],
      ["permission", new EtcdError("PERMISSION_DENIED", "etcdserver: permission denied")],
    ] as const
  ) await expect(applyPlan(world.intercepted(() => Promise.reject(error)), plan)).rejects.toMatchObject({ kind });
  await expect(world.plan("e/", newest + 1)).rejects.toMatchObject({ kind: "future" });
  await expect(momentAt(world.etcd, Date.now() + 3_600_000)).rejects.toMatchObject({ kind: "future" });
  await expect(momentAt(world.etcd, 1000)).rejects.toMatchObject({ kind: "unknown_time" });
  await world.etcd.call(KV.compact, { revision: BigInt(newest) });
  await expect(world.plan("e/", revision)).rejects.toMatchObject({ kind: "compacted" });
  await expect(world.plan("e/", newest, { baseRevision: revision })).rejects.toMatchObject({ kind: "base_compacted" });
});
