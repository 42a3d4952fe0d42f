/** Finds the keys that a transaction may write, without looking at any state. */
import { compareBytes, isFromKey, latin1, successor } from "../../base/bytes.ts";
import { IntervalTree } from "../../base/interval_tree.ts";
import type { DeleteRangeRequest, RequestOp } from "../../transport/wire/mod.ts";
import type { Steps } from "../../base/steps.ts";
import type { StepBudget } from "./outcome.ts";

/** Ranges of keys that deletions cover. */
export class DeletedRanges {
  readonly #tree = new IntervalTree<DeleteRangeRequest>();
  readonly #requests: DeleteRangeRequest[] = [];

  add(request: DeleteRangeRequest): void {
    const { key, rangeEnd } = request;
    if (isFromKey(rangeEnd)) this.#tree.set(key, undefined, request);
    else if (rangeEnd.length === 0) this.#tree.set(key, successor(key), request);
    else if (compareBytes(key, rangeEnd) < 0) this.#tree.set(key, rangeEnd, request);
    else return;
    this.#requests.push(request);
  }

  contains(key: Uint8Array): boolean {
    return this.#tree.contains(key);
  }

  /** Merges the smaller of the two sets into the larger, and returns the larger. */
  with(other: DeletedRanges): DeletedRanges {
    if (other.#requests.length > this.#requests.length) return other.with(this);
    for (const request of other.#requests) this.add(request);
    return this;
  }
}

/**
 * Whether a key may be put twice, or both put and deleted. The branches of one nested transaction exclude each other,
 * so they may put the same key.
 *
 * As in etcd, an open-ended deletion (from a key to the end of the keyspace) does not count here: a transaction may put
 * a key that it covers. The operations then take effect in their order.
 */
export function* writesKeyTwice(operations: readonly RequestOp[], pace: StepBudget): Steps<boolean> {
  return (yield* collectWrites(operations, pace)) === undefined;
}

interface Writes {
  /** Keys as latin1 text. */
  readonly puts: Map<string, Uint8Array>;
  readonly deletes: DeletedRanges;
}

/** Collects a branch's puts and deletions. Returns undefined if a key may be written twice. */
function* collectWrites(operations: readonly RequestOp[], pace: StepBudget): Steps<Writes | undefined> {
  let deletes = new DeletedRanges();
  for (const operation of operations) {
    if (operation.kind !== "delete" || isFromKey(operation.delete.rangeEnd)) continue;
    deletes.add(operation.delete);
    if (pace.countOperation()) yield;
  }
  let puts = new Map<string, Uint8Array>();
  for (const operation of operations) {
    if (operation.kind !== "txn") continue;
    const success = yield* collectWrites(operation.txn.success, pace);
    const failure = success && (yield* collectWrites(operation.txn.failure, pace));
    if (success === undefined || failure === undefined) return undefined;
    const nested = union(success.puts, failure.puts);
    for (const key of nested.values()) if (deletes.contains(key)) return undefined;
    if (haveCommonKey(puts, nested)) return undefined;
    puts = union(puts, nested);
    deletes = deletes.with(success.deletes).with(failure.deletes);
    if (pace.countOperation()) yield;
  }
  for (const operation of operations) {
    if (operation.kind !== "put") continue;
    const { key } = operation.put;
    const text = latin1(key);
    if (puts.has(text) || deletes.contains(key)) return undefined;
    puts.set(text, key);
    if (pace.countOperation()) yield;
  }
  return { puts, deletes };
}

/** Merges the smaller map into the larger and returns the larger, so that even a deeply nested key is rarely copied. */
function union<V>(a: Map<string, V>, b: Map<string, V>): Map<string, V> {
  if (a.size < b.size) return union(b, a);
  for (const [key, value] of b) a.set(key, value);
  return a;
}

function haveCommonKey(a: ReadonlyMap<string, unknown>, b: ReadonlyMap<string, unknown>): boolean {
  if (a.size > b.size) return haveCommonKey(b, a);
  for (const key of a.keys()) if (b.has(key)) return true;
  return false;
}

/**
 * Returns whether a put with `ignoreValue` or `ignoreLease` may follow an open-ended deletion of its key in the same
 * transaction. etcd does not check for this, and crashes with the transaction partly written.
 */
export function* mayKeepDeletedKey(operations: readonly RequestOp[], pace: StepBudget): Steps<boolean> {
  return (yield* deletedFrom(operations, undefined, pace)) === "kept";
}

/**
 * Returns the lowest start of an open-ended deletion so far, where `from` is the lowest before these operations.
 * Returns "kept" if a put needs the value or lease of a key that may have been deleted that way.
 */
function* deletedFrom(
  operations: readonly RequestOp[],
  from: Uint8Array | undefined,
  pace: StepBudget,
): Steps<Uint8Array | undefined | "kept"> {
  for (const operation of operations) {
    if (operation.kind === "delete" && isFromKey(operation.delete.rangeEnd)) from = lower(from, operation.delete.key);
    else if (operation.kind === "put") {
      const { key, ignoreValue, ignoreLease } = operation.put;
      if (from !== undefined && (ignoreValue || ignoreLease) && compareBytes(key, from) >= 0) return "kept";
    } else if (operation.kind === "txn") {
      const success = yield* deletedFrom(operation.txn.success, from, pace);
      const failure = yield* deletedFrom(operation.txn.failure, from, pace);
      if (success === "kept" || failure === "kept") return "kept";
      from = success === undefined ? failure : lower(failure, success);
    }
    if (pace.countOperation()) yield;
  }
  return from;
}

function lower(a: Uint8Array | undefined, b: Uint8Array): Uint8Array {
  return a !== undefined && compareBytes(a, b) < 0 ? a : b;
}
