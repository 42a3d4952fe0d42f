/** Converts between the store's maps and the pairs of the database's buckets. The readers throw AuthRecordError. */
import { compareBytes, latin1, type Pair } from "../../base/bytes.ts";
import { rawBytes } from "../../base/text/raw_text.ts";
import { WireError } from "../../base/varint.ts";
import { AuthRecordError } from "./errors.ts";

export interface Stored<T> {
  readonly value: T;
  /**
   * The encoded key and value. A loaded record keeps its original bytes until it changes. This is undefined until a
   * changed record is encoded.
   */
  pair: Pair | undefined;
}

export function pairs<T>(stored: ReadonlyMap<string, Stored<T>>, encode: (value: T) => Uint8Array): Pair[] {
  const result = [...stored].map(([name, one]): Pair => one.pair ??= [rawBytes(name), encode(one.value)]);
  return result.sort((a, b) => compareBytes(a[0], b[0]));
}

export function restoreAll<T extends { readonly name: string }>(
  bucket: string,
  stored: Map<string, Stored<T>>,
  pairs: readonly Pair[],
  decode: (bytes: Uint8Array) => T,
): void {
  stored.clear();
  for (const [key, bytes] of pairs) {
    const value = readValue(bucket, key, bytes, decode);
    stored.set(value.name, { value, pair: [key.slice(), bytes.slice()] });
  }
}

export function readNumber(key: string, value: Uint8Array): number {
  if (value.length !== 8) throw new AuthRecordError("auth", key, `it has ${value.length} bytes instead of 8`);
  const number = Number(new DataView(value.buffer, value.byteOffset).getBigUint64(0));
  if (!Number.isSafeInteger(number)) throw new AuthRecordError("auth", key, `${number} is too large`);
  return number;
}

function readValue<T extends { readonly name: string }>(
  bucket: string,
  key: Uint8Array,
  bytes: Uint8Array,
  decode: (bytes: Uint8Array) => T,
): T {
  let value;
  try {
    value = decode(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new AuthRecordError(bucket, latin1(key), error.message);
  }
  if (compareBytes(rawBytes(value.name), key) === 0) return value;
  throw new AuthRecordError(bucket, latin1(key), `it is called ${JSON.stringify(value.name)} there`);
}
