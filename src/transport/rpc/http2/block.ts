/**
 * Bytes that wait for their receiver. Small pieces share a block: thousands of tiny messages, each in an array of its
 * own, would take many times the memory that the budget counts for them.
 */
export class Block {
  readonly bytes: Uint8Array;
  /** The waiting bytes are `bytes[start, end)`. */
  start = 0;
  end = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get size(): number {
    return this.end - this.start;
  }

  /** Number of bytes that can still be added. */
  get room(): number {
    return this.bytes.length - this.end;
  }

  add(source: Uint8Array): void {
    this.bytes.set(source, this.end);
    this.end += source.length;
  }
}
