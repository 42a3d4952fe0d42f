/**
 * Continuing and undoing an earlier plan. Both need only its stored changes (`Spool`) and the present state of its
 * keys.
 *
 * An undo reverses the writes of one plan. If a second command has finished an interrupted rollback, the second plan
 * must be undone first, or the keys that it wrote count as conflicts. An undo writes the replaced values again, so a
 * tenant's limits can refuse it.
 *
 * Continuing reads the history to learn whether a key that was in flight was never written, or has been deleted since.
 * After a compaction, or behind etcd's gRPC proxy, it cannot tell, and skips the key.
 */

import { latin1 } from "../../base/bytes.ts";
import { type Change, isSame, pairs } from "./difference.ts";
import { baseState, type Plan, planOf, type PlanOptions } from "./plan.ts";
import type { Cluster } from "./requests.ts";
import { currentRevision, type Stored, type Versioned } from "./source.ts";
import { Selection } from "./spool.ts";
import type { Conflict } from "./writer.ts";

export type EarlierPlan = Pick<Plan, "prefix" | "baseRevision" | "leases" | "spool">;

export interface ReplanOptions extends Omit<PlanOptions, "prefix" | "keepsOtherKeys"> {
  /** Called for a key that is left alone, because another client has changed it. */
  readonly onConflict?: (conflict: Conflict) => void;
}

/**
 * Returns the Latin-1 keys under `prefix` that were deleted in the revisions (after, upTo], or undefined if unknown.
 */
export type Deletions = (prefix: Uint8Array, after: number, upTo: number) => Promise<ReadonlySet<string> | undefined>;

/**
 * How a key is treated when an earlier plan is continued or undone. "done": the key is already in the wanted state.
 * "ignored": the earlier plan has nothing to do with the key's state.
 */
type Verdict = "write" | "done" | "ignored" | "conflict" | "uncertain";

/**
 * Plans the changes that remain of an interrupted plan. A key to create that is absent looks the same whether it was
 * never written, or written and then deleted by a client. `deletions` tells the two apart; without it, every key that
 * was sent counts as deleted.
 */
export async function planRest(
  cluster: Cluster,
  earlier: EarlierPlan,
  options: Omit<ReplanOptions, "leases" | "spool" | "baseRevision"> & { readonly deletions?: Deletions },
): Promise<Plan> {
  const { prefix, leases, spool } = earlier;
  const revision = await currentRevision(cluster, prefix);
  const deleted = await options.deletions?.(prefix, earlier.baseRevision, revision);
  const rest = { ...options, leases, spool: new Selection(spool) };
  const plan = await replan(cluster, earlier, revision, rest, ({ after }) => after, (change, now) => {
    if (now?.mod_revision !== change.before?.mod_revision) return "conflict";
    if (now !== undefined) return "write";
    if (deleted !== undefined) return deleted.has(latin1(change.key)) ? "conflict" : "write";
    return spool.wasSent(change) ? "uncertain" : "write";
  });
  return { ...plan, baseRevision: earlier.baseRevision };
}

/** Plans to revert the keys that the earlier plan has written, unless other clients have changed them since. */
export async function planUndo(cluster: Cluster, earlier: EarlierPlan, options: ReplanOptions): Promise<Plan> {
  const revision = options.baseRevision ?? await currentRevision(cluster, earlier.prefix);
  return await replan(cluster, earlier, revision, options, ({ before }) => before, (change, now) => {
    // The key may have been written without its lease, if the lease expired after the preview.
    const { after } = change;
    const isAsPlanned = isSame(now, after) || (after !== undefined && isSame(now, { ...after, lease: 0n }));
    if (earlier.spool.wasSent(change)) return isAsPlanned ? "write" : "conflict";
    // This plan never sent the change, but a later command with its own plan file may have. Report that as a conflict,
    // so that the user learns that the write is not undone.
    return isAsPlanned ? "conflict" : "ignored";
  });
}

/** Plans to set all keys of the earlier plan to their "before" or "after" state, overwriting other clients' changes. */
export async function planOverwrite(
  cluster: Cluster,
  earlier: EarlierPlan,
  side: "before" | "after",
  options: ReplanOptions,
): Promise<Plan> {
  const revision = options.baseRevision ?? await currentRevision(cluster, earlier.prefix);
  return await replan(cluster, earlier, revision, options, (change) => change[side], () => "write");
}

function replan(
  cluster: Cluster,
  { prefix, spool }: EarlierPlan,
  revision: number,
  options: ReplanOptions,
  wantedOf: (change: Change) => Stored | undefined,
  judge: (change: Change, now: Versioned | undefined) => Verdict,
): Promise<Plan> {
  async function* spooled(): AsyncGenerator<readonly Change[]> {
    yield* spool.read();
  }
  return planOf(cluster, { ...options, prefix, baseRevision: revision }, async function* (summary) {
    for await (const page of pairs(baseState(cluster, prefix, revision, options.signal), spooled())) {
      const changes: Change[] = [];
      for (const { key, before: now, after: change } of page) {
        const after = change && wantedOf(change);
        const verdict = change === undefined ? "ignored" : isSame(now, after) ? "done" : judge(change, now);
        // Count the keys that will exist afterwards, including skipped ones, so that the preview warns of an emptied
        // prefix only if none remains.
        if ((verdict === "write" ? after : now) !== undefined) summary.sourceCount++;
        if (verdict === "write") changes.push({ key, before: now, after, index: change!.index });
        else if (verdict === "done") summary.alreadyDone++;
        else if (verdict !== "ignored") {
          summary.conflicts++;
          const isUncertain = verdict === "uncertain";
          options.onConflict?.({ key, revision: Number(now?.mod_revision ?? 0n), isOverwritten: false, isUncertain });
        }
      }
      yield changes;
    }
  });
}
