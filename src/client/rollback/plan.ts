/** What a rollback would change, found without writing. */

import { assert } from "../../base/assert.ts";
import { compareBytes, startsWith } from "../../base/bytes.ts";
import { type LeasePolicy, SKIP_LEASED } from "../mod.ts";
import { type Change, growthOf, isManaged, isSame, kindOf, pairs } from "./difference.ts";
import { RollbackError } from "./error.ts";
import { Leases, type Resolved, type Skipped } from "./leases.ts";
import type { Cluster } from "./requests.ts";
import { currentRevision, historySource, sizeOf, type Source, type Stored, type Versioned } from "./source.ts";
import { MemorySpool, type Spool } from "./spool.ts";

export interface PlanOptions {
  /** An empty prefix selects all keys. */
  readonly prefix: Uint8Array;
  /** Narrows the prefix to the keys that pass. Default: all do. */
  readonly selects?: ((key: Uint8Array) => boolean) | undefined;
  /** Default: SKIP_LEASED. */
  readonly leases?: LeasePolicy;
  /** Keys that the source lacks are kept. Default: they are deleted. */
  readonly keepsOtherKeys?: boolean;
  /** Keys that exist are left as they are, so only missing keys are written. Default: false. */
  readonly keepsExistingKeys?: boolean;
  /** Keys that changed after this revision are not written. Default: the current revision. */
  readonly baseRevision?: number | undefined;
  /** Empty storage that receives the plan's changes. Default: a MemorySpool. */
  readonly spool?: Spool;
  readonly signal?: AbortSignal;
  /** Called in key order. A change's bytes point into a whole page of keys, so copy any that are kept. */
  readonly onChange?: (change: Change) => void;
  /** Called for a key that is left alone because of its lease. */
  readonly onSkipped?: (change: Skipped) => void;
  readonly onProgress?: (summary: Readonly<Summary>) => void;
}

/** The totals of a plan. Fields that end in "Size" are bytes, and all others count keys. */
export interface Summary {
  create: number;
  update: number;
  delete: number;
  unchanged: number;
  /** Keys that the source has. */
  sourceCount: number;
  /** Bytes of keys and values to write. */
  writeSize: number;
  /** Bytes by which the live data grows. It is negative if the data shrinks. */
  growthSize: number;
  /** Keys that are reattached to their live lease, at the user's request. */
  leaseKept: number;
  /** Keys skipped because their old lease has expired. */
  leaseSkipped: number;
  /** Keys skipped because they would be reattached to a live lease. */
  liveLeaseSkipped: number;
  /** Keys that are written without their lease, at the user's request. */
  leaseDetached: number;
  /** Keys skipped because they currently have a lease, such as held locks. */
  heldSkipped: number;
  /** Keys that currently have a lease, and are deleted or detached from it at the user's request. */
  leaseTaken: number;
  /** The number of Keelson's reserved keys that differ between source and cluster. The plan leaves them alone. */
  reserved: number;
  /** When a plan is continued or undone: keys that are already in the wanted state. */
  alreadyDone: number;
  /** When a plan is continued or undone: keys skipped because other clients have changed them. */
  conflicts: number;
}

export interface Plan {
  readonly prefix: Uint8Array;
  /** The revision of the cluster with which the source was compared. */
  readonly baseRevision: number;
  readonly summary: Readonly<Summary>;
  /** Keys to create, update or delete. */
  readonly changeCount: number;
  readonly leases: LeasePolicy;
  readonly spool: Spool;
}

/**
 * Compares the cluster's keys under the prefix with `source`, and returns the plan of changes, without writing to the
 * cluster. Rejects with RollbackError, EtcdError, and what the source and the spool throw.
 */
export async function planRollback(cluster: Cluster, source: Source, options: PlanOptions): Promise<Plan> {
  const { prefix, signal } = options;
  const baseRevision = options.baseRevision ?? await currentRevision(cluster, prefix);
  return await planOf(cluster, { ...options, baseRevision }, async function* (summary) {
    for await (const page of pairs(baseState(cluster, prefix, baseRevision, signal), source(signal))) {
      yield page.filter((pair) => isToChange(pair, options, summary));
    }
  });
}

/**
 * Plans the creation of `keys`, which must be sorted. A key that turns out to exist counts as already done if it is in
 * the wanted state, and otherwise as a conflict.
 */
export function planCreation(cluster: Cluster, keys: readonly Stored[], leases: LeasePolicy): Promise<Plan> {
  return planOf(cluster, { prefix: new Uint8Array(0), baseRevision: 0, leases }, async function* () {
    yield keys.map((after) => ({ key: after.key, before: undefined, after }));
  });
}

/**
 * Builds a plan from the changes that `differences` yields in key order. Changes that the lease policy forbids are
 * skipped. The others are counted, and stored in the plan's `Spool`.
 */
export async function planOf(
  cluster: Cluster,
  options: PlanOptions & { readonly baseRevision: number },
  differences: (summary: Summary) => AsyncIterable<readonly Change[]>,
): Promise<Plan> {
  const { prefix, baseRevision, leases = SKIP_LEASED, spool = new MemorySpool() } = options;
  const rule = new Leases(cluster, leases);
  const summary = emptySummary();
  let last: Uint8Array | undefined;
  for await (const different of differences(summary)) {
    const resolved = await rule.resolve(different, options.signal);
    const { changes, skipped } = resolved;
    summary.unchanged += different.length - changes.length - skipped.length;
    count(resolved, summary);
    for (const change of changes) {
      assert(last === undefined || compareBytes(last, change.key) < 0, "a plan has each key once, in order");
      assert(startsWith(change.key, prefix), "a plan stays within its prefix");
      last = change.key;
    }
    await spool.append(changes);
    for (const change of changes) options.onChange?.(change);
    for (const change of skipped) options.onSkipped?.(change);
    options.onProgress?.(summary);
  }
  const changeCount = summary.create + summary.update + summary.delete;
  return { prefix, baseRevision, summary, changeCount, leases, spool };
}

export async function* baseState(
  cluster: Cluster,
  prefix: Uint8Array,
  revision: number,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly Versioned[]> {
  try {
    yield* historySource(cluster, prefix, revision)(signal);
  } catch (error) {
    if (!(error instanceof RollbackError) || error.kind !== "compacted") throw error;
    throw new RollbackError("base_compacted", `the base revision ${revision} has been compacted`);
  }
}

/** Returns whether the key must be changed, and updates the counts in `summary` for keys that need no change. */
function isToChange({ key, before, after }: Change, options: PlanOptions, summary: Summary): boolean {
  if (options.selects?.(key) === false) return false;
  if (after === undefined && options.keepsOtherKeys) return false;
  const isEqual = isSame(before, after) || (before !== undefined && options.keepsExistingKeys === true);
  if (!isManaged(options.prefix, key)) {
    if (!isEqual) summary.reserved++;
    return false;
  }
  if (after !== undefined) summary.sourceCount++;
  if (isEqual) summary.unchanged++;
  return !isEqual;
}

const SKIPPED_COUNTS = { held: "heldSkipped", live: "liveLeaseSkipped", expired: "leaseSkipped" } as const;

function count({ changes, skipped, detachedCount }: Resolved, summary: Summary): void {
  for (const { reason } of skipped) summary[SKIPPED_COUNTS[reason]]++;
  summary.leaseDetached += detachedCount;
  for (const change of changes) {
    const oldLease = change.before?.lease ?? 0n;
    const newLease = change.after?.lease ?? 0n;
    summary[kindOf(change)]++;
    summary.writeSize += sizeOf(change.after);
    summary.growthSize += growthOf(change);
    if (newLease !== 0n && newLease !== oldLease) summary.leaseKept++;
    if (oldLease !== 0n && oldLease !== newLease) summary.leaseTaken++;
  }
}

function emptySummary(): Summary {
  return {
    create: 0,
    update: 0,
    delete: 0,
    unchanged: 0,
    sourceCount: 0,
    writeSize: 0,
    growthSize: 0,
    leaseKept: 0,
    leaseSkipped: 0,
    liveLeaseSkipped: 0,
    leaseDetached: 0,
    heldSkipped: 0,
    leaseTaken: 0,
    reserved: 0,
    alreadyDone: 0,
    conflicts: 0,
  };
}
