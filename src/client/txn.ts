/** The transaction builder: conditions, and the operations to run if they all hold or if one does not. */

import { markAsHandle } from "../base/handle.ts";
import { isInteger, isRecord, isUint8Array, refuseMore, wrongType } from "./arguments.ts";
import type { Caller, CallOptions } from "./caller.ts";
import { Entry } from "./entry.ts";
import { type Compare, type Init, KV, type RequestOp, type ResponseOp } from "./messages/mod.ts";
import { ANY, CALL, CONDITIONAL, ON_KEY, type OptionSet } from "./options.ts";
import { type Bytes, type Keys, rangeOf, rangeToDelete, toBytes } from "./range.ts";
import { checkMessage } from "./raw_request.ts";

/** A condition on one key. */
export type Condition = Init<Compare>;

/** The values of etcd's enums CompareResult and CompareTarget. */
const RESULTS = { is: 0, isAbove: 1, isBelow: 2, isNot: 3 } as const;
const TARGETS = { version: 0, create_revision: 1, mod_revision: 2, value: 3, lease: 4 } as const;

export interface Comparison<Value> {
  is(value: Value): Condition;
  isNot(value: Value): Condition;
  isAbove(value: Value): Condition;
  isBelow(value: Value): Condition;
}

function comparison<Value>(
  key: Bytes,
  target: keyof typeof TARGETS,
  convert: (value: Value) => bigint | Uint8Array,
): Comparison<Value> {
  const compare = (result: keyof typeof RESULTS) => (value: Value): Condition => ({
    key: toBytes(key),
    result: RESULTS[result],
    target: TARGETS[target],
    [target]: convert(value),
  });
  return { is: compare("is"), isNot: compare("isNot"), isAbove: compare("isAbove"), isBelow: compare("isBelow") };
}

function integer(given: number): bigint {
  if (isInteger(given)) return BigInt(given);
  throw wrongType("the number to compare with", "an integer", given, "pass 0 for a key that does not exist");
}

/** Compares the number of puts since the key was created: 0 if it does not exist. */
export const version = (key: Bytes): Comparison<number> => comparison(key, "version", integer);
/** Compares the revision that created the key: 0 if it does not exist. */
export const createRevision = (key: Bytes): Comparison<number> => comparison(key, "create_revision", integer);
/** Compares the revision of the key's last put: 0 if it does not exist. */
export const modRevision = (key: Bytes): Comparison<number> => comparison(key, "mod_revision", integer);
/** Compares the ID of the key's lease: 0n if it has none. */
export const leaseId = (key: Bytes): Comparison<bigint> =>
  comparison(key, "lease", (id) => leaseOf({ lease: id ?? NaN }));
/** Compares the value, byte by byte. It is never true of a key that does not exist. */
export const value = (key: Bytes): Comparison<Bytes> => comparison(key, "value", (text) => toBytes(text, "value"));

export interface PutOptions {
  /** The lease, or its ID, with which the key is deleted. */
  readonly lease?: bigint | { readonly id: bigint };
}

export const PUT: OptionSet = ON_KEY.with({ lease: ANY }, {
  ...CONDITIONAL,
  "expire expires expiry expiresIn expiresAt expiration ex px ttlMs ttlSeconds maxAge leaseId":
    "pass { ttl } in seconds, or { lease }",
  "ignoreLease keepLease keepTtl ignoreValue": "update keeps the key's lease",
});
const PUT_IN_TXN = PUT.with({}, { ttl: "in a transaction, pass { lease: await client.lease(ttl) }" });

/** Validates the options of a put. An `Entry` is accepted unchecked: a program may pass one to keep its lease. */
export function checkPut(set: OptionSet, options: PutOptions): void {
  if (!(options instanceof Entry)) set.check(options);
}

export function leaseOf({ lease }: PutOptions): bigint {
  const id = typeof lease === "object" && lease !== null ? lease.id : lease ?? 0n;
  if (typeof id === "bigint") return id;
  throw wrongType("the lease", "a lease or its id, a bigint", lease, "pass the result of `await client.lease(ttl)`");
}

/** The operations of one branch. The results list them in the same order. */
export class Operations {
  /** @internal */
  readonly requests: Init<RequestOp>[] = [];

  static {
    markAsHandle(this, "Operations");
  }

  put(key: Bytes, value: Bytes, options: PutOptions = {}): this {
    checkPut(PUT_IN_TXN, options);
    return this.#add({ request_put: { key: toBytes(key), value: toBytes(value, "value"), lease: leaseOf(options) } });
  }

  get(key: Bytes, ...rest: never[]): this {
    return this.#add({ request_range: { key: toBytes(key) } }, rest);
  }

  list(keys: Keys, ...rest: never[]): this {
    return this.#add({ request_range: rangeOf(keys) }, rest);
  }

  delete(key: Bytes, ...rest: never[]): this {
    return this.#add({ request_delete_range: { key: toBytes(key) } }, rest);
  }

  deleteAll(keys: Keys, ...rest: never[]): this {
    return this.#add({ request_delete_range: rangeToDelete(keys) }, rest);
  }

  #add(request: Init<RequestOp>, rest: readonly unknown[] = []): this {
    // Tolerate the extra arguments of `keys.forEach(t.delete, t)`, which also passes an index and the array.
    if (!Array.isArray(rest[1])) refuseMore(rest, "this operation takes one key or range, and no options");
    if (Object.isFrozen(this.requests)) {
      throw new TypeError("the transaction was already committed: await everything inside `do` and `otherwise`");
    }
    this.requests.push(request);
    return this;
  }
}

/** Adds operations to a branch. If it is async, `commit` waits for it. */
type Builder = (operations: Operations) => unknown;

interface Part {
  readonly operations: Operations;
  /** The promise of an async builder, or undefined if the builder was synchronous. */
  readonly built: Promise<void> | undefined;
}

function build(add: Builder, rest: readonly unknown[]): Part {
  if (typeof add !== "function") throw wrongType("the branch", "a function", add, "pass (t) => t.put(key, value)");
  refuseMore(rest, "chain the operations in one function, as in (t) => t.put(a, b).delete(c)");
  const operations = new Operations();
  const result = add(operations) as PromiseLike<unknown> | undefined;
  if (typeof result?.then !== "function") return { operations, built: undefined };
  const built = Promise.resolve(result).then(() => {
    if (add.length > 0 || operations.requests.length > 0) return;
    throw new TypeError("the branch ignores its argument, so it is not part of the transaction: use (t) => t.put(...)");
  });
  // Avoid an unhandled rejection. `commit` reports the error.
  built.catch(() => {});
  return { operations, built };
}

export interface TxnResult {
  /** True if all conditions held and `do` ran, false if `otherwise` ran. */
  readonly succeeded: boolean;
  readonly revision: number;
  /** One for each operation: the entries that it read, and the number of keys that it read, put or deleted. */
  readonly results: readonly { readonly entries: readonly Entry[]; readonly count: number }[];
}

/** An atomic transaction. Its methods collect conditions and operations, and `commit` runs it. */
export class Txn {
  readonly #caller: Caller;
  readonly #conditions: Condition[] = [];
  readonly #then: Part[] = [];
  readonly #else: Part[] = [];

  static {
    markAsHandle(this, "Txn");
    // These getters catch a program that awaits a transaction without calling `commit`, which runs nothing.
    for (const name of ["succeeded", "results"]) {
      Object.defineProperty(this.prototype, name, {
        get() {
          throw new TypeError(`the transaction has not run: \`${name}\` belongs to the result of commit()`);
        },
      });
    }
  }

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** Adds conditions, all of which must hold. */
  when(...conditions: Condition[]): this {
    for (const condition of conditions) {
      if (isRecord(condition) && isUint8Array(condition.key)) continue;
      throw wrongType("a condition", "a comparison", condition, "pass version(key).is(0), lock.condition or the like");
    }
    checkMessage(KV.txn.request, { compare: conditions });
    this.#conditions.push(...conditions);
    return this;
  }

  /** Adds operations that run if the conditions hold. */
  do(add: Builder, ...rest: never[]): this {
    this.#then.push(build(add, rest));
    return this;
  }

  /** Adds operations that run if a condition does not hold. */
  otherwise(add: Builder, ...rest: never[]): this {
    this.#else.push(build(add, rest));
    return this;
  }

  /**
   * Runs the transaction. Rejects with an EtcdError, or with the error of an async branch. The request is retried only
   * if no server can have received it.
   */
  async commit(options?: CallOptions): Promise<TxnResult> {
    CALL.check(options);
    const compare = [...this.#conditions];
    const branches = [[...this.#then], [...this.#else]];
    const caller = this.#caller;
    const pending = branches.flat().flatMap(({ built }) => built ?? []);
    const turn = pending.length > 0 ? await caller.writes.reserve(Promise.all(pending)) : undefined;
    for (const built of turn ? [] : pending) await caller.waitFor(built, options?.signal);
    const [success, failure] = branches.map((parts) =>
      parts.flatMap((part) => Object.freeze(part.operations.requests))
    );
    const request = { compare, success, failure };
    const sent = caller.call(KV.txn, request, options, undefined, turn);
    // Release this transaction's slot in the client's write queue even if it was never sent, as when it is too large.
    // Otherwise later writes would block.
    const { header, succeeded, responses } = await sent.finally(() => turn?.pass());
    return { succeeded, revision: Number(header?.revision ?? 0n), results: responses.map(resultOf) };
  }
}

function resultOf({ response_range: range, response_delete_range: deleted }: ResponseOp): TxnResult["results"][number] {
  if (range !== undefined) return { entries: range.kvs.map((kv) => new Entry(kv)), count: Number(range.count) };
  return { entries: [], count: deleted === undefined ? 1 : Number(deleted.deleted) };
}
