/** The server's judgment of a plan, compared with what then happens to it. */

import { afterEach, expect, test } from "bun:test";
import { detailsOf } from "../../../src/base/errors/details.ts";
import { ownError } from "../../../src/transport/rpc/call/errors.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV, Lease, Maintenance, Namespaces } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import {
  applyPlan,
  checkPlan,
  type Cluster,
  type Plan,
  planCreation,
  SKIP_LEASED,
} from "../../../src/client/rollback/mod.ts";
import type { MemberOptions } from "../../../src/member/mod.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { keys, RED, type State, Tenancy } from "./tenancy.ts";

let world: Tenancy;
afterEach(() => world.members.stopAll());

async function start(options: Partial<MemberOptions> = {}): Promise<void> {
  world = await Tenancy.start(1, { walSegmentSize: 1 << 18, ...options });
}

async function planOf(cluster: Cluster, wanted: State, present: State, prefix = RED): Promise<Plan> {
  const revision = await world.set(prefix, wanted);
  await world.set(prefix, present);
  return await world.plan(cluster, prefix, revision);
}

/** A plan that creates the keys, as an import does. */
async function creation(cluster: Cluster, state: State, lease = 0n): Promise<Plan> {
  const all = Object.entries(state).map(([key, value]) => ({ key: utf8(RED + key), value: utf8(value), lease }));
  const plan = await world.run(
    planCreation(cluster, all.sort((a, b) => Buffer.compare(a.key, b.key)), { ...SKIP_LEASED, live: "attach" }),
  );
  return { ...plan, prefix: utf8(RED) };
}

const obstaclesOf = async (cluster: Cluster, plan: Plan) =>
  (await world.run(checkPlan(cluster, plan))).obstacles.join("\n");
const failureOf = (cluster: Cluster, plan: Plan) =>
  world.run(applyPlan(cluster, plan).then(() => "", (error) => error.message));

test.each([
  [{ keys: 5n }, /limited to 5 keys, and the changes add 3/],
  [{ keys: 6n }, /^$/],
  [{ bytes: 155n }, /limited to 155 bytes/],
  [{ bytes: 156n }, /^$/],
  [{ read_only: true }, /is read-only/],
  [{ history_bytes: 100n }, /100 bytes of history/],
  [{ history_bytes: 1000n }, /^$/],
])("it finds an obstacle exactly if the tenant's limits refuse a write (%#)", async (limits, expected) => {
  await start();
  const plan = await planOf(world.ann, keys("old", 6, 10), keys("new", 3, 10));
  await world.limit(limits);
  const obstacles = await obstaclesOf(world.ann, plan);
  expect(obstacles).toMatch(expected);
  const { tenants } = world.members.machines[0].running.facade.namespaces.report();
  expect(tenants.flatMap(({ tenant }) => Object.values(tenant.refusals)).filter(Boolean)).toEqual([]);
  expect(await failureOf(world.ann, plan) === "").toBe(obstacles === "");
});

test("early deletes count as history", async () => {
  await start();
  const planned = await planOf(world.ann, keys("old", 100, 1), keys("new", 90, 1));
  await world.call(KV.compact, { revision: BigInt(planned.baseRevision), physical: true });
  // Each delete adds 17 bytes of the key and its value.
  await world.limit({ keys: 100n, history_bytes: 1000n });
  expect(await obstaclesOf(world.ann, planned)).toContain("1000 bytes of history");
  expect(await failureOf(world.ann, planned)).toContain("1000 bytes of history");
});

test.each([
  ["a tenant's share", 100_000, false],
  ["root's space under NOSPACE", 60_000, true],
])("the tombstones of deletes after the puts do not count against %s", async (_, quotaBackendBytes, hasAlarm) => {
  await start({ quotaBackendBytes });
  await world.set("/teams/blue/", { key: "" });
  const user = hasAlarm ? world.root : world.ann;
  const plan = await planOf(user, { config: "good" }, { config: "bad", ...keys("junk", 650, 1) });
  if (hasAlarm) await world.call(Maintenance.alarm, { action: 1, memberID: 1n, alarm: 1 });
  expect([await obstaclesOf(user, plan), await failureOf(user, plan)]).toEqual(["", ""]);
  expect(await world.state(RED)).toEqual({ config: "good" });
});

test("it knows the quota of a tenant that the user sees only in part, and tells nothing without permission", async () => {
  await start();
  await world.permit("/teams/blue/web/", 2);
  await world.permit("/teams/blue/docs/", 0);
  const web = await planOf(world.ann, keys("old", 3, 1), {}, "/teams/blue/web/");
  const docs = await planOf(world.ann, keys("old", 3, 1), {}, "/teams/blue/docs/");
  await world.set("/teams/blue/batch/", keys("job", 2, 1));
  await world.limit({ keys: 4n });
  expect(await obstaclesOf(world.ann, web)).toContain("limited to 4 keys");
  expect(await obstaclesOf(world.ann, docs)).toMatch(/^Permission denied[^\n]*$/);
  await expect(world.run(world.ann.call(Namespaces.checkPlan, { prefix: utf8("/teams/") }))).rejects.toThrow(
    "permission denied",
  );
});

test("it finds a lease that holds another user's key", async () => {
  await start();
  await world.call(Lease.grant, { ID: 1n, TTL: 600n });
  await world.call(KV.put, { key: utf8("/root's"), lease: 1n });
  expect(await obstaclesOf(world.ann, await creation(world.ann, { a: "" }, 1n))).toContain("one of the leases");
});

test("a tenant is told of its share, and root of the other tenants and of the quota", async () => {
  await start({ quotaBackendBytes: 1_000_000 });
  for (const team of ["blue", "green"]) await world.set(`/teams/${team}/`, keys("key", 20, 10_000));
  await world.set(RED, { first: "" });
  const obstacles = async (cluster: Cluster, count: number) =>
    obstaclesOf(cluster, await creation(cluster, keys("key", count, 10_000)));
  expect(await obstacles(world.ann, 40)).toBe("");
  expect(await obstacles(world.ann, 52)).toContain("would exceed its share");
  expect(await obstacles(world.root, 52)).toBe("");
  expect(await obstacles(world.root, 57)).toContain("all other tenants' puts would then be refused");
  expect(await obstacles(world.root, 62)).toContain("the cluster's quota does not have");
});

test("deletes alone are no obstacle, and stop no other tenant", async () => {
  await start({ quotaBackendBytes: 60_000 });
  await world.set("/teams/blue/", { key: "" });
  const plan = await planOf(world.root, {}, keys("junk", 650, 1));
  expect(await world.run(checkPlan(world.root, plan))).toMatchObject({ obstacles: [], warnings: [] });
  expect(await failureOf(world.root, plan)).toBe("");
  await world.call(KV.put, { key: utf8("/teams/blue/key") });
});

test.each([
  ["history limit", { history_bytes: 400_000n }, 10_000_000, true],
  ["share", {}, 712_000, true],
  ["nothing", { history_bytes: 500_000n }, 10_000_000, false],
])("root is warned if the plan's own tenant cannot write afterwards (%s)", async (_, limits, quota, isRefused) => {
  await start({ quotaBackendBytes: quota });
  const plan = await planOf(world.root, keys("key", 24, 10_000), keys("key", 24, 9_000));
  await world.limit(limits);
  const { obstacles, warnings } = await world.run(checkPlan(world.root, plan));
  expect([obstacles, warnings]).toEqual([[], isRefused ? [expect.stringContaining(`"${RED}") will be refused`)] : []]);
  expect(await failureOf(world.root, plan)).toBe("");
  const put = world.ann.call(KV.put, { key: utf8(`${RED}next`) });
  expect(await world.run(put.then(() => false, () => true))).toBe(isRefused);
});

test.each([false, true])(
  "history is an obstacle unless the member compacts it for space (%p)",
  async (quotaAutoCompaction) => {
    await start({ quotaBackendBytes: 1_000_000, quotaAutoCompaction });
    const plan = await planOf(world.root, keys("key", 60, 10_000), {});
    expect(await obstaclesOf(world.root, plan)).toMatch(quotaAutoCompaction ? /^$/ : /quota/);
  },
);

test.each([
  ["memory", () => ({ memoryLimit: () => 6_000_000 }), {
    [`${"k".repeat(1_200_000)}1`]: "",
    [`${"k".repeat(1_200_000)}2`]: "",
  }],
  ["disk", () => ({ disk: new SimulatedDisk({ seed: 1, capacity: 8_000_000 }) }), keys("key", 9, 1_000_000)],
])("it asks the guard of the %s", async (name, options, large) => {
  await start(options());
  await world.members.clock.advance(10_000);
  expect(await obstaclesOf(world.ann, await creation(world.ann, { small: "" }))).toBe("");
  expect(await obstaclesOf(world.ann, await creation(world.ann, large))).toContain(`member's ${name}`);
});

test("a server without the RPC is not probed, and the preview says what was not checked", async () => {
  await start();
  const plan = await planOf(world.ann, { old: "" }, { new: "" });
  const paths = new Set<string>();
  const etcd: Cluster = {
    call(method) {
      paths.add(method.path.split("/")[1]);
      return Promise.reject(new EtcdError("UNIMPLEMENTED", "unknown service"));
    },
  };
  expect(await checkPlan(etcd, plan)).toEqual({
    obstacles: [],
    doubts: [],
    warnings: [expect.stringContaining("Not checked")],
  });
  expect([...paths]).toEqual(["keelson.v1.Namespaces"]);
});

test("only the tenant at its quota deletes early, and only with its puts", async () => {
  await start();
  const both = (name: string) => ({ ...keys(`blue/${name}`, 2, 1), ...keys(`red/${name}`, 4, 1) });
  const plan = await planOf(world.root, both("old"), both("new"), "/teams/");
  await world.limit({ keys: 4n });
  const written: string[] = [];
  const cluster: Cluster = {
    clock: world.root.clock,
    async call(method, request, options) {
      const response = await world.root.call(method, request, options);
      const { compare } = request as { compare?: { key: Uint8Array }[] };
      if (compare) written.push(compare.map(({ key }) => Buffer.from(key).toString().slice(7, -2)).join(" "));
      return response;
    },
  };
  expect(await failureOf(cluster, plan)).toBe("");
  expect(written).toEqual(["blue/old blue/old", Array(4).fill("red/new red/old").join(" "), "blue/new blue/new"]);
});

test("a put that can never fit deletes nothing, however many deletes could make room", async () => {
  await start();
  const present = keys("small", 300, 1);
  const plan = await planOf(world.ann, { large: "v".repeat(9000) }, present);
  await world.limit({ bytes: 8000n });
  expect(await failureOf(world.ann, plan)).toContain("limited to 8000 bytes");
  expect(await world.state(RED)).toEqual(present);
  await world.limit({ bytes: 9100n });
  expect([await failureOf(world.ann, plan), Object.keys(await world.state(RED))]).toEqual(["", ["large"]]);
});

test("a tenant over its quota is rolled back to a state within it", async () => {
  await start();
  const wanted = keys("old", 200, 1);
  const plan = await planOf(world.ann, wanted, keys("new", 4, 5000));
  await world.limit({ bytes: 5000n });
  expect([await obstaclesOf(world.ann, plan), await failureOf(world.ann, plan)]).toEqual(["", ""]);
  expect(await world.state(RED)).toEqual(wanted);
});

test("a rate limit is waited out on the caller's clock; a full disk ends the run at once", async () => {
  await start();
  const plan = await planOf(world.ann, keys("old", 300, 1), {});
  await world.limit({ requests_per_second: 1n });
  expect(await failureOf(world.ann, plan)).toBe("");
  const { message, details } = ownError("DISK_FULL");
  const full = new EtcdError("RESOURCE_EXHAUSTED", message, { details: detailsOf(details) });
  const cluster: Cluster = { call: () => Promise.reject(full) };
  await expect(applyPlan(cluster, plan)).rejects.toMatchObject({ kind: "quota", message });
});
