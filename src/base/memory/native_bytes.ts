/** Byte operations for hot paths. They need `node:buffer`, so they are apart from ../bytes.ts, which browsers also load. */

import { Buffer } from "node:buffer";
import { assert } from "../assert.ts";

const { copy } = Buffer.prototype;

/** Copies `source[start, end)` into `target` at `offset`. For 2 KB this takes half the time of `set` with a `subarray`. */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, offset: number): void {
  assert(copy.call(source, target, offset, start, end) === end - start, "a copied range lies within both arrays");
}

/**
 * Allocates an array. A large one is not zeroed, since that would cost more than filling it. It may hold any earlier
 * data of the process, so the caller must never pass on a byte that it has not written.
 */
export function uninitializedBytes(size: number): Uint8Array {
  return size < UNINITIALIZED_SIZE_MIN ? new Uint8Array(size) : new Uint8Array(Buffer.allocUnsafeSlow(size).buffer);
}

/** A smaller array is zeroed, which costs less than creating a Buffer and then a Uint8Array view of it. */
const UNINITIALIZED_SIZE_MIN = 16 * 1024;
