/**
 * Writes batches of changes as transactions that compare each key's mod revision.
 *
 * A value within a few bytes of `--max-request-bytes` leaves no space for a comparison in the same request. It is
 * written with a plain Put, and so may overwrite a concurrent write, which is then reported.
 */

import { assert } from "../../base/assert.ts";
import { type Init, KV, type Method } from "../messages/mod.ts";
import { conditionalWrite, type KeyWrite } from "../mod.ts";
import { type Change, isSame, kindOf } from "./difference.ts";
import { RollbackError } from "./error.ts";
import { Leases } from "./leases.ts";
import type { Plan } from "./plan.ts";
import {
  callOnce,
  callPatiently,
  type Cluster,
  hasReason,
  isOverQuota,
  isTooLarge,
  isUndecided,
  withRetries,
} from "./requests.ts";
import { sizeOf, type Versioned } from "./source.ts";

/**
 * The initial batch limits: etcd's default --max-txn-ops, and a third of its default --max-request-bytes. The writer
 * lowers them if the server refuses a batch.
 */
const BATCH_KEYS_MAX = 128;
const BATCH_SIZE_MAX = 512 * 1024;
/** An upper estimate of the protobuf overhead, in bytes, of one key's comparison and operation. */
const OPERATION_OVERHEAD = 64;

/** The number of keys with each outcome. */
export interface Outcome {
  create: number;
  update: number;
  delete: number;
  /** Keys already in the wanted state, written by an interrupted run or by a request whose response was lost. */
  alreadyDone: number;
  conflicts: number;
  /** Keys whose lease expired after planning, and which were therefore skipped or written without a lease. */
  leaseSkipped: number;
  leaseDetached: number;
}

/** A key that another client changed after the plan's base revision. */
export interface Conflict {
  readonly key: Uint8Array;
  /** The revision of the other client's write, or 0 if it deleted the key. */
  readonly revision: number;
  /** Whether the other client's change was overwritten. That happens only for a value too large for a transaction. */
  readonly isOverwritten: boolean;
  /** The key is absent, and the history no longer says whether it was deleted or never written. */
  readonly isUncertain?: boolean;
}

export interface WriterOptions {
  readonly plan: Plan;
  readonly onConflict: (conflict: Conflict) => void;
}

export function requestSizeOf({ key, after }: Change): number {
  return 2 * key.length + (after?.value.length ?? 0) + OPERATION_OVERHEAD;
}

export class Writer {
  readonly outcome: Outcome;
  /** The number of changes that need no more work: they were written, or are otherwise counted in `outcome`. */
  settledCount = 0;
  readonly #cluster: Cluster;
  readonly #options: WriterOptions;
  #keysMax = BATCH_KEYS_MAX;
  #sizeMax = BATCH_SIZE_MAX;
  /** Whether each change is included in `settledCount`, by `Change.index`. */
  #isSettled = new Uint8Array(0);
  /** Writes that got no response, and may still be applied. */
  #undecidedCount = 0;

  constructor(cluster: Cluster, options: WriterOptions) {
    this.#cluster = cluster;
    this.#options = options;
    const { alreadyDone, conflicts } = options.plan.summary;
    this.outcome = { create: 0, update: 0, delete: 0, alreadyDone, conflicts, leaseSkipped: 0, leaseDetached: 0 };
  }

  fits(keyCount: number, size: number): boolean {
    return keyCount <= this.#keysMax && size <= this.#sizeMax;
  }

  isSettled({ index }: Change): boolean {
    return this.#isSettled[index!] === 1;
  }

  /**
   * Writes a batch, and counts each change in `outcome`. Rejects with RollbackError or EtcdError. `signal` prevents
   * further attempts.
   */
  async write(batch: readonly Change[], signal: AbortSignal | undefined): Promise<void> {
    const { spool } = this.#options.plan;
    const undecidedCount = this.#undecidedCount;
    await spool.setSent(batch, true);
    try {
      await this.#write(batch, signal);
    } catch (error) {
      if (this.#undecidedCount > undecidedCount) throw error;
      // Record the changes that the refusal has left unwritten as unsent again. Otherwise a resumed rollback would
      // assume that their absent keys were written and then deleted. If this read fails, they stay recorded as sent,
      // and the resumed rollback reports those keys.
      const states = await this.#read(batch, undefined).catch(() => undefined);
      const isUnwritten = (change: Change, at: number): boolean =>
        states !== undefined && !this.isSettled(change) && isUnchanged(change, states[at]);
      await spool.setSent(batch.filter(isUnwritten), false);
      throw error;
    }
  }

  async #write(batch: readonly Change[], signal: AbortSignal | undefined): Promise<void> {
    while (batch.length > 0) {
      try {
        batch = await this.#attempt(batch, signal);
      } catch (error) {
        if (!hasReason(error, "REQUESTED_LEASE_NOT_FOUND")) throw writeError(error);
        batch = await this.#withoutExpiredLeases(batch, error, signal);
      }
    }
  }

  /**
   * Tries to write `batch` in one conditional transaction, and returns the changes that remain to be written. If the
   * batch exceeds a request limit, this writes its first half and returns the second.
   */
  async #attempt(batch: readonly Change[], signal: AbortSignal | undefined): Promise<readonly Change[]> {
    const { spool, leases } = this.#options.plan;
    assert(batch.every((change) => spool.wasSent(change)), "a change is recorded before it is sent");
    let mayBeApplied = false;
    try {
      const request = conditionalWrite(batch.map(writeOf), leases);
      // Retrying is safe, because a transaction that was already applied fails its comparisons the second time.
      const send = () =>
        this.#send(KV.txn, request).catch((error) => {
          mayBeApplied ||= isUndecided(error);
          throw error;
        });
      if ((await withRetries(this.#cluster, send, signal)).succeeded) {
        for (const change of batch) this.#settle(change, kindOf(change));
        return [];
      }
    } catch (error) {
      const half = Math.ceil(batch.length / 2);
      const size = batch.reduce((sum, change) => sum + requestSizeOf(change), 0);
      if (batch.length > 1 && hasReason(error, "TOO_MANY_OPERATIONS_IN_TXN_REQUEST")) {
        if (batch.length <= this.#keysMax) this.#keysMax = half;
      } else if (!isTooLarge(error)) throw error;
      else if (batch.length === 1) return await this.#writeUnguarded(batch[0], signal).then(() => []);
      else this.#sizeMax = Math.min(this.#sizeMax, size / 2);
      await this.#write(batch.slice(0, half), signal);
      return batch.slice(half);
    }
    const states = await this.#read(batch, signal);
    // A transaction is atomic. If an attempt without a response has written one key, it has written all of them, so a
    // key that is absent now was deleted afterwards.
    const wasApplied = mayBeApplied && batch.some(({ after }, at) => after !== undefined && isSame(states[at], after));
    const remaining = batch.filter((change, at) => this.#isPending(change, states[at], wasApplied));
    if (remaining.length < batch.length) return remaining;
    // A comparison failed although all keys look unchanged, so one was created and deleted again. Bisect to find it.
    if (batch.length === 1) this.#conflict(batch[0], undefined);
    else await this.#write(batch.slice(0, batch.length >> 1), signal);
    return batch.slice(Math.max(1, batch.length >> 1));
  }

  async #send<Request, Response>(method: Method<Request, Response>, request: Init<Request>): Promise<Response> {
    try {
      return await callOnce(this.#cluster, method, request);
    } catch (error) {
      if (isUndecided(error)) this.#undecidedCount++;
      throw error;
    }
  }

  /** Whether the key is still as the plan saw it. If not, this counts the change as already done or as a conflict. */
  #isPending(change: Change, now: Versioned | undefined, wasApplied = false): boolean {
    if (isUnchanged(change, now) && !(wasApplied && now === undefined)) return true;
    if (isSame(now, change.after)) this.#settle(change, "alreadyDone");
    else this.#conflict(change, now);
    return false;
  }

  #settle(change: Change, as: keyof Outcome): void {
    assert(!this.isSettled(change), "a change is settled once");
    if (change.index! >= this.#isSettled.length) {
      const known = this.#isSettled;
      this.#isSettled = new Uint8Array(2 * change.index! + 1);
      this.#isSettled.set(known);
    }
    this.#isSettled[change.index!] = 1;
    this.settledCount++;
    this.outcome[as]++;
  }

  #conflict(change: Change, found: Versioned | undefined): void {
    this.#settle(change, "conflicts");
    this.#options.onConflict({ key: change.key, revision: Number(found?.mod_revision ?? 0n), isOverwritten: false });
  }

  async #read(batch: readonly Change[], signal: AbortSignal | undefined): Promise<(Versioned | undefined)[]> {
    try {
      const success = batch.map(({ key }) => ({ request_range: { key } }));
      const { responses } = await callPatiently(this.#cluster, KV.txn, { success }, signal);
      return responses.map(({ response_range }) => response_range!.kvs[0]);
    } catch (error) {
      if (batch.length === 1 || !(isTooLarge(error) || hasReason(error, "TOO_MANY_OPERATIONS_IN_TXN_REQUEST"))) {
        throw error;
      }
      const half = batch.length >> 1;
      return [...await this.#read(batch.slice(0, half), signal), ...await this.#read(batch.slice(half), signal)];
    }
  }

  /**
   * Writes one change without a transaction, because a value within a few bytes of the request limit fits only into a
   * plain Put. The key is checked before the Put, and the history afterwards shows whether a write came between the
   * two.
   */
  async #writeUnguarded(change: Change, signal: AbortSignal | undefined): Promise<void> {
    const { key, before, after } = change;
    const cluster = this.#cluster;
    let isSent = false;
    const revision = await withRetries(cluster, async () => {
      const [now] = (await callOnce(cluster, KV.range, { key })).kvs;
      if (isSent && now !== undefined && isSame(now, after)) return now.mod_revision;
      if (!this.#isPending(change, now)) return undefined;
      isSent = true;
      const { header } = after === undefined
        ? await this.#send(KV.deleteRange, { key })
        : await this.#send(KV.put, { key, value: after.value, lease: after.lease });
      return header!.revision;
    }, signal).catch((error) => {
      if (!isTooLarge(error)) throw error;
      throw new RollbackError(
        "too_large",
        `a key and its value (${sizeOf(after)} bytes) exceed the request limit`,
        key,
      );
    });
    if (revision === undefined) return;
    this.#settle(change, kindOf(change));
    const [replaced] = (await callPatiently(cluster, KV.range, { key, revision: revision - 1n, keys_only: true })).kvs;
    if (replaced?.mod_revision === before?.mod_revision) return;
    this.outcome.conflicts++;
    this.#options.onConflict({ key, revision: Number(replaced?.mod_revision ?? 0n), isOverwritten: true });
  }

  async #withoutExpiredLeases(
    all: readonly Change[],
    error: unknown,
    signal: AbortSignal | undefined,
  ): Promise<readonly Change[]> {
    const batch = all.filter((change) => !this.isSettled(change));
    const { changes, skipped, detachedCount } = await new Leases(this.#cluster, this.#options.plan.leases)
      .resolve(batch, signal);
    if (changes.length === batch.length && detachedCount === 0) throw error;
    this.outcome.leaseDetached += detachedCount;
    for (const change of skipped) this.#settle(change, "leaseSkipped");
    for (const change of batch) {
      if (this.isSettled(change) || changes.some(({ index }) => index === change.index)) continue;
      this.#settle(change, "alreadyDone");
    }
    return changes;
  }
}

function isUnchanged({ before }: Change, now: Versioned | undefined): boolean {
  return now?.mod_revision === before?.mod_revision;
}

function writeOf({ key, before, after }: Change): KeyWrite {
  return { key, current: before, value: after?.value, lease: after?.lease };
}

function writeError(error: unknown): unknown {
  if (isOverQuota(error)) return new RollbackError("quota", error.message, undefined, { cause: error });
  if (!hasReason(error, "PERMISSION_DENIED")) return error;
  return new RollbackError(
    "permission",
    "permission denied: the user cannot write the whole prefix, or another key on one of its leases",
  );
}
