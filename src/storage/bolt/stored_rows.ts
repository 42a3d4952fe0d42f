/**
 * The rows of a bucket in a file, as a source for another file. A writer needs its rows synchronously, so every read
 * blocks the thread: this is for tools, not for a member.
 */

import { BOLT_KEY_SIZE_MAX } from "../../base/limits.ts";
import type { Walk } from "./bucket.ts";
import type { RowCursor } from "./rows.ts";

/** A cursor over the rows of a bucket in a bbolt file. It skips nested buckets. Throws BoltError and DiskError. */
export class StoredRows implements RowCursor {
  keySize = 0;
  valueSize = 0;
  readonly #walk: Walk;
  /** Elements of the present leaf that have not been read. */
  #leftCount = 0;

  constructor(walk: Walk) {
    this.#walk = walk;
  }

  next(): boolean {
    const walk = this.#walk;
    const { node } = walk;
    do {
      for (; this.#leftCount === 0; this.#leftCount = node.count) if (!walk.nextNow()) return false;
      const element = node.count - this.#leftCount--;
      walk.element(element);
      if (node.keySize > BOLT_KEY_SIZE_MAX) throw node.error(`the key of element ${element} has ${node.keySize} bytes`);
    } while (node.isBucket);
    this.keySize = node.keySize;
    this.valueSize = node.valueSize;
    return true;
  }

  copyKey(target: Uint8Array, offset: number): void {
    const { bytes, keyStart, keySize } = this.#walk.node;
    target.set(bytes.subarray(keyStart, keyStart + keySize), offset);
  }

  copyValue(target: Uint8Array, offset: number, start: number, end: number): void {
    const { bytes, valueStart } = this.#walk.node;
    target.set(bytes.subarray(valueStart + start, valueStart + end), offset);
  }
}
