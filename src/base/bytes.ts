/** Byte strings: comparison, search, conversion. */

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** One entry of a bucket of etcd's database. */
export type Pair = readonly [key: Uint8Array, value: Uint8Array];

export function utf8(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Decodes UTF-8; invalid sequences become U+FFFD. A byte order mark is a character like any other. */
export function utf8Text(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Lexicographic order of unsigned bytes, as Go's bytes.Compare: negative, 0 or positive. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return compareRanges(a, 0, a.length, b, 0, b.length);
}

/**
 * Like `compareBytes`, for two ranges given by start and size. Add no optional parameter that the loop depends on:
 * JavaScriptCore then compiles it for values of any type, which takes nine times as long.
 */
export function compareRanges(
  a: Uint8Array,
  aStart: number,
  aSize: number,
  b: Uint8Array,
  bStart: number,
  bSize: number,
): number {
  const size = aSize < bSize ? aSize : bSize;
  for (let i = 0; i < size; i++) {
    const difference = a[aStart + i] - b[bStart + i];
    if (difference !== 0) return difference;
  }
  return aSize - bSize;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  let size = 0;
  for (const part of parts) size += part.length;
  const joined = new Uint8Array(size);
  let offset = 0;
  for (const part of parts) {
    joined.set(part, offset);
    offset += part.length;
  }
  return joined;
}

/** Converts each byte to one UTF-16 unit. The result is lossless and sorts like the bytes, so it suits Map keys. */
export function latin1(bytes: Uint8Array): string {
  if (bytes.length <= ARGUMENTS_MAX) return textOf(bytes);
  let text = "";
  for (let i = 0; i < bytes.length; i += ARGUMENTS_MAX) text += textOf(bytes.subarray(i, i + ARGUMENTS_MAX));
  return text;
}

/** Converts bytes to Latin-1 text. It uses `apply`, because spread syntax would take four to eight times as long. */
function textOf(bytes: Uint8Array): string {
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

/** JavaScript engines limit the number of arguments in a call. */
const ARGUMENTS_MAX = 4096;

export function bytesFromLatin1(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** Copies Latin-1 text, so that a substring no longer keeps the whole original string in memory. */
export function copyOfText(text: string): string {
  return latin1(bytesFromLatin1(text));
}

/** Whether `range_end` stands for "no end": exactly one zero byte. */
export function isFromKey(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

/** The smallest key after `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Returns the `key` of a request for the keys from `start` on. Requests have no empty key, so it is then a zero byte. */
export function firstKey(start: Uint8Array): Uint8Array {
  return start.length > 0 ? start : Uint8Array.of(0);
}

/** Returns the `range_end` for all keys with `prefix`. It is a single zero byte if the range is open-ended. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return Uint8Array.of(0);
  const end = prefix.slice(0, length);
  end[length - 1]++;
  return end;
}

export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return bytes.length >= prefix.length && compareRanges(bytes, 0, prefix.length, prefix, 0, prefix.length) === 0;
}

/**
 * Frees the memory of `array`, and of all other views of its buffer, now. The garbage collector would keep a large, old
 * buffer resident until a full collection.
 */
export function freeBuffer(array: ArrayBufferView): void {
  (array.buffer as ArrayBuffer).transfer(0);
}

/** Encodes a number as eight big-endian bytes. */
export function uint64Bytes(value: bigint | number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(value));
  return bytes;
}

/** Accepts text with or without padding, and throws if it is not base64. */
export function bytesFromBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

/** Bun and Deno have `toBase64`, but TypeScript's library does not declare it yet. */
export function base64(bytes: Uint8Array): string {
  return (bytes as Uint8Array & { toBase64(): string }).toBase64();
}

/** Reads a big-endian unsigned integer. */
export function readUint32(bytes: Uint8Array, position: number): number {
  return (bytes[position] << 24 | bytes[position + 1] << 16 | bytes[position + 2] << 8 | bytes[position + 3]) >>> 0;
}

/** Writes a big-endian unsigned integer, and returns the position after it. */
export function writeUint32(bytes: Uint8Array, position: number, value: number): number {
  bytes[position] = value >>> 24;
  bytes[position + 1] = value >>> 16;
  bytes[position + 2] = value >>> 8;
  bytes[position + 3] = value;
  return position + 4;
}

/** Whether `bytes[start, end)` equals `sought`. */
export function equalsRange(sought: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (sought.length !== end - start) return false;
  for (let i = 0; i < sought.length; i++) if (sought[i] !== bytes[start + i]) return false;
  return true;
}
