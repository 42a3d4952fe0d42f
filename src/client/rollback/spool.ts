/** Where a plan keeps its changes, so that neither writing, continuing nor undoing depends on the cluster's history. */

import { type Change, copyOf } from "./difference.ts";
import { RollbackError } from "./error.ts";
import { sizeOf } from "./source.ts";

export interface Spool {
  /** Appends changes, which must come in key order. Their bytes may be views of a larger page. */
  append(changes: readonly Change[]): Promise<void> | void;
  /** Yields the stored changes in pages. Each has its position in the plan set as `index`. */
  read(): AsyncIterable<readonly Change[]> | Iterable<readonly Change[]>;
  /** Whether this or an earlier execution of the plan may have written the change. */
  wasSent(change: Change): boolean;
  /** Marks changes as sent or unsent. A spool on disk resolves only once the marks are durable. */
  setSent(changes: readonly Change[], isSent: boolean): Promise<void> | void;
}

const MEMORY_SIZE_MAX = 512 * 1024 * 1024;
/** Estimated memory of a change besides its bytes. */
const CHANGE_OVERHEAD = 512;

/** A spool in memory, for browsers, which cannot write a plan file. */
export class MemorySpool implements Spool {
  readonly #changes: Change[] = [];
  readonly #sent = new Set<number>();
  #size = 0;

  append(changes: readonly Change[]): void {
    for (const change of changes) {
      this.#size += sizeOf(change.before) + sizeOf(change.after) + CHANGE_OVERHEAD;
      if (this.#size > MEMORY_SIZE_MAX) throw new RollbackError("memory", "the difference does not fit in memory");
      this.#changes.push({ ...copyOf(change), index: this.#changes.length });
    }
  }

  read(): Iterable<readonly Change[]> {
    return [this.#changes];
  }

  wasSent({ index }: Change): boolean {
    return this.#sent.has(index!);
  }

  setSent(changes: readonly Change[], isSent: boolean): void {
    for (const { index } of changes) this.#sent[isSent ? "add" : "delete"](index!);
  }
}

/**
 * A view of some of the changes in the spool `all`. It stores only their indexes, so an appended change must have the
 * `index` that it has in `all`. Whether a change was sent is read from `all`, and recorded there.
 */
export class Selection implements Spool {
  readonly #all: Spool;
  /** The indexes of the selected changes, in ascending order. */
  readonly #indexes: number[] = [];

  constructor(all: Spool) {
    this.#all = all;
  }

  append(changes: readonly Change[]): void {
    for (const { index } of changes) this.#indexes.push(index!);
  }

  async *read(): AsyncGenerator<Change[]> {
    let next = 0;
    for await (const page of this.#all.read()) {
      yield page.filter(({ index }) => index === this.#indexes[next] && ++next);
    }
  }

  wasSent(change: Change): boolean {
    return this.#all.wasSent(change);
  }

  setSent(changes: readonly Change[], isSent: boolean): Promise<void> | void {
    return this.#all.setSent(changes, isSent);
  }
}
