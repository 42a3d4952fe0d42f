/** What other clients have done under a plan's prefix since its base revision. */

import { latin1 } from "../../base/bytes.ts";
import { Inspect } from "../messages/mod.ts";
import { type Change, isManaged, pairs } from "./difference.ts";
import { baseState } from "./plan.ts";
import type { Deletions, EarlierPlan } from "./replan.ts";
import { callPatiently, type Cluster } from "./requests.ts";
import { currentRevision, type Versioned } from "./source.ts";

/** The number of histories that are read at once. */
const READS_MAX = 16;

async function* changesOf({ spool }: EarlierPlan): AsyncGenerator<readonly Change[]> {
  yield* spool.read();
}

/**
 * Finds the deletions among the keys that `plan` may have created, from the history of each that is absent. It is for
 * browsers, which cannot ask a watch whether it has delivered everything. It needs a Keelson member.
 */
export function deletionsInHistory(cluster: Cluster, plan: EarlierPlan): Deletions {
  return async (prefix, after, upTo) => {
    const deleted = new Set<string>();
    for await (const page of pairs(baseState(cluster, prefix, upTo, undefined), changesOf(plan))) {
      const absent = page.filter(({ before: now, after: change }) =>
        now === undefined && change !== undefined && change.before === undefined && plan.spool.wasSent(change)
      );
      for (let start = 0; start < absent.length; start += READS_MAX) {
        const histories = await Promise.all(
          absent.slice(start, start + READS_MAX).map(({ key }) =>
            callPatiently(cluster, Inspect.history, { key, before_revision: BigInt(upTo + 1), limit: 1n })
          ),
        );
        for (const { changes: [last], compact_revision } of histories) {
          if (compact_revision > after) return undefined;
          if (last !== undefined && last.kv!.mod_revision > after) deleted.add(latin1(last.kv!.key));
        }
      }
    }
    return deleted;
  };
}

/**
 * Returns the keys outside `plan` that were written or deleted after its base revision. Rejects with EtcdError, and
 * with RollbackError if that revision is compacted.
 */
export async function changedBesides(cluster: Cluster, plan: EarlierPlan): Promise<Uint8Array[]> {
  const { prefix, baseRevision } = plan;
  const stateAt = (revision: number) => baseState(cluster, prefix, revision, undefined);
  const revision = await currentRevision(cluster, prefix);
  async function* changed(): AsyncGenerator<readonly Versioned[]> {
    for await (const page of pairs(stateAt(baseRevision), stateAt(revision))) {
      yield page
        .filter(({ key, before, after }) => before?.mod_revision !== after?.mod_revision && isManaged(prefix, key))
        .map(({ before, after }) => (after ?? before)!);
    }
  }
  const keys: Uint8Array[] = [];
  for await (const page of pairs(changed(), changesOf(plan))) {
    for (const { key, after: planned } of page) if (planned === undefined) keys.push(key.slice());
  }
  return keys;
}
