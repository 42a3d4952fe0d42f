/** What the audit log records of KV's requests. A write that returns the previous values also counts as their read. */
import type { AuditedKey } from "../io/audit.ts";
import type { DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest } from "../transport/wire/mod.ts";
import type { AuditSubject } from "./declaration.ts";

export function aboutRange({ key, rangeEnd, revision }: RangeRequest): AuditSubject {
  return { about: revision > 0 ? { revision } : undefined, keys: [{ use: "read", key, rangeEnd }] };
}

export function keysOfPut({ key, prevKv }: PutRequest): AuditedKey[] {
  return prevKv ? [{ use: "put", key }, { use: "read", key }] : [{ use: "put", key }];
}

export function keysOfDelete({ key, rangeEnd, prevKv }: DeleteRangeRequest): AuditedKey[] {
  const deletion: AuditedKey = { use: "delete", key, rangeEnd };
  return prevKv ? [deletion, { use: "read", key, rangeEnd }] : [deletion];
}

/** Appends the keys of the comparisons and of both branches to `keys`. */
export function keysOfTxn({ compare, success, failure }: TxnRequest, keys: AuditedKey[] = []): AuditedKey[] {
  for (const { key, rangeEnd } of compare) keys.push({ use: "compare", key, rangeEnd });
  for (const operation of [...success, ...failure]) {
    if (operation.kind === "put") keys.push(...keysOfPut(operation.put));
    else if (operation.kind === "delete") keys.push(...keysOfDelete(operation.delete));
    else if (operation.kind === "txn") keysOfTxn(operation.txn, keys);
    else if (operation.kind === "range") {
      keys.push({ use: "read", key: operation.range.key, rangeEnd: operation.range.rangeEnd });
    }
  }
  return keys;
}

/** Like `keysOfTxn`, but it does no work unless the keys are asked for. */
export function* lazyKeysOfTxn(txn: TxnRequest): Generator<AuditedKey> {
  yield* keysOfTxn(txn);
}
