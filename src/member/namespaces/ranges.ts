/** Compares prefixes with key ranges, which are given as in a RangeRequest. */
import { compareBytes, isFromKey, prefixEnd, startsWith } from "../../base/bytes.ts";
import type { KeySpan } from "../../state/auth/mod.ts";

export function overlap(a: Uint8Array, b: Uint8Array): boolean {
  return startsWith(a, b) || startsWith(b, a);
}

export function reachesInto(key: Uint8Array, rangeEnd: Uint8Array, prefix: Uint8Array): boolean {
  if (startsWith(key, prefix)) return true;
  return compareBytes(key, prefix) < 0 && (isFromKey(rangeEnd) || compareBytes(rangeEnd, prefix) > 0);
}

export function spanReachesInto({ start, end }: KeySpan, prefix: Uint8Array): boolean {
  return reachesInto(start, end ?? Uint8Array.of(0), prefix);
}

export function staysWithin(key: Uint8Array, rangeEnd: Uint8Array, prefix: Uint8Array): boolean {
  return startsWith(key, prefix) && !isFromKey(rangeEnd) && compareBytes(rangeEnd, prefixEnd(prefix)) <= 0;
}
