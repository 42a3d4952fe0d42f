/** What a rollback would change, found without writing. */

import { type Change, growthOf, isManaged, isSame, kindOf, pairs } from "./difference.ts";
import { RollbackError } from "./error.ts";
import { type ExpiredLeases, Leases, type Resolved } from "./leases.ts";
import type { Cluster } from "./requests.ts";
import { currentRevision, historySource, sizeOf, type Source, type Stored, type Versioned } from "./source.ts";

/** Bytes of changes that a plan keeps. A larger difference is computed again when it is applied. */
const KEPT_SIZE_MAX = 32 * 1024 * 1024;
/** Estimated memory of a kept change besides its bytes. */
const CHANGE_OVERHEAD = 512;

export interface PlanOptions {
  /** Empty: all keys. */
  readonly prefix: Uint8Array;
  /** Default: "skip". */
  readonly expiredLeases?: ExpiredLeases;
  /** Keys that the source lacks are kept. Default: they are deleted. */
  readonly keepsOtherKeys?: boolean;
  /** Keys that changed after it are not written. Default: the current revision. An earlier plan's continues that plan. */
  readonly baseRevision?: number | undefined;
  /** Default: KEPT_SIZE_MAX. */
  readonly keptSizeMax?: number;
  readonly signal?: AbortSignal;
  /** Called in key order. The bytes are views of a whole page: copy what is kept. */
  readonly onChange?: (change: Change) => void;
  /** Called for a key that is left alone because its lease has expired. */
  readonly onSkipped?: (change: Change) => void;
  readonly onProgress?: (summary: Readonly<Summary>) => void;
}

/** Numbers of keys, unless named as sizes. */
export interface Summary {
  create: number;
  update: number;
  delete: number;
  unchanged: number;
  /** Keys that the source has. */
  sourceCount: number;
  /** Bytes of keys and values to write, and by how much the live data grows (negative: shrinks). */
  writeSize: number;
  growthSize: number;
  /** Written with their lease, which still exists. */
  leaseKept: number;
  /** Their lease has expired: left alone, or written without one. */
  leaseSkipped: number;
  leaseDetached: number;
  /** Now attached to a lease, and deleted or taken off it: locks and registrations of running clients. */
  leaseTaken: number;
  /** Keelson's own keys that differ, and are left alone. */
  reserved: number;
}

export interface Plan {
  /** The state that was compared. Rolling back to it undoes the plan. */
  readonly baseRevision: number;
  readonly summary: Readonly<Summary>;
  /** Keys to create, update or delete, and how many of them add data. */
  readonly changeCount: number;
  readonly growingCount: number;
  readonly expiredLeases: ExpiredLeases;
  /** The changes in key order. */
  changes(signal?: AbortSignal): AsyncIterable<readonly Change[]> | Iterable<readonly Change[]>;
}

/** Rejects with RollbackError, EtcdError, and what the source throws. */
export async function planRollback(cluster: Cluster, source: Source, options: PlanOptions): Promise<Plan> {
  const { prefix, expiredLeases = "skip", keptSizeMax = KEPT_SIZE_MAX } = options;
  const baseRevision = options.baseRevision ?? await currentRevision(cluster, prefix);
  const leases = new Leases(cluster, expiredLeases);
  async function* compare(summary: Summary, signal?: AbortSignal): AsyncGenerator<Resolved> {
    for await (const page of pairs(baseState(cluster, prefix, baseRevision, signal), source(signal))) {
      const different = page.filter((pair) => isToChange(pair, options, summary));
      const resolved = await leases.resolve(different, signal);
      summary.unchanged += different.length - resolved.changes.length - resolved.skipped.length;
      count(resolved, summary);
      yield resolved;
    }
  }

  const summary = emptySummary();
  let kept: Change[] | undefined = [];
  let keptSize = 0, growingCount = 0;
  for await (const { changes, skipped } of compare(summary, options.signal)) {
    for (const change of changes) {
      options.onChange?.(change);
      if (growthOf(change) > 0) growingCount++;
      keptSize += sizeOf(change.before) + sizeOf(change.after) + CHANGE_OVERHEAD;
      if (keptSize > keptSizeMax) kept = undefined;
      kept?.push(copyOf(change));
    }
    for (const change of skipped) options.onSkipped?.(change);
    options.onProgress?.(summary);
  }
  async function* again(signal?: AbortSignal): AsyncGenerator<Change[]> {
    for await (const { changes } of compare(emptySummary(), signal)) yield changes;
  }
  const changeCount = summary.create + summary.update + summary.delete;
  return { baseRevision, summary, changeCount, growingCount, expiredLeases, changes: kept ? () => [kept] : again };
}

async function* baseState(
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

/** Counts the pairs that need no change. */
function isToChange({ key, before, after }: Change, options: PlanOptions, summary: Summary): boolean {
  const isEqual = isSame(before, after) || (after === undefined && options.keepsOtherKeys === true);
  if (!isManaged(options.prefix, key)) {
    if (!isEqual) summary.reserved++;
    return false;
  }
  if (after !== undefined) summary.sourceCount++;
  if (isEqual) summary.unchanged++;
  return !isEqual;
}

function count({ changes, skipped, detachedCount }: Resolved, summary: Summary): void {
  summary.leaseSkipped += skipped.length;
  summary.leaseDetached += detachedCount;
  for (const change of changes) {
    const [oldLease, newLease] = [change.before?.lease ?? 0n, change.after?.lease ?? 0n];
    summary[kindOf(change)]++;
    summary.writeSize += sizeOf(change.after);
    summary.growthSize += growthOf(change);
    if (newLease !== 0n) summary.leaseKept++;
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
    leaseDetached: 0,
    leaseTaken: 0,
    reserved: 0,
  };
}

/** A change that does not keep the pages of its bytes in memory. */
export function copyOf(change: Change): Change {
  const key = new Uint8Array(change.key);
  const copy = ({ value, lease }: Stored) => ({ key, value: new Uint8Array(value), lease });
  const { before, after } = change;
  return { key, before: before && { ...copy(before), mod_revision: before.mod_revision }, after: after && copy(after) };
}
