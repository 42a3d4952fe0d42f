/**
 * A short message with records in it, some of which are on disk. It is encoded at once, with holes for those, and the
 * holes are filled when the reads complete. So its producer does not wait and pins nothing: the store may change
 * meanwhile, and the reads of many messages overlap. The read buffers are released when the reads end, so `close` is
 * needed only to cancel.
 */

import { assert } from "../../../base/assert.ts";
import { copyBytes } from "../../../base/memory/native_bytes.ts";
import { RangeResponseTag } from "../../../gen/fields/etcdserverpb.ts";
import type { Load, LoadKind } from "./loads.ts";
import { framedSize } from "../record.ts";
import { CompactedError, RECORD_EVENT, RECORD_FULL, type RecordForm } from "../types.ts";
import type { ValueSource } from "./value_source.ts";

/** The first byte of a stored record. */
const RECORD_TAG = RangeResponseTag.kvs;

export class DeferredCopy {
  /** The message. It is complete once both `wait` and `error` are undefined. */
  readonly bytes: Uint8Array;
  /** The error that kept the holes from being filled. */
  error: Error | undefined = undefined;
  readonly #source: ValueSource;
  /** The rows whose records must still be read from disk, and the offsets in `bytes` that are reserved for them. */
  readonly #rows: number[] = [];
  readonly #offsets: number[] = [];
  #load: Load | undefined = undefined;
  #loading: PromiseWithResolvers<void> | undefined = undefined;

  /** `bytes` is the buffer for the message. Disk reads may write to it until `wait` is undefined. */
  constructor(source: ValueSource, bytes: Uint8Array) {
    this.#source = source;
    this.bytes = bytes;
  }

  /** Copies the records of `rows` into one new buffer, and starts the disk reads for those that are not in memory. */
  static of(source: ValueSource, rows: readonly number[], kind: LoadKind): DeferredCopy {
    const size = rows.reduce((sum, row) => sum + source.recordSize(row, RECORD_FULL), 0);
    const copy = new DeferredCopy(source, new Uint8Array(size));
    let offset = 0;
    for (const row of rows) offset = copy.copyRecord(row, RECORD_FULL, copy.bytes, offset);
    return copy.start(kind);
  }

  get size(): number {
    return this.bytes.length;
  }

  /** While reads are in flight, this is a promise that resolves when they have ended or the copy is closed. */
  get wait(): Promise<void> | undefined {
    return this.#loading?.promise;
  }

  get isComplete(): boolean {
    return this.#loading === undefined && this.error === undefined;
  }

  /**
   * Copies a row's record to `target`, which must be `bytes`, and returns the offset after it. If the value is needed
   * but not in memory, it reserves the space for a later read to fill. The record's first byte is always written at
   * once, so the caller may replace it.
   */
  copyRecord(row: number, form: RecordForm, target: Uint8Array, offset: number): number {
    const source = this.#source;
    const hasValue = form === RECORD_FULL || form === RECORD_EVENT;
    if (!hasValue || source.isInMemory(row)) return source.copyRecord(row, form, target, offset);
    assert(target === this.bytes, "a hole is in the copy's own bytes");
    this.#rows.push(row);
    this.#offsets.push(offset);
    target[offset] = RECORD_TAG;
    return offset + source.recordSize(row, form);
  }

  /** Starts the disk reads. Call it after the last `copyRecord`, in the same event-loop iteration. */
  start(kind: LoadKind): this {
    if (this.#rows.length === 0) return this;
    this.#load = this.#source.load(this.#rows, kind, () => this.#fill());
    if (this.#load.isDone) this.#fill();
    else this.#loading = Promise.withResolvers();
    return this;
  }

  /** Gives up the reads that have not completed. */
  close(): void {
    if (this.#load !== undefined) this.#end(new CompactedError());
  }

  #fill(): void {
    const { error, rows } = this.#load!;
    if (error !== undefined) return this.#end(error);
    for (let i = 0; i < this.#rows.length; i++) {
      const { id, buffer, offset, size } = rows[i];
      assert(id === this.#rows[i], "a load holds its rows in the order given");
      copyBytes(buffer!.bytes, offset + 1, offset + framedSize(size), this.bytes, this.#offsets[i] + 1);
    }
    this.#end(undefined);
  }

  #end(error: Error | undefined): void {
    this.error = error;
    this.#load!.release();
    this.#load = undefined;
    this.#loading?.resolve();
    this.#loading = undefined;
  }
}
