/**
 * Executes a rollback plan in an order that is safe to interrupt: creates, then updates, then deletes. Until the
 * updates begin, every key of the present state is intact, and an undo only has to delete keys, which no limit refuses.
 *
 * A tenant's quota of bytes or keys may be too small for the present and the restored keys together. Once the server
 * refuses a put for that reason, each of that tenant's transactions also deletes as much as its puts add. A transaction
 * that is refused for another reason has deleted nothing.
 */

import { assert } from "../../base/assert.ts";
import { abortError } from "../mod.ts";
import { type Change, copyOf, growthOf, kindOf } from "./difference.ts";
import { Layout } from "./layout.ts";
import type { Plan } from "./plan.ts";
import { type Cluster, type TenantLimit, tenantLimitOf } from "./requests.ts";
import { type Conflict, type Outcome, requestSizeOf, Writer } from "./writer.ts";

/** The maximum number of transactions in flight: enough to share WAL syncs, but not to slow down other clients. */
const IN_FLIGHT_MAX = 8;

export interface ApplyOptions {
  /** Aborts the writing of the plan. The transactions in flight finish first, and then the call rejects. */
  readonly signal?: AbortSignal;
  readonly onConflict?: (conflict: Conflict) => void;
  /** Called after each batch, also after one that failed. */
  readonly onProgress?: (outcome: Readonly<Outcome>) => void;
}

type Selector = (change: Change) => boolean;

/** The first batch that failed. */
interface Failure {
  readonly error: unknown;
  readonly batch?: readonly Change[];
}

/**
 * Rejects with RollbackError, EtcdError, or an error of the plan's storage (`Spool`). No request is in flight when it
 * settles.
 */
export async function applyPlan(cluster: Cluster, plan: Plan, options: ApplyOptions = {}): Promise<Outcome> {
  const { prefix, summary } = plan;
  const canExchange = summary.create + summary.update > 0 && summary.update + summary.delete > 0;
  const layout = (canExchange ? await Layout.read(cluster, prefix) : undefined) ?? new Layout(prefix);
  const writer = new Writer(cluster, { plan, onConflict: options.onConflict ?? (() => {}) });
  const execution = new Execution(plan, writer, layout, options);
  for (const kind of ["create", "update", "delete"] as const) {
    assert(kind !== "delete" || writer.settledCount >= summary.create + summary.update, "deletes follow all puts");
    if (summary[kind] > 0) await execution.write((change) => kindOf(change) === kind);
  }
  assert(writer.settledCount === plan.changeCount, "every change is written or reported");
  return writer.outcome;
}

class Execution {
  readonly #plan: Plan;
  readonly #writer: Writer;
  readonly #layout: Layout;
  readonly #options: ApplyOptions;

  constructor(plan: Plan, writer: Writer, layout: Layout, options: ApplyOptions) {
    this.#plan = plan;
    this.#writer = writer;
    this.#layout = layout;
    this.#options = options;
  }

  /** Writes the selected changes. The loop terminates, because each `#exchange` finishes all puts of one tenant. */
  async write(isSelected: Selector): Promise<void> {
    for (let failure; (failure = await this.#writeConcurrently(isSelected)) !== undefined;) {
      const { error, batch } = failure;
      if (tenantLimitOf(error) === undefined || batch?.[0].after === undefined) throw error;
      await this.#exchange(this.#layout.tenantOf(batch[0].key));
    }
  }

  async #writeConcurrently(isSelected: Selector): Promise<Failure | undefined> {
    const abort = new AbortController();
    const inFlight = new Set<Promise<void>>();
    const signal = AbortSignal.any([abort.signal, ...this.#options.signal ? [this.#options.signal] : []]);
    let failure: Failure | undefined;
    const fail = (error: unknown, batch?: readonly Change[]): void => {
      failure ??= { error, batch };
      abort.abort();
    };
    try {
      for await (const batch of this.#batches(isSelected)) {
        if (inFlight.size === IN_FLIGHT_MAX) await Promise.race(inFlight);
        if (signal.aborted) throw abortError(signal);
        const writing = this.#writeBatch(batch, signal).catch((error) => fail(error, batch))
          .then(() => void inFlight.delete(writing));
        inFlight.add(writing);
      }
    } catch (error) {
      fail(error);
    }
    await Promise.all(inFlight);
    return failure;
  }

  #writeBatch(batch: readonly Change[], signal: AbortSignal | undefined): Promise<void> {
    return this.#writer.write(batch, signal).finally(() => this.#options.onProgress?.(this.#writer.outcome));
  }

  /** Writes the remaining puts of a tenant that is at its quota, one transaction at a time. */
  async #exchange(tenant: string | undefined): Promise<void> {
    const isOwn: Selector = ({ key }) => this.#layout.tenantOf(key) === tenant;
    const isShrinking: Selector = (change) => kindOf(change) === "update" && growthOf(change) <= 0;
    const failure = await this.#writeConcurrently((change) => isShrinking(change) && isOwn(change));
    if (failure !== undefined) throw failure.error;
    const deletes = new Reserve(this.#batches((change) => change.after === undefined && isOwn(change)));
    for await (const puts of this.#batches((change) => change.after !== undefined && isOwn(change))) {
      await this.#writeWith(puts, deletes);
    }
  }

  /** Writes the puts in `all`. If a tenant's quota refuses them, retries with enough `deletes` to offset them. */
  async #writeWith(all: readonly Change[], deletes: Reserve): Promise<void> {
    const writer = this.#writer;
    const limits = new Set<TenantLimit>();
    const pending = (): Change[] => all.filter((put) => !writer.isSettled(put));
    for (let puts = pending(); puts.length > 0; puts = pending()) {
      const { conflicts } = writer.outcome;
      try {
        await this.#writeBatch(await deletes.balance(puts, limits, writer), this.#options.signal);
        limits.clear();
      } catch (error) {
        const limit = tenantLimitOf(error);
        // If the same limit refuses the puts again, retry only after progress or a conflict. A delete that conflicted
        // has freed nothing, so another one may help. In any other case, more deletes would only empty the prefix.
        const hasChanged = writer.outcome.conflicts > conflicts || pending().length < puts.length;
        if (limit === undefined || (limits.has(limit) && !hasChanged)) throw error;
        limits.add(limit);
      }
    }
  }

  /**
   * Yields the changes that have no outcome yet, in batches. Each batch has one tenant, so a refusal shows which one is
   * at its quota.
   */
  async *#batches(isSelected: Selector): AsyncGenerator<Change[], void> {
    let batch: Change[] = [];
    let size = 0;
    let tenant: string | undefined;
    for await (const page of this.#plan.spool.read()) {
      let carried = batch.length;
      for (const change of page) {
        if (this.#writer.isSettled(change) || !isSelected(change)) continue;
        const own = this.#layout.tenantOf(change.key);
        if (
          batch.length > 0 && (own !== tenant || !this.#writer.fits(batch.length + 1, size + requestSizeOf(change)))
        ) {
          yield batch;
          batch = [];
          size = 0;
          carried = 0;
        }
        batch.push(change);
        size += requestSizeOf(change);
        tenant = own;
      }
      // Copy the changes that carry over to the next page. Otherwise each could keep a whole page in memory.
      for (let index = carried; index < batch.length; index++) batch[index] = copyOf(batch[index]);
    }
    if (batch.length > 0) yield batch;
  }
}

/** One tenant's pending deletes. They are read from the plan on demand, to free quota for that tenant's puts. */
class Reserve {
  readonly #batches: AsyncGenerator<Change[], void>;
  #read: Change[] = [];

  constructor(batches: AsyncGenerator<Change[], void>) {
    this.#batches = batches;
  }

  /**
   * Builds one transaction from the first `puts`. Each put is preceded by deletes that offset the bytes or keys that it
   * adds, whichever `limits` names. The first put is included even if its deletes give the transaction too many
   * operations. That is safe: the server checks a tenant's limits before the number of operations, so the writer splits
   * the transaction only if all of it fits the quota.
   */
  async balance(puts: readonly Change[], limits: ReadonlySet<TenantLimit>, writer: Writer): Promise<Change[]> {
    this.#read = this.#read.filter((change) => !writer.isSettled(change));
    const batch: Change[] = [];
    const growth = { bytes: 0, keys: 0 };
    let size = 0;
    let taken = 0;
    const count = (change: Change): Change => {
      growth.bytes += growthOf(change);
      growth.keys += Number(change.after !== undefined) - Number(change.before !== undefined);
      size += requestSizeOf(change);
      return change;
    };
    for (const put of puts) {
      const start = batch.length;
      count(put);
      while ([...limits].some((limit) => growth[limit] > 0) && await this.#has(taken)) {
        batch.push(count(this.#read[taken++]));
      }
      batch.push(put);
      if (start > 0 && !writer.fits(batch.length, size)) return batch.slice(0, start);
    }
    return batch;
  }

  async #has(index: number): Promise<boolean> {
    if (index === this.#read.length) this.#read.push(...(await this.#batches.next()).value ?? []);
    return index < this.#read.length;
  }
}
