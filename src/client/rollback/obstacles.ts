/** What would stop a plan halfway, and what looks like a mistake: found before the first write, without writing. */

import { latin1 } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { MAINTENANCE_QUOTA_RATIO, SHARE_END_RATIO, SHARE_START_RATIO } from "../../base/namespace_limits.ts";
import { formatSize } from "../../base/text/size.ts";
import { Maintenance, Namespaces } from "../messages/mod.ts";
import { EtcdError } from "../mod.ts";
import type { Change } from "./difference.ts";
import type { Plan } from "./plan.ts";
import { probeWrites } from "./probes.ts";
import { callPatiently, type Cluster } from "./requests.ts";
import { Load, readTenants, TenantLoads, type Tenants } from "./tenants.ts";

/** AlarmType (frozen: on the wire). */
const NOSPACE = 1, CORRUPT = 2;
const SLASH = 0x2f;
/** Tenants that a text names. */
const NAMED_MAX = 3;

/** Sentences for the user. */
export interface Findings {
  /** The plan would fail. */
  readonly obstacles: readonly string[];
  /** The plan would succeed, but its prefix is probably not the intended one. */
  readonly doubts: readonly string[];
}

/** The cluster's quota; a limit of 0 is unknown or none. */
interface Space {
  readonly used: number;
  readonly limit: number;
}

/** Other clients write on, so a plan without obstacles can still fail. Rejects with EtcdError, and what the spool throws. */
export async function checkPlan(cluster: Cluster, plan: Plan): Promise<Findings> {
  if (plan.changeCount === 0) return { obstacles: [], doubts: [] };
  const [known, alarms] = await Promise.all([
    ifOffered(readTenants((request) => callPatiently(cluster, Namespaces.usage, request), plan.prefix)),
    ifOffered(callPatiently(cluster, Maintenance.alarm, {})).then((found) => found?.alarms.map(({ alarm }) => alarm)),
  ]);
  const total = new Load(), tenants = new TenantLoads(known?.tenants ?? []);
  let sibling: Change | undefined;
  for await (const page of plan.spool.read()) {
    for (const change of page) {
      total.add(change);
      tenants.add(change);
      sibling ??= isInSibling(plan.prefix, change.key) ? change : undefined;
    }
  }
  const space = known?.space ?? await spaceOf(cluster), mayMaintain = known?.mayMaintain ?? false;
  const obstacles = [
    ...alarms?.includes(CORRUPT)
      ? ["The cluster has a CORRUPT alarm, and refuses all writes until it is repaired."]
      : [],
    ...spaceObstacles(total, space, alarms?.includes(NOSPACE) ?? false, mayMaintain),
    ...tenantObstacles(tenants, total, space, known),
  ];
  // A probe that does not fit in the quota would raise the alarm.
  if (obstacles.length === 0) obstacles.push(...await probeWrites(cluster, plan));
  return { obstacles, doubts: doubtsOf(plan, tenants, sibling) };
}

/** etcd has no namespaces, and some versions show their status only to root. */
async function ifOffered<Result>(call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof EtcdError && ["UNIMPLEMENTED", "PERMISSION_DENIED"].includes(error.status)) return undefined;
    throw error;
  }
}

/** etcd reuses free pages, but refuses writes once its file has the size of the quota. */
async function spaceOf(cluster: Cluster): Promise<Space> {
  const status = await ifOffered(callPatiently(cluster, Maintenance.status, {}));
  const [size, inUse, limit] = [status?.dbSize, status?.dbSizeInUse, status?.dbSizeQuota].map((one) =>
    Number(one ?? 0)
  );
  return { used: size >= limit ? size : inUse, limit: Math.max(0, limit) };
}

function spaceObstacles(total: Load, { used, limit }: Space, hasAlarm: boolean, mayMaintain: boolean): string[] {
  if (total.putCount === 0) return [];
  const advice =
    "Raise --quota-backend-bytes; or export the wanted state, compact the history, and import it with --prune.";
  if (hasAlarm && !mayMaintain) return [`The cluster has a NOSPACE alarm, and refuses this user's puts. ${advice}`];
  // Beyond the quota, only if that stops no other client that the alarm has not stopped already.
  const free = (hasAlarm ? MAINTENANCE_QUOTA_RATIO : 1) * limit - used;
  if (limit === 0 || total.cost < free) return [];
  const sizes = `${formatSize(total.cost)} of the cluster's quota, which has ${
    formatSize(Math.max(0, Math.floor(free)))
  } free`;
  return [`The changes need ${sizes}. ${advice}`];
}

function tenantObstacles(tenants: TenantLoads, total: Load, space: Space, known: Tenants | undefined): string[] {
  const ratio = space.limit === 0 ? 0 : (space.used + total.cost) / space.limit;
  return tenants.touched.flatMap(({ tenant: { name, prefix, limits, usage }, load }) => {
    const after = (used: bigint | undefined, growth: number): number => Number(used ?? 0) + growth;
    const exceeds = (amount: number, limit: bigint | undefined): boolean => Boolean(limit) && amount > limit!;
    const size = after(usage?.live_bytes, load.size), keyCount = after(usage?.keys, load.keyCount);
    const history = after(usage?.history_bytes, load.historySize);
    const isLimited = !known!.mayMaintain, puts = isLimited && load.putCount > 0;
    const isBeyondShare = usage?.is_share_exceeded === true ||
      (ratio >= SHARE_START_RATIO && after(usage?.stored_bytes, load.cost) > (usage?.share_bytes ?? 0));
    const problems: readonly (readonly [isPresent: boolean, text: () => string])[] = [
      [
        load.grows && exceeds(size, limits!.bytes),
        () => `would have ${formatSize(size)}, over its quota of ${formatSize(Number(limits!.bytes))}`,
      ],
      [
        load.creates && exceeds(keyCount, limits!.keys),
        () => `would have ${keyCount} keys, over its quota of ${limits!.keys}`,
      ],
      [isLimited && limits!.read_only, () => "is read-only"],
      [
        puts && exceeds(history + 1, limits!.history_bytes),
        () => `would reach its limit of ${formatSize(Number(limits!.history_bytes))} of history`,
      ],
      [puts && (isBeyondShare || ratio >= SHARE_END_RATIO), () => "would exceed its share of the cluster's quota"],
    ];
    return problems.filter(([isPresent]) => isPresent).map(([, text]) =>
      `Namespace ${keyText(name)} (${keyText(prefix)}) ${text()}. Root can change its limits with \`namespace update\`.`
    );
  });
}

/** "/team1" also matches "/team10/config". */
function isInSibling(prefix: Uint8Array, key: Uint8Array): boolean {
  return prefix.length > 0 && prefix.at(-1) !== SLASH && key.indexOf(SLASH, prefix.length) > prefix.length;
}

function doubtsOf({ prefix, summary }: Plan, tenants: TenantLoads, sibling: Change | undefined): string[] {
  if (prefix.length === 0 || tenants.isTenant(prefix)) return [];
  const covered = tenants.coveredBy(prefix), text = keyText(prefix);
  if (covered.length > 1) {
    const named = covered.slice(0, NAMED_MAX).map(keyText).join(", ");
    return [
      `The prefix ${text} covers ${covered.length} tenants: ${named}${covered.length > NAMED_MAX ? ", ..." : "."}`,
    ];
  }
  if (sibling !== undefined) {
    return [`The prefix ${text} does not end in "/", so it also matches ${keyText(sibling.key)}.`];
  }
  const isRoot = latin1(prefix) === "/" && summary.update + summary.delete > 0;
  return isRoot ? ['The prefix is "/", as it would be with an unset shell variable.'] : [];
}
