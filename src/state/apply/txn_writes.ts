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

  /** Both together: one of the two, which has grown by the other. */
  with(other: DeletedRanges): DeletedRanges {
    if (other.#requests.length > this.#requests.length) return other.with(this);
    for (const request of other.#requests) this.add(request);
    return this;
  }
}

/**
 * Whether a key may be put twice, or both put and deleted. The branches of one nested transaction exclude each other, so
 * they may put the same key.
 *
 * As in etcd, a deletion "from a key on" does not count here: a transaction may put a key that it covers. The operations
 * then take effect in their order.
 */
export function* writesKeyTwice(operations: readonly RequestOp[], pace: StepBudget): Steps<boolean> {
  return (yield* collectWrites(operations, pace)) === undefined;
}

interface Writes {
  /** Keys as latin1 text. */
  readonly puts: Map<string, Uint8Array>;
  readonly deletes: DeletedRanges;
}

/** Undefined: a key may be written twice. */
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

/** The larger of the two, which has taken in the other: however deep a key lies, it is seldom moved. */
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
 * Whether a put may find its key gone that keeps the key's value or lease, since a deletion "from a key on" comes before it
 * in the same transaction. etcd does not foresee that: having written a part of the transaction, it ends.
 */
export function* mayKeepDeletedKey(operations: readonly RequestOp[], pace: StepBudget): Steps<boolean> {
  return (yield* deletedFrom(operations, undefined, pace)) === "kept";
}

/** The lowest key that may be deleted after these operations, with everything above it, if `from` on was before them. */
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
