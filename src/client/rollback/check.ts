/**
 * Checks, without writing, whether a rollback plan would fail halfway or looks like a mistake. The client sums up the
 * plan's changes, and the server checks those totals against its limits.
 */

import { Namespaces } from "../messages/mod.ts";
import { EtcdError } from "../mod.ts";
import { type Change, growthOf, kindOf } from "./difference.ts";
import { Layout } from "./layout.ts";
import type { Plan } from "./plan.ts";
import { PrefixCheck } from "./prefix_check.ts";
import { callPatiently, type Cluster, ifOffered, isTooLarge } from "./requests.ts";
import { sizeOf, type Source } from "./source.ts";

/**
 * The maximum number of parts (groups of keys with the same tenant and permission), and of leases, in one
 * CheckPlanRequest.
 */
const PARTS_MAX = 20_000;

const UNCHECKED =
  "Not checked: the quota, alarms, namespace limits, memory, disk, write permissions and the request size";

/** The results of the check, as sentences for the user. */
export interface Findings {
  /** Reasons why writing the plan would fail, or would stop all other clients. */
  readonly obstacles: readonly string[];
  /** Reasons why the plan's prefix is probably not the intended one, although the plan would succeed. */
  readonly doubts: readonly string[];
  /** Consequences for other tenants, and what could not be checked. */
  readonly warnings: readonly string[];
}

/** Where a plan's prefix comes from, if the user has not simply selected it. */
export interface PrefixOrigin {
  /** Set if the prefix is merely the common prefix of the keys to write, so that it selects no other keys. */
  readonly isPrefixDerived?: boolean | undefined;
  /** The prefix that the keys have in their source, if the plan gives them another one. */
  readonly renamedFrom?: Uint8Array | undefined;
  /** The keys of an imported file, if the plan deletes all others under the prefix. */
  readonly prunedTo?: Source | undefined;
}

/**
 * Other clients keep writing, so a plan without obstacles can still fail. Rejects with EtcdError, or an error of the
 * plan's storage (`Spool`).
 */
export async function checkPlan(
  cluster: Cluster,
  plan: Plan,
  { isPrefixDerived, renamedFrom, prunedTo }: PrefixOrigin = {},
): Promise<Findings> {
  const { prefix, summary } = plan;
  if (plan.changeCount === 0) return { obstacles: [], doubts: [], warnings: [] };
  const layout = await Layout.read(cluster, prefix);
  const prefixCheck = await (isPrefixDerived ? PrefixCheck.ofKeysIn(cluster, prefix) : PrefixCheck.in(cluster, prefix));
  const totals = new Totals(prefix, layout ?? new Layout(prefix));
  for await (const page of plan.spool.read()) {
    for (const change of page) {
      totals.add(change);
      prefixCheck.add(change.key, { isDeleted: change.after === undefined, isCreated: change.before === undefined });
    }
  }
  // The prefix may be computed from patterns or a file's keys. The user has then not typed it, so the only check is
  // whether the changed keys belong to several tenants.
  const nameDoubt = isPrefixDerived
    ? prefixCheck.tenantsDoubt("The change")
    : renamedFrom !== undefined
    ? prefixCheck.renameDoubt(renamedFrom)
    : prefixCheck.doubt(summary.update + summary.delete === 0);
  const doubt = nameDoubt ?? (prunedTo && await prefixCheck.pruneDoubt(prunedTo, summary, renamedFrom !== undefined));
  return { ...await verdictOf(cluster, totals), doubts: doubt ? [doubt] : [] };
}

async function verdictOf(cluster: Cluster, totals: Totals): Promise<Pick<Findings, "obstacles" | "warnings">> {
  const unchecked = (reason: string) => ({ obstacles: [], warnings: [`${UNCHECKED}, because ${reason}.`] });
  try {
    return await ifOffered(callPatiently(cluster, Namespaces.checkPlan, totals.request)) ??
      unchecked("this server cannot judge a plan: it is etcd");
  } catch (error) {
    if (!isTooLarge(error) && !(error instanceof EtcdError && error.status === "INVALID_ARGUMENT")) throw error;
    return unchecked("the plan has too many tenants or leases");
  }
}

function emptyPart(key: Uint8Array) {
  const counts = { creates: 0n, updates: 0n, deletes: 0n };
  const puts = { put_bytes: 0n, put_key_bytes: 0n, added_bytes: 0n, replaced_bytes: 0n };
  return { key, ...counts, ...puts, deleted_bytes: 0n, deleted_key_bytes: 0n };
}

class Totals {
  readonly #prefix: Uint8Array;
  readonly #layout: Layout;
  readonly #parts = new Map<string, ReturnType<typeof emptyPart>>();
  readonly #leases = new Set<bigint>();
  #largestPutSize = 0;

  constructor(prefix: Uint8Array, layout: Layout) {
    this.#prefix = prefix;
    this.#layout = layout;
  }

  /** Adds a change to the totals. It stops once they exceed PARTS_MAX, since the server then refuses the request. */
  add(change: Change): void {
    if (Math.max(this.#parts.size, this.#leases.size) > PARTS_MAX) return;
    const { key, before, after } = change;
    const id = this.#layout.partOf(key);
    const part = this.#parts.get(id) ?? emptyPart(new Uint8Array(key.subarray(this.#prefix.length)));
    this.#parts.set(id, part);
    part[`${kindOf(change)}s`]++;
    if (after === undefined) {
      part.deleted_bytes += BigInt(sizeOf(before));
      part.deleted_key_bytes += BigInt(key.length);
      return;
    }
    part.put_bytes += BigInt(sizeOf(after));
    part.put_key_bytes += BigInt(key.length);
    part.added_bytes += BigInt(Math.max(0, growthOf(change)));
    part.replaced_bytes += BigInt(sizeOf(before));
    if (after.lease !== 0n && after.lease !== before?.lease) this.#leases.add(after.lease);
    this.#largestPutSize = Math.max(this.#largestPutSize, sizeOf(after));
  }

  get request() {
    const parts = [...this.#parts.values()];
    const leases = [...this.#leases];
    return { prefix: this.#prefix, parts, leases, largest_put_bytes: BigInt(this.#largestPutSize) };
  }
}
