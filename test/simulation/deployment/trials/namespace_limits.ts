/** docs/multi-tenancy.md#limits: random requests to one member, each compared with a model of the tenants' limits. */

import { latin1, utf8 } from "../../../../src/base/bytes.ts";
import { KV, Lease, Namespaces, type NamespaceUsage } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { Headers } from "../../../../src/client/transport.ts";
import { prefixRange } from "../clients.ts";
import type { Connection } from "./connection.ts";
import { putOf, type Rig, times } from "./rig.ts";

const STEP_COUNT = 150;
/** The first two are children of one namespace. Every user may write the last. */
const PREFIXES = ["/each/x/", "/each/y/", "/own/", "/common/"];
const DEFINITIONS = "__keelson/";
const DENIED = "permission denied";
const MAINTENANCE: Headers = [["keelson-maintenance", "true"]];

type Limits = Record<"bytes" | "keys" | "history_bytes" | "leases" | "watchers" | "requests_per_second", number> & {
  read_only: boolean;
};

interface Tenant {
  readonly prefix: string;
  readonly namespace: string;
  readonly limits: Limits;
  readonly connection: Connection;
  /** By key, the size of key and value. */
  readonly sizes: Map<string, number>;
  readonly leases: bigint[];
  readonly watches: { cancel(): void }[];
  historySize: number;
  /** The requests that it may make at `atMs`. The manual leaves open whether those that are never refused count. */
  credit: { low: number; high: number; atMs: number };
}

/** A put, or a delete if it has no `valueSize`. */
interface Change {
  readonly tenant: Tenant;
  readonly key: string;
  readonly valueSize?: number;
}

/** Words of the errors that a request must get one of, and of those that it may get. */
interface Verdict {
  readonly must: string[];
  readonly may: string[];
}

export async function namespaceLimits(rig: Rig): Promise<void> {
  await rig.start({});
  const { random } = rig;
  const tenants: Tenant[] = [];
  for (const prefix of PREFIXES) {
    const namespace = prefix.split("/")[1];
    const sibling = tenants.find((one) => one.namespace === namespace);
    const limits = sibling?.limits ?? {
      bytes: random.pick([0, 2500, 2500, 70_000]),
      keys: random.pick([0, 4, 4, 70]),
      history_bytes: random.pick([0, 0, 4000]),
      leases: random.pick([0, 1, 2]),
      watchers: random.pick([0, 1, 2]),
      requests_per_second: random.pick([0, 2]),
      read_only: false,
    };
    const usage = {
      sizes: new Map(),
      leases: [],
      watches: [],
      historySize: 0,
      credit: { low: Infinity, high: Infinity, atMs: 0 },
    };
    tenants.push({ prefix, namespace, limits, connection: rig.connect(namespace), ...usage });
    if (sibling !== undefined) continue;
    const definition = { name: utf8(namespace), prefix: utf8(`/${namespace}/`), each: namespace === "each" };
    const sizes = Object.fromEntries(Object.entries(limits).slice(0, -1).map(([name, limit]) => [name, BigInt(limit)]));
    await rig.served("a new namespace", rig.admin.call(Namespaces.create, { ...definition, limits: sizes }));
  }
  const hasUsers = random.chance(0.7);
  if (hasUsers) {
    const users = PREFIXES.map((prefix, i) => [`user-${i}`, [prefix, "/common/", "/outside/", DEFINITIONS]]);
    const tokens = await rig.enableUsers(Object.fromEntries(users));
    tenants.forEach(({ connection }, i) => connection.token = tokens[`user-${i}`]);
  }
  await new Model(rig, tenants, hasUsers).run();
}

class Model {
  readonly #rig: Rig;
  readonly #tenants: readonly Tenant[];
  readonly #hasUsers: boolean;
  #leaseId = 0n;

  constructor(rig: Rig, tenants: readonly Tenant[], hasUsers: boolean) {
    this.#rig = rig;
    this.#tenants = tenants;
    this.#hasUsers = hasUsers;
  }

  async run(): Promise<void> {
    const { site, random } = this.#rig;
    const steps = [this.#write, this.#write, this.#write, this.#write, this.#read, this.#grant, this.#watch];
    steps.push(this.#writeAtOnce, this.#intrude, this.#administer);
    for (const tenant of this.#tenants) await this.#read(tenant);
    for (let i = 0, tenant = this.#tenants[0]; i < STEP_COUNT; i++) {
      if (random.chance(0.2)) tenant = random.pick(this.#tenants);
      await site.sleep(random.exponential(100));
      await random.pick(steps).call(this, tenant);
      await this.#compareUsage();
    }
  }

  /** A put, a delete or a transaction, by the tenant or by root. Only root's repairs may claim to be maintenance. */
  async #write(tenant: Tenant): Promise<void> {
    const { random, admin } = this.#rig;
    const isRoot = random.chance(0.3);
    const isTxn = random.chance(0.4);
    const isMarked = random.chance(isRoot ? 0.6 : 0.1);
    const isRepair = isMarked && (isRoot || !this.#hasUsers);
    const first = random.below(6);
    const changes = times(isTxn ? random.within(1, 3) : 1, (i): Change => {
      const owner = isRoot && i > 0 ? random.pick(this.#tenants) : tenant;
      const key = `${owner.prefix}${(first + i) % 6}`;
      return random.chance(0.2)
        ? { tenant: owner, key }
        : { tenant: owner, key, valueSize: random.pick([10, 400, 900]) };
    });
    const verdict: Verdict = { must: [], may: [] };
    const touched = Map.groupBy(changes, (change) => change.tenant);
    const onlyFrees = changes.every(({ tenant: { sizes }, key, valueSize }) =>
      valueSize === undefined || key.length + valueSize < (sizes.get(key) ?? 0)
    );
    for (const [owner, own] of touched) {
      this.#judge(owner, own, isRepair, verdict);
      if (!isRepair && !onlyFrees) this.#judgeRate(owner, verdict);
    }
    const response = send(isRoot ? admin : tenant.connection, changes, isTxn, isMarked ? MAINTENANCE : []);
    const what = `${isRepair ? "a repair" : "a write"} of ${
      changes.map(({ key, valueSize }) => `${key}=${valueSize}`)
    }`;
    if (!await this.#expect(what, response, verdict)) return;
    changes.forEach(apply);
    if (!isRepair) { for (const owner of touched.keys()) this.#spend(owner, onlyFrees ? 0 : 1); }
  }

  #judge(tenant: Tenant, changes: readonly Change[], isRepair: boolean, verdict: Verdict): void {
    const { limits, sizes } = tenant;
    const after = { ...tenant, sizes: new Map(sizes) };
    for (const change of changes) apply({ ...change, tenant: after });
    const hasPuts = changes.some(({ valueSize }) => valueSize !== undefined);
    if (limits.bytes > 0 && liveSizeOf(after) > limits.bytes) verdict.must.push(`limited to ${limits.bytes} bytes`);
    if (limits.keys > 0 && after.sizes.size > limits.keys) verdict.must.push(`limited to ${limits.keys} keys`);
    if (isRepair) return;
    if (limits.read_only) verdict.must.push("read-only");
    if (hasPuts && limits.history_bytes > 0 && tenant.historySize >= limits.history_bytes) verdict.must.push("history");
  }

  /** Writes in flight count against the limits, and no more than they will add. */
  async #writeAtOnce(tenant: Tenant): Promise<void> {
    const { limits, prefix, sizes, connection } = tenant;
    const { random } = this.#rig;
    if (limits.read_only || limits.requests_per_second + limits.history_bytes > 0) return;
    const fresh = times(random.pick([0, 8, 80]), (i) => ({ tenant, key: `${prefix}new/${100 + i}`, valueSize: 900 }));
    const updates = [...sizes].map(([key, size]) => ({ tenant, key, valueSize: size - key.length }));
    const fitCount = Math.min(
      fresh.length,
      (limits.keys || Infinity) - sizes.size,
      Math.floor(((limits.bytes || Infinity) - liveSizeOf(tenant)) / (prefix.length + 907)),
    );
    const isTxn = random.chance(0.3);
    const responses = await Promise.all([...fresh, ...updates].map((change) => send(connection, [change], isTxn)));
    const count = responses.filter((response) => !(response instanceof EtcdError)).length - updates.length;
    this.#rig.checkRange(`new keys of ${prefix} that are written at once`, count, fitCount, fitCount);
    await this.#rig.served("a delete", connection.call(KV.deleteRange, prefixRange(`${prefix}new/`)));
  }

  async #read(tenant: Tenant): Promise<void> {
    const { random, admin } = this.#rig;
    const verdict: Verdict = { must: [], may: [] };
    // Its first read tells the member whose connection it is.
    const isRepair = tenant.credit.atMs > 0 && random.chance(0.15);
    if (!isRepair) this.#judgeRate(tenant, verdict);
    const [connection, headers] = isRepair ? [admin, MAINTENANCE] : [tenant.connection, []];
    const response = connection.call(KV.range, { key: utf8(`${tenant.prefix}0`) }, headers);
    if (await this.#expect(`a read of ${tenant.prefix}`, response, verdict) && !isRepair) this.#spend(tenant, 1);
  }

  /** Its user may write the common tenant too, so its leases count for both together. */
  #isSharing({ prefix }: Tenant): boolean {
    return this.#hasUsers && prefix !== "/common/";
  }

  async #grant(tenant: Tenant): Promise<void> {
    const rig = this.#rig;
    const { connection, leases, limits } = tenant;
    if (leases.length > 0 && rig.random.chance(0.3)) {
      await rig.refused("a second grant", connection.call(Lease.grant, { ID: leases[0], TTL: 600n }), /already exists/);
      await rig.served("a revocation", connection.call(Lease.revoke, { ID: leases.pop()! }));
      return;
    }
    const ID = ++this.#leaseId;
    const isTooLong = rig.random.chance(0.1);
    const all = this.#isSharing(tenant) ? [limits.leases, this.#tenants.at(-1)!.limits.leases] : [limits.leases];
    const isFull = !all.includes(0) && leases.length >= all.reduce((sum, limit) => sum + limit);
    const must = [...isFull ? ["lease"] : [], ...isTooLong ? ["TTL"] : []];
    const response = connection.call(Lease.grant, { ID, TTL: isTooLong ? 1n << 40n : 600n });
    if (await this.#expect(`a grant for ${tenant.prefix}`, response, { must, may: [] })) leases.push(ID);
  }

  async #watch({ connection, watches, limits, prefix }: Tenant): Promise<void> {
    const rig = this.#rig;
    if (watches.length > 0 && rig.random.chance(0.3)) {
      watches.pop()!.cancel();
      return await rig.site.sleep(20);
    }
    const [call, response] = await connection.watch(utf8(`${prefix}0`));
    const isRefused = response instanceof EtcdError || response.canceled;
    const isFull = limits.watchers > 0 && watches.length >= limits.watchers;
    rig.check(isRefused === isFull, `watcher ${watches.length + 1} of ${limits.watchers} is refused: ${isRefused}`);
    if (isRefused) call.cancel();
    else watches.push(call);
  }

  /** A user can neither observe nor use up the limits of another tenant, and cannot change a definition. */
  async #intrude(victim: Tenant): Promise<void> {
    const rig = this.#rig;
    const { random } = rig;
    const { connection } = random.pick(this.#tenants.filter((one) => one !== victim));
    if (!this.#hasUsers || victim.prefix === "/common/") return;
    const isDefinition = random.chance(0.3);
    const key = isDefinition ? `${DEFINITIONS}namespaces/${victim.namespace}` : `${victim.prefix}0`;
    const put = { tenant: victim, key, valueSize: 3000 };
    for (const changes of [[put], [{ tenant: victim, key }]]) {
      const response = send(connection, changes, random.chance(0.5));
      await this.#expect(`another user's write of ${key}`, response, { must: [DENIED], may: [] });
    }
    if (isDefinition) return;
    const response = connection.call(KV.range, { key: utf8(key) });
    await this.#expect(`another user's read of ${key}`, response, { must: [DENIED], may: [] });
  }

  /** Root compacts, uses keys outside all namespaces, or changes whether a namespace is read-only. */
  async #administer({ namespace, limits }: Tenant): Promise<void> {
    const rig = this.#rig;
    const { admin, random } = rig;
    const key = "/outside/key";
    const { header } = await rig.served("a put outside", admin.call(KV.put, putOf(key, 3000)));
    await rig.served("a read outside", admin.call(KV.range, { key: utf8(key) }));
    await rig.served("a transaction outside", admin.call(KV.txn, { success: [{ request_put: putOf(key, 10) }] }));
    await rig.served("a delete outside", admin.call(KV.deleteRange, { key: utf8(key) }));
    const [watch, created] = await admin.watch(utf8(key));
    rig.check(!(created instanceof EtcdError) && !created.canceled, "a watcher outside is refused");
    watch.cancel();
    if (random.chance(0.3)) {
      await rig.served("a compaction", admin.call(KV.compact, { revision: header!.revision, physical: true }), 2000);
    }
    limits.read_only = !limits.read_only && random.chance(0.4);
    await rig.served(
      "an update",
      admin.call(Namespaces.update, { name: utf8(namespace), read_only: limits.read_only }),
    );
  }

  /** Resolves to whether the request has succeeded. */
  async #expect(what: string, call: Promise<unknown>, { must, may }: Verdict): Promise<boolean> {
    const response = await call;
    const error = response instanceof EtcdError ? response.message : undefined;
    const isRight = error === undefined ? must.length === 0 : [...must, ...may].some((words) => error.includes(words));
    this.#rig.site.tell(() => `${what}: ${error ?? "OK"}`);
    this.#rig.check(isRight, `${what} ends with "${error ?? "success"}", instead of "${must.join() || "success"}"`);
    return error === undefined;
  }

  async #compareUsage(): Promise<void> {
    const rig = this.#rig;
    const { tenants } = await rig.served("a usage request", rig.admin.call(Namespaces.usage, {}));
    for (const tenant of this.#tenants) {
      const usage: Partial<NamespaceUsage> = tenants.find(({ prefix }) => latin1(prefix) === tenant.prefix)?.usage ??
        {};
      const sharing = this.#tenants.filter((one) =>
        this.#isSharing(one) && (one === tenant || !this.#isSharing(tenant))
      );
      const leases = [
        this.#isSharing(tenant) ? 0 : tenant.leases.length,
        sharing.flatMap(({ leases }) => leases).length,
      ];
      const shown = [usage.live_bytes, usage.keys, usage.leases, usage.shared_leases, usage.watchers].map((count) =>
        count ?? 0
      ).join();
      const truth = [liveSizeOf(tenant), tenant.sizes.size, ...leases, tenant.watches.length].join();
      rig.check(
        shown === truth,
        `${tenant.prefix} shows the bytes, keys, leases, shared leases and watchers ${shown}, and has ${truth}`,
      );
      tenant.historySize = Number(usage.history_bytes ?? 0);
    }
  }

  /** The member's clock and the network make the credit uncertain by a little. */
  #judgeRate(tenant: Tenant, { must, may }: Verdict): void {
    const { low, high } = this.#creditOf(tenant);
    if (low < 1.1) (high < 0.9 ? must : may).push("per second");
  }

  /** An idle tenant may send one second's worth at once. */
  #creditOf({ credit, limits: { requests_per_second: rate } }: Tenant): Tenant["credit"] {
    const atMs = this.#rig.site.nowMs;
    const refilled = (count: number) =>
      rate === 0 ? Infinity : Math.min(rate, count + (atMs - credit.atMs) * rate / 1000);
    return { low: refilled(credit.low), high: refilled(credit.high), atMs };
  }

  #spend(tenant: Tenant, countMin: number): void {
    const { low, high, atMs } = this.#creditOf(tenant);
    tenant.credit = { low: Math.max(0, low - 1), high: Math.max(0, high - countMin), atMs };
  }
}

function send(connection: Connection, changes: readonly Change[], isTxn: boolean, headers?: Headers): Promise<unknown> {
  const success = changes.map(({ key, valueSize }) =>
    valueSize === undefined ? { request_delete_range: { key: utf8(key) } } : { request_put: putOf(key, valueSize) }
  );
  const [{ request_put: put, request_delete_range: deletion }] = success;
  if (isTxn) return connection.call(KV.txn, { success }, headers);
  return put === undefined ? connection.call(KV.deleteRange, deletion, headers) : connection.call(KV.put, put, headers);
}

function apply({ tenant: { sizes }, key, valueSize }: Change): void {
  if (valueSize === undefined) sizes.delete(key);
  else sizes.set(key, key.length + valueSize);
}

function liveSizeOf({ sizes }: Tenant): number {
  return sizes.values().reduce((sum, size) => sum + size, 0);
}
