/** Executes a plan: first what frees space, then what needs it, each with several transactions in flight. */

import { abortError } from "../mod.ts";
import { type Change, copyOf, growthOf } from "./difference.ts";
import type { Plan } from "./plan.ts";
import type { Cluster } from "./requests.ts";
import { type Conflict, type Outcome, requestSizeOf, Writer } from "./writer.ts";

/** Transactions in flight. They share WAL syncs, and leave the cluster responsive for its other clients. */
const IN_FLIGHT_MAX = 8;

export interface ApplyOptions {
  /** Stops after the transactions in flight, and rejects. */
  readonly signal?: AbortSignal;
  readonly onConflict?: (conflict: Conflict) => void;
  /** Called after each batch, also after one that failed. */
  readonly onProgress?: (outcome: Readonly<Outcome>) => void;
}

/** Rejects with RollbackError, EtcdError, and what the spool throws. No request is in flight when it settles. */
export async function applyPlan(cluster: Cluster, plan: Plan, options: ApplyOptions = {}): Promise<Outcome> {
  const failure = new AbortController();
  const signal = AbortSignal.any([failure.signal, ...options.signal ? [options.signal] : []]);
  const { onConflict = () => {}, onProgress } = options;
  const writer = new Writer(cluster, { plan, signal, onConflict });
  const inFlight = new Set<Promise<void>>();
  const writeAll = async (isSelected: (change: Change) => boolean) => {
    try {
      for await (const batch of batches(plan.spool.read(), isSelected, writer)) {
        if (inFlight.size === IN_FLIGHT_MAX) await Promise.race(inFlight);
        if (signal.aborted) throw abortError(signal);
        const writing = writer.write(batch).catch((error) => failure.abort(error)).then(() => {
          inFlight.delete(writing);
          onProgress?.(writer.outcome);
        });
        inFlight.add(writing);
      }
    } catch (error) {
      failure.abort(error);
    }
    await Promise.all(inFlight);
    failure.signal.throwIfAborted();
  };
  if (plan.changeCount > plan.growingCount) await writeAll((change) => growthOf(change) <= 0);
  if (plan.growingCount > 0) await writeAll((change) => growthOf(change) > 0);
  return writer.outcome;
}

async function* batches(
  pages: ReturnType<Plan["spool"]["read"]>,
  isSelected: (change: Change) => boolean,
  writer: Writer,
): AsyncGenerator<Change[]> {
  let batch: Change[] = [], size = 0;
  for await (const page of pages) {
    let carried = batch.length;
    for (const change of page) {
      if (!isSelected(change)) continue;
      if (batch.length > 0 && !writer.fits(batch.length + 1, size + requestSizeOf(change))) {
        yield batch;
        [batch, size, carried] = [[], 0, 0];
      }
      batch.push(change);
      size += requestSizeOf(change);
    }
    // Sparse changes would otherwise keep one page each in memory.
    for (let index = carried; index < batch.length; index++) batch[index] = copyOf(batch[index]);
  }
  if (batch.length > 0) yield batch;
}
