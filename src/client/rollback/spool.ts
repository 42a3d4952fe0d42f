/** Where a plan keeps its changes, so that neither writing, continuing nor undoing depends on the cluster's history. */

import { type Change, copyOf } from "./difference.ts";
import { RollbackError } from "./error.ts";
import { sizeOf } from "./source.ts";

export interface Spool {
  /** In key order. The bytes may be views of a larger page. */
  append(changes: readonly Change[]): Promise<void> | void;
  /** Yields the changes with their `index`. */
  read(): AsyncIterable<readonly Change[]> | Iterable<readonly Change[]>;
  /** Whether a run may have written the change. */
  wasSent(change: Change): boolean;
  /** Resolves when that would survive a crash, as far as the spool does. */
  setSent(changes: readonly Change[], isSent: boolean): Promise<void> | void;
}

const MEMORY_SIZE_MAX = 512 * 1024 * 1024;
/** Estimated memory of a change besides its bytes. */
const CHANGE_OVERHEAD = 512;

/** For a browser, which has no files. */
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

/** Some of another spool's changes, which must be appended with their `index`. What is sent is recorded there. */
export class Selection implements Spool {
  readonly #all: Spool;
  /** Ascending. */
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
