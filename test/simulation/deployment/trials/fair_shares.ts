/** docs/multi-tenancy.md#fair-shares: two greedy tenants and a modest one fill the quota, and shares.ts says who is refused. */

import { latin1, utf8 } from "../../../../src/base/bytes.ts";
import { KV, Lease, Maintenance, Namespaces } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { prefixRange } from "../clients.ts";
import type { Connection } from "./connection.ts";
import { putOf, type Rig, times } from "./rig.ts";

const QUOTA = 600_000;
const VALUE_SIZE = QUOTA / 120;
/** What the quota counts for a put, at most. */
const COST = (VALUE_SIZE + 300) / QUOTA;
const STEP_COUNT = 200;
const COMPACTION_STEP_COUNT = 50;
const NAMES = ["first", "second", "modest"] as const;
type Name = typeof NAMES[number];

/** Sizes are parts of the quota. */
interface Usage {
  readonly used: number;
  readonly tenants: Record<Name, { stored: number; history: number; share: number; isExceeded: boolean }>;
}

interface Plan {
  /** The tenants update one key each, so they store history. Otherwise they add keys. */
  readonly updates: boolean;
  readonly compaction: "none" | "automatic" | "regular";
  readonly weights: Record<Name, number>;
  /** The modest tenant's `--bytes`, and the keys outside all namespaces, as parts of the quota. */
  readonly claim: number;
  readonly outside: number;
}

export async function fairShares(rig: Rig): Promise<void> {
  const { random } = rig;
  const updates = random.chance(0.6);
  const hasQuota = random.chance(0.9);
  const plan: Plan = {
    updates,
    compaction: random.pick(["none", "automatic", updates ? "regular" : "none", "none"] as const),
    weights: { first: 6, second: random.pick([0, 4, 4]), modest: random.pick([0, 1, 1]) },
    claim: random.pick([0, 0.15, 2]),
    outside: random.pick([0, 0.1]),
  };
  await rig.start({
    "quota-backend-bytes": hasQuota ? QUOTA : -1,
    "quota-auto-compaction": hasQuota && plan.compaction === "automatic",
  });
  rig.site.tell(() => JSON.stringify(plan));
  const shares = new Shares(rig, plan);
  await shares.create();
  if (hasQuota) await shares.run();
  else for (let i = 0; i < 10; i++) await rig.served("a put without a quota", shares.put("first"));
}

class Shares {
  readonly #rig: Rig;
  readonly #plan: Plan;
  readonly #connections: Record<Name, Connection>;
  #keyCount = 0;
  #compactionCount = 0;

  constructor(rig: Rig, plan: Plan) {
    this.#rig = rig;
    this.#plan = plan;
    this.#connections = byName((name) => rig.connect(name));
  }

  async create(): Promise<void> {
    const rig = this.#rig;
    const { claim, outside } = this.#plan;
    await rig.served("a put", rig.admin.call(KV.put, putOf("outside", outside * QUOTA)));
    for (const name of NAMES) {
      const limits = { bytes: BigInt(name === "modest" ? claim * QUOTA : 0) };
      const definition = { name: utf8(name), prefix: utf8(`/${name}/`), limits };
      await rig.served("a new namespace", rig.admin.call(Namespaces.create, definition));
      await rig.served("a put", this.#connections[name].call(KV.put, putOf(`/${name}/0`, VALUE_SIZE)));
    }
  }

  put(name: Name, updates = this.#plan.updates): Promise<unknown> {
    const put = putOf(`/${name}/${updates ? 0 : ++this.#keyCount}`, VALUE_SIZE);
    const connection = this.#connections[name];
    if (this.#rig.random.chance(0.7)) return connection.call(KV.put, put);
    return connection.call(KV.txn, { success: [{ request_put: put }] });
  }

  async run(): Promise<void> {
    const rig = this.#rig;
    const { site, random } = rig;
    const { weights, compaction, updates } = this.#plan;
    const warningCount = (): number =>
      site.coverage.counts.entries().reduce(
        (sum, [name, count]) => sum + (/refusing a tenant/.test(name) ? count : 0),
        0,
      );
    const startMs = site.nowMs;
    const earlierCount = warningCount();
    this.#checkShares(await this.#usage());
    const isLent = updates && compaction === "none" && weights.second * weights.modest > 0 && random.chance(0.6);
    if (isLent) await this.#lend();
    let refusalCount = 0;
    for (let step = 1; step <= STEP_COUNT; step++) {
      await site.sleep(50);
      if (!await this.#write(random.weighted(weights))) refusalCount++;
      if (compaction === "regular" && step % COMPACTION_STEP_COUNT === 0) await this.#compact();
    }
    const warningCountMax = refusalCount === 0 ? 0 : 1 + (site.nowMs - startMs) / 60_000;
    rig.checkRange("warnings of refusals", warningCount() - earlierCount, Math.min(1, refusalCount), warningCountMax);
    if (isLent) await this.#checkDivision();
    else if (updates && compaction === "none" && weights.modest > 0) await this.#checkReserve();
    await this.#fillUp();
  }

  #checkShares({ tenants: { first, second, modest } }: Usage): void {
    const rig = this.#rig;
    const { claim, outside } = this.#plan;
    const space = 0.85 - outside;
    rig.checkRange("the sum of the shares", first.share + second.share + modest.share, space - 0.01, space);
    rig.checkRange("the share of an equal tenant", second.share, first.share, first.share);
    if (claim === 0) rig.checkRange("the share of an equal tenant", modest.share, first.share, first.share);
    else if (claim > space) rig.checkRange("the share for too large a limit", modest.share, 1.5 * first.share, space);
    else rig.checkRange("the share for a limit", modest.share, claim + 0.01, claim + (space - claim) / 3);
  }

  /** One put or grant, judged by the usage before it. Resolves to whether it was admitted. */
  async #write(name: Name): Promise<boolean> {
    const rig = this.#rig;
    const usage = await this.#usage();
    const connection = this.#connections[name];
    const ID = 1n;
    const { updates, compaction } = this.#plan;
    const isCompactedFor = updates && compaction === "automatic";
    const isGrant = !isCompactedFor && rig.random.chance(0.1);
    const response = await (isGrant ? connection.call(Lease.grant, { ID, TTL: 60n }) : this.put(name));
    const error = response instanceof EtcdError ? response.message : undefined;
    const isRefused = error !== undefined;
    if (isGrant && !isRefused) await rig.served("a revocation", connection.call(Lease.revoke, { ID }));
    if (error?.includes("namespace quota exceeded") && name === "modest" && !updates) return true;
    const what = `${name} gets "${error ?? "OK"}" at ${JSON.stringify(usage, (_, one) => one.toFixed?.(3) ?? one)}`;
    rig.check(!isRefused || error.includes("namespace share exceeded"), what);
    if (isCompactedFor) rig.check(!isRefused, what);
    else if (usage.used + COST < 0.97) {
      rig.check(isRefused ? this.#mayRefuse(name, usage) : !mustRefuse(name, usage), what);
      rig.check(usage.tenants[name].isExceeded === isRefused || updates, `the usage shows otherwise: ${what}`);
    } else rig.check(isRefused || isGrant || usage.used + VALUE_SIZE / QUOTA < 0.97, what);
    return !isRefused;
  }

  #mayRefuse(name: Name, usage: Usage): boolean {
    const { tenants, used } = usage;
    const { weights, updates } = this.#plan;
    const excess = excessOf(name, usage);
    const excessMax = Math.max(...NAMES.map((one) => excessOf(one, usage)));
    // The further tenants follow evenly between 85 and 91 %.
    if (used >= 0.849 && excess > 0 && excess >= excessMax * (0.9 - used) / 0.06) return true;
    // Others need space only if they write, and lack it only if a tenant has more than its share.
    const isContested = NAMES.some((one) => one !== name && weights[one] > 0) && excessMax > 0;
    // A member that has seen the pace of compactions reserves only what is written between them.
    const isPaced = this.#compactionCount >= 2 && weights.second === 0;
    return used >= 0.299 && updates && tenants[name].history > 0 && isContested && !isPaced;
  }

  /** The greedy tenants have left the modest one, who has written all along, most of its share. */
  async #checkReserve(): Promise<void> {
    while (await this.#write("modest"));
    const { stored, share } = (await this.#usage()).tenants.modest;
    this.#rig.checkRange("the part of its share that a steady tenant gets", stored / share, 0.85, Infinity);
  }

  /** The first tenant takes most of the quota while the others are idle. Then they begin, with puts: space is reserved by growth. */
  async #lend(): Promise<void> {
    while ((await this.#usage()).used < 0.7) await this.#rig.served("a put beside idle tenants", this.put("first"));
    for (const name of ["modest", "second"] as const) await this.#rig.served("a first put", this.put(name));
  }

  /** What is left goes to the others in proportion to their shares, however fast they write. */
  async #checkDivision(): Promise<void> {
    while (await this.#write("modest"));
    const { second, modest } = (await this.#usage()).tenants;
    const ratio = (modest.stored / modest.share) / (second.stored / second.share);
    this.#rig.checkRange("the slower tenant's part of its share, of the faster one's", ratio, 0.7, 1.4);
  }

  /** Tenants never raise NOSPACE. Root can, and then everything is as in etcd until the way back. */
  async #fillUp(): Promise<void> {
    const rig = this.#rig;
    const { admin } = rig;
    const alarmCount = async () => (await rig.served("an alarm list", admin.call(Maintenance.alarm, {}))).alarms.length;
    for (const name of NAMES.toReversed()) await Promise.all(times(50, () => this.put(name, false)));
    rig.checkRange("the part of the quota that tenants can fill", (await this.#usage()).used, 0, 0.97);
    rig.checkRange("alarms after tenants' puts", await alarmCount(), 0, 0);
    for (let i = 0; i < 20 && await alarmCount() === 0; i++) {
      await admin.call(KV.put, putOf(`outside-${i}`, QUOTA / 15));
    }
    await rig.refused("a tenant's put under NOSPACE", this.put("first"), /database space exceeded/);
    const repair = { success: [{ request_put: putOf("/first/0", 10) }] };
    await rig.served("a repair under NOSPACE", admin.call(KV.txn, repair, [["keelson-maintenance", "true"]]));
    rig.checkRange("alarms after a repair", await alarmCount(), 1, 1);
    for (const name of NAMES) await rig.served("a delete", admin.call(KV.deleteRange, prefixRange(`/${name}/`)));
    await this.#compact();
    await rig.site.run(["alarm", "disarm", "--endpoints", "http://trial-0:2379"]);
    await rig.served("a tenant's put after the way back", this.put("first"));
  }

  async #compact(): Promise<void> {
    const rig = this.#rig;
    const { revision } = (await rig.status()).header!;
    await rig.admin.call(KV.compact, { revision, physical: true });
    this.#compactionCount++;
  }

  async #usage(): Promise<Usage> {
    const rig = this.#rig;
    const response = await rig.served("a usage request", rig.admin.call(Namespaces.usage, {}));
    const tenants = byName((name) => {
      const usage = response.tenants.find(({ prefix }) => latin1(prefix) === `/${name}/`)!.usage!;
      const [stored, history, share] = [usage.stored_bytes, usage.history_bytes, usage.share_bytes].map(partOfQuota);
      return { stored, history, share, isExceeded: usage.is_share_exceeded };
    });
    return { used: partOfQuota(response.quota_used_bytes), tenants };
  }
}

function mustRefuse(name: Name, usage: Usage): boolean {
  const excess = excessOf(name, usage);
  const isFurthest = NAMES.every((one) => excessOf(one, usage) <= excess);
  return excess > 0 && usage.used >= (isFurthest ? 0.851 : 0.911);
}

function excessOf(name: Name, { tenants }: Usage): number {
  return tenants[name].stored - tenants[name].share;
}

function partOfQuota(size: bigint): number {
  return Number(size) / QUOTA;
}

function byName<Value>(make: (name: Name) => Value): Record<Name, Value> {
  return Object.fromEntries(NAMES.map((name) => [name, make(name)])) as Record<Name, Value>;
}
