/** A tenant's rollback is stopped at each of its transactions in turn, by real members, and then undone or continued. */

import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { PlanFile } from "../../../src/cli/rollback/plan_file.ts";
import {
  Auth,
  type Init,
  KV,
  Maintenance,
  Namespaces,
  type NamespaceUpdateRequest,
  type TxnRequest,
} from "../../../src/client/messages/mod.ts";
import { prefixRange } from "../../../src/client/mod.ts";
import { applyPlan, type Cluster, planRest, planUndo, SKIP_LEASED } from "../../../src/client/rollback/mod.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { keys, RED, type State, Tenancy } from "./tenancy.ts";

/** With this limit, even a small plan takes many transactions. */
const OPERATIONS_MAX = 4;

const WANTED = { ...keys("good", 10, 30), ...keys("grows", 2, 40), ...keys("shrinks", 2, 10), same: "" };
const PRESENT = { ...keys("wrong", 10, 29), ...keys("grows", 2, 10), ...keys("shrinks", 2, 40), same: "" };
const SIZE = Object.entries(PRESENT).reduce((sum, [key, value]) => sum + RED.length + key.length + value.length, 0);

const QUOTAS: Record<string, Init<NamespaceUpdateRequest>> = {
  "without a quota": {},
  "at its quota of keys": { keys: 15n },
  "at its quota of bytes": { bytes: BigInt(SIZE) },
  "near both quotas": { keys: 17n, bytes: BigInt(SIZE + 50) },
};

/** Root's transactions pass NOSPACE. */
const OTHER_WRITE = { success: [{ request_put: { key: utf8("/other") } }] };

const CROWDING_KEY = utf8("/large");

interface Stop {
  begin(root: Cluster): Promise<unknown>;
  end(root: Cluster): Promise<unknown>;
  readonly error: RegExp;
  /** Deletes still pass. */
  readonly isOfPuts?: boolean;
}

const limit = (limits: Init<NamespaceUpdateRequest>) => (root: Cluster) =>
  root.call(Namespaces.update, { name: utf8("teams"), ...limits });
const alarm = (action: number) => (root: Cluster) => root.call(Maintenance.alarm, { action, memberID: 1n, alarm: 1 });
const permit = (permType: number) => (root: Cluster) =>
  root.call(Auth.roleGrantPermission, { name: "ann", perm: { ...prefixRange(utf8(RED)), permType } });

/** Root takes nearly all of the cluster's quota. */
async function crowd(root: Cluster): Promise<void> {
  const { quota_bytes, quota_used_bytes } = await root.call(Namespaces.usage, {});
  const value = new Uint8Array(Number(quota_bytes * 97n / 100n - quota_used_bytes));
  await root.call(KV.put, { key: CROWDING_KEY, value }, { isMaintenance: true });
}

async function uncrowd(root: Cluster): Promise<void> {
  await root.call(KV.deleteRange, { key: CROWDING_KEY });
  await root.call(KV.compact, { revision: (await root.call(KV.txn, OTHER_WRITE)).header!.revision, physical: true });
}

const STOPS: Record<string, Stop> = {
  "its share": { begin: crowd, end: uncrowd, error: /share exceeded/, isOfPuts: true },
  "its history": {
    begin: limit({ history_bytes: 1n }),
    end: limit({ history_bytes: 0n }),
    error: /of history/,
    isOfPuts: true,
  },
  "NOSPACE": { begin: alarm(1), end: alarm(2), error: /space exceeded/, isOfPuts: true },
  "read-only mode": { begin: limit({ read_only: true }), end: limit({ read_only: false }), error: /read-only/ },
  "a lost permission": { begin: permit(0), end: permit(2), error: /permission denied/ },
};

/** The stop begins before the writing transaction with this number, from 0. */
function stopping({ ann, root }: Tenancy, stop: Stop, step: number): Cluster & { begun?: Promise<unknown> } {
  let count = 0;
  const cluster: ReturnType<typeof stopping> = {
    clock: ann.clock,
    async call(method, request, options) {
      if (method.path === KV.txn.path && (request as Partial<TxnRequest>).compare !== undefined && count++ >= step) {
        await (cluster.begun ??= stop.begin(root));
      }
      return await ann.call(method, request, options);
    },
  };
  return cluster;
}

function expectNearlyWhole(state: State, hasQuota: boolean): void {
  const present: State = PRESENT;
  const wanted: State = WANTED;
  for (const key of Object.keys({ ...present, ...wanted })) expect([present[key], wanted[key]]).toContain(state[key]);
  const has = (part: State) => Object.keys(part).every((key) => key in state);
  if (hasQuota) expect(Object.keys(state).length).toBeGreaterThanOrEqual(Object.keys(PRESENT).length - 2);
  else expect(has(PRESENT) || has(WANTED)).toBe(true);
}

const CASES = Object.keys(QUOTAS).flatMap((quota) => Object.keys(STOPS).map((stop) => [quota, stop]));

test.each(CASES)("a tenant %s is refused for %s at every step", async (quota, name) => {
  const world = await Tenancy.start(name === "its history" ? 3 : 1, { quotaBackendBytes: 1_000_000 }, OPERATIONS_MAX);
  const { ann, root, members: { clock } } = world;
  const stop = STOPS[name];
  const hasQuota = Object.keys(QUOTAS[quota]).length > 0;
  await world.limit(QUOTAS[quota]);
  let stoppedCount = 0;
  for (let step = 0, isOver = false; !isOver; step++) {
    for (const action of ["undo", "continue"]) {
      const revision = await world.set(RED, WANTED);
      const baseRevision = await world.set(RED, PRESENT);
      const disk = new SimulatedDisk({ seed: step });
      const head = { title: "", cluster: "", prefix: RED, baseRevision, leases: SKIP_LEASED };
      const spool = await PlanFile.create(disk, ["red.plan"], head);
      const plan = await world.plan(ann, RED, revision, { spool });
      await spool.complete();
      await spool.keep();

      const cluster = stopping(world, stop, step);
      const beganMs = clock.nowMs;
      const error = await world.run(applyPlan(cluster, plan).then(() => undefined, (error: Error) => error));
      expect(clock.nowMs - beganMs).toBeLessThan(1000);
      isOver = cluster.begun === undefined;
      const state = await world.state(RED);
      expectNearlyWhole(state, hasQuota);
      if (error === undefined) expect(state).toEqual(WANTED);
      else expect(error.message).toMatch(stop.error);
      stoppedCount += Number(error !== undefined);

      // Neither the command's machine nor the history survives.
      const earlier = { ...plan, spool: await PlanFile.open(disk.crash({ seed: step }), "red.plan") };
      await world.call(KV.compact, { revision: (await world.call(KV.txn, OTHER_WRITE)).header!.revision });
      const onlyDeletes = Object.entries(PRESENT).every(([key, value]) => state[key] === value);
      const staysStopped = action === "undo" && onlyDeletes && stop.isOfPuts;
      if (!staysStopped) await world.run(stop.end(root));
      const next = await world.run(action === "undo" ? planUndo(ann, earlier, {}) : planRest(ann, earlier, {}));
      expect(await world.run(applyPlan(ann, next))).toMatchObject({ conflicts: 0 });
      expect(await world.state(RED)).toEqual(action === "undo" ? PRESENT : WANTED);
      if (staysStopped) await world.run(stop.end(root));
    }
  }
  expect(stoppedCount).toBeGreaterThanOrEqual(10);
  await world.members.stopAll();
});
