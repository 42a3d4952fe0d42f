import { equalBytes, latin1 } from "../../../base/bytes.ts";
import { type Change, Inspect, type KeyValue, KV, Lease, type RangeResponse } from "../../../client/messages/mod.ts";
import { ANY_LEASE, conditionalWrite, type KeyWrite } from "../../../client/mod.ts";
import { call, type Finding, settle } from "../writer.ts";

export interface KeyChange extends KeyWrite {
  /** The TTL in seconds of a new lease for the key. */
  readonly ttl?: number;
  /** If set, the key is only compared. */
  readonly isKept?: boolean;
  /** The value that the key must hold. A member whose disk was reverted may have reused the key's revision. */
  readonly held?: Uint8Array;
}

export interface Made {
  readonly revision: bigint;
  /** What was written. That may be an earlier attempt, which expected the same revisions but had other values. */
  readonly changes: readonly KeyChange[];
  /** The keys as they were before. */
  readonly before: readonly (KeyValue | undefined)[];
}

/** Changes keys in one transaction if none of them has changed. Resolves to undefined on a conflict. */
export async function writeKeys(changes: readonly KeyChange[]): Promise<Made | undefined> {
  const expected = changes.map(({ current }) => current?.mod_revision ?? 0n);
  const states = await Promise.all(changes.map(({ key }) => readKey(key)));
  const before = states.map(({ kvs }) => kvs.at(0));
  // Values are compared here, because a transaction with two of them could exceed --max-request-bytes.
  const isPossible = changes.every(({ held }, index) =>
    (before[index]?.mod_revision ?? 0n) === expected[index] &&
    (held === undefined || equalBytes(held, before[index]!.value))
  );
  const since = states.map(({ header }) => header!.revision).reduce((a, b) => a < b ? a : b);
  const writes = isPossible ? await Promise.all(changes.map(withLease)) : [];
  return await settle<Made>(JSON.stringify(changes.map(({ key }, index) => [latin1(key), `${expected[index]}`])), {
    async send() {
      if (!isPossible) return undefined;
      const { compare, success } = conditionalWrite(writes, ANY_LEASE);
      const request = { compare, success: success.filter((_, index) => !changes[index].isKept) };
      const { succeeded, header } = await call(KV.txn, request);
      return succeeded ? { revision: header!.revision, changes, before } : undefined;
    },
    async find() {
      const found = isPossible ? await findWrites(writes.filter(({ isKept }) => !isKept), since) : "refused";
      return typeof found === "string" ? found : { made: { revision: found.made, changes, before } };
    },
  });
}

/** A read of a value has a deadline of a minute for its transfer, so a small read first finds a lost quorum. */
export async function readKey(key: Uint8Array): Promise<RangeResponse> {
  await call(KV.range, { key, count_only: true });
  return await call(KV.range, { key });
}

/** A lease whose key is never written stays empty, and expires. */
async function withLease(change: KeyChange): Promise<KeyChange> {
  return change.ttl ? { ...change, lease: (await call(Lease.grant, { TTL: BigInt(change.ttl) })).ID } : change;
}

/** Finds the revision of a transaction. It was made only if it is the first change of each key after `since`. */
export async function findWrites(
  writes: readonly Omit<KeyWrite, "current">[],
  since: bigint,
): Promise<Finding<bigint>> {
  // This read is linearizable, so the member then has every change that was committed before the lookup.
  await call(KV.range, { key: writes[0].key, count_only: true });
  const firsts: (Change | undefined)[] = [];
  for (const { key } of writes) {
    const first = await firstChange(key, since);
    if (first === "compacted") return first;
    firsts.push(first);
  }
  const revision = firsts[0]?.kv?.mod_revision;
  if (revision === undefined) return "pending";
  const isMade = firsts.every((first, index) => first?.kv?.mod_revision === revision && isResult(first, writes[index]));
  return isMade ? { made: revision } : "refused";
}

async function firstChange(key: Uint8Array, since: bigint): Promise<Change | undefined | "compacted"> {
  let first: Change | undefined;
  for (;;) {
    const { changes, more, compact_revision } = await call(Inspect.history, {
      key,
      before_revision: first?.kv?.mod_revision,
      // A page grows only for a key that has changed, because each change carries its value.
      limit: first === undefined ? 1n : 100n,
    });
    if (compact_revision > since) return "compacted";
    const later = changes.filter(({ kv }) => kv!.mod_revision > since);
    first = later.at(-1) ?? first;
    if (!more || later.length < changes.length) return first;
  }
}

function isResult({ kv, is_delete }: Change, { value, lease }: Omit<KeyWrite, "current">): boolean {
  if (value === undefined) return is_delete;
  return !is_delete && equalBytes(kv!.value, value) && (lease === undefined || lease === kv!.lease);
}
