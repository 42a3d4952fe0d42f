/** Converts the client's key arguments to etcd's key ranges. */

import { prefixEnd } from "../base/bytes.ts";
import { rawBytes } from "../base/text/raw_text.ts";
import { isRecord, isUint8Array, notBytes, wrongType } from "./arguments.ts";
import { ANY, OptionSet } from "./options.ts";

/** A key or a value. A string is encoded as UTF-8. */
export type Bytes = string | Uint8Array;

/**
 * Selects keys. A string is a prefix (empty: all keys), `{ key }` is exactly one key, and `{ from, to }` is a range
 * that excludes `to`. Without `to` it has no end.
 */
export type Keys = Bytes | { readonly key: Bytes } | { readonly from: Bytes; readonly to?: Bytes };

/** `RangeRequest.sort_order` and `sort_target` of etcd's protocol. */
export const ASCEND = 1;
export const DESCEND = 2;
export const SORT_BY_CREATE = 2;
export const SORT_BY_MOD = 3;

/** A single zero byte is the lowest key. As `range_end`, it means that the range has no end. */
const ZERO = new Uint8Array(1);
const NO_END = new Uint8Array(0);

/** Matches lone surrogates. A key may have U+DC80 to U+DCFF, which stand for non-UTF-8 bytes, as in `Entry.key`. */
const UNENCODABLE = { key: /[\ud800-\udc7f\udd00-\udfff]/u, value: /[\ud800-\udfff]/u };

/**
 * Encodes or copies a key or value, since the caller may reuse its buffer before the request is sent. Throws a
 * TypeError that mentions `name`.
 */
export function toBytes(text: Bytes, name: "key" | "value" = "key"): Uint8Array {
  if (isUint8Array(text)) return new Uint8Array(text);
  if (typeof text !== "string") throw notBytes(name, text);
  if (!UNENCODABLE[name].test(text)) return rawBytes(text);
  throw new TypeError(`the ${name} has half of a surrogate pair, which UTF-8 cannot hold: pass ${name}.toWellFormed()`);
}

export interface KeyRange {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

const FORMS = "pass a prefix, { key } or { from, to }";
const OTHER_FORMS = "prefix recursive rangeEnd end endKey toKey fromKey";
const ONE_KEY = new OptionSet({ key: ANY }, { [`${OTHER_FORMS} from to`]: FORMS });
const RANGE = new OptionSet({ from: ANY, to: ANY }, {
  [`${OTHER_FORMS} until till upTo through before stop lt lte too limit except exclude filter inclusive`]: FORMS,
});

/** Converts a prefix, key or range to etcd's `key` and `range_end`. Throws a TypeError if `keys` is invalid. */
export function rangeOf(keys: Keys): KeyRange {
  if (typeof keys === "string" || isUint8Array(keys)) return prefixRange(toBytes(keys));
  if (!isRecord(keys) || !("key" in keys || "from" in keys)) {
    throw wrongType("the keys", "a prefix, { key } or { from, to }", keys, 'pass "app/" for a prefix, "" for all keys');
  }
  ("key" in keys ? ONE_KEY : RANGE).check(keys);
  if ("key" in keys) return { key: toBytes(keys.key as Bytes), range_end: NO_END };
  const from = toBytes(keys.from);
  const to = keys.to === undefined ? ZERO : toBytes(keys.to);
  // The server would treat an empty `range_end` as the single key `from`.
  if (to.length === 0) throw new TypeError("the end of the range is empty: leave `to` out for all keys from `from` on");
  return { key: from.length === 0 ? ZERO : from, range_end: to };
}

/** Like `rangeOf`, but it refuses an open-ended range whose `to` appears to be misspelled or accidentally undefined. */
export function rangeToDelete(keys: Keys): KeyRange {
  const range = rangeOf(keys);
  const given: unknown = keys;
  if (!isRecord(given) || "key" in given || given.to !== undefined) return range;
  const suspect = Object.entries(given).find(([name, value]) =>
    name === "to" || (name !== "from" && (typeof value === "string" || isUint8Array(value)))
  );
  if (suspect === undefined) return range;
  const problem = suspect[0] === "to" ? "`to` is undefined" : `the range has \`${suspect[0]}\` but no \`to\``;
  throw new TypeError(`${problem}: to delete every key from \`from\` on, pass { from } alone`);
}

export function prefixRange(prefix: Uint8Array): KeyRange {
  return prefix.length === 0 ? { key: ZERO, range_end: ZERO } : { key: prefix, range_end: prefixEnd(prefix) };
}
