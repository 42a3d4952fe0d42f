import { BufferPool } from "../../../base/memory/buffer_pool.ts";

/**
 * A pooled buffer can be twice as large as its message, and the memory budget counts only the message. So only this
 * many are in use at once, and further messages get arrays of their exact size.
 */
const POOLED_MESSAGES_MAX = 8;

/** Provides the memory for messages that arrive in several frames. Reusing it avoids frequent garbage collections. */
export class MessageBuffers {
  readonly #pool = new BufferPool();
  readonly #lent: { readonly view: Uint8Array; readonly buffer: Uint8Array }[] = [];

  /** Returns exactly `size` bytes, which may hold an earlier message. */
  take(size: number): Uint8Array {
    if (this.#lent.length === POOLED_MESSAGES_MAX) return new Uint8Array(size);
    const buffer = this.#pool.take(size);
    const view = buffer.subarray(0, size);
    this.#lent.push({ view, buffer });
    return view;
  }

  /** Takes back bytes that are no longer in use. It ignores arrays that did not come from the pool. */
  give(bytes: Uint8Array): void {
    const index = this.#lent.findIndex(({ view }) => view === bytes);
    if (index >= 0) this.#pool.give(this.#lent.splice(index, 1)[0].buffer);
  }
}
