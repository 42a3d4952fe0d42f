/** The difference of two sorted streams of keys. */

import { compareBytes, equalBytes, startsWith } from "../../base/bytes.ts";
import { RESERVED_PREFIX } from "../../base/reserved_keys.ts";
import { sizeOf, type Stored, type Versioned } from "./source.ts";

/** A planned create, update or delete of one key. At least one of `before` and `after` is set. */
export interface Change {
  readonly key: Uint8Array;
  /** The key's state at the plan's base revision. */
  readonly before: Versioned | undefined;
  readonly after: Stored | undefined;
  /** The position of the change in the plan's stored list of changes (`Spool`). */
  readonly index?: number | undefined;
}

export type Kind = "create" | "update" | "delete";

export function kindOf({ before, after }: Change): Kind {
  if (before === undefined) return "create";
  return after === undefined ? "delete" : "update";
}

export function growthOf({ before, after }: Change): number {
  return sizeOf(after) - sizeOf(before);
}

export function isSame(a: Stored | undefined, b: Stored | undefined): boolean {
  return a === undefined || b === undefined ? a === b : a.lease === b.lease && equalBytes(a.value, b.value);
}

/**
 * Whether a plan for `prefix` may change `key`. Keelson's reserved keys must be selected explicitly, so that rolling
 * back all keys does not undo a quota.
 */
export function isManaged(prefix: Uint8Array, key: Uint8Array): boolean {
  return !startsWith(key, RESERVED_PREFIX) || startsWith(prefix, RESERVED_PREFIX);
}

interface Pair<Current, Item> {
  readonly key: Uint8Array;
  readonly before: Current | undefined;
  readonly after: Item | undefined;
}

/** Yields every key of either stream with both of its states, equal ones too. */
export async function* pairs<Current extends Versioned, Item extends { readonly key: Uint8Array }>(
  current: AsyncIterable<readonly Current[]>,
  wanted: AsyncIterable<readonly Item[]>,
): AsyncGenerator<Pair<Current, Item>[], void, undefined> {
  const left = new Cursor(current);
  const right = new Cursor(wanted);
  try {
    for (;;) {
      await Promise.all([left.fill(), right.fill()]);
      const page: Pair<Current, Item>[] = [];
      while (!left.needsPage && !right.needsPage) {
        const before = left.item;
        const after = right.item;
        if (before === undefined && after === undefined) break;
        const order = before === undefined ? 1 : after === undefined ? -1 : compareBytes(before.key, after.key);
        page.push({
          key: order <= 0 ? before!.key : after!.key,
          before: order <= 0 ? left.take() : undefined,
          after: order >= 0 ? right.take() : undefined,
        });
      }
      if (page.length === 0) return;
      yield page;
    }
  } finally {
    await Promise.all([left.close(), right.close()]);
  }
}

class Cursor<Item> {
  readonly #pages: AsyncIterator<readonly Item[]>;
  #page: readonly Item[] = [];
  #index = 0;
  #isDone = false;

  constructor(pages: AsyncIterable<readonly Item[]>) {
    this.#pages = pages[Symbol.asyncIterator]();
  }

  get needsPage(): boolean {
    return !this.#isDone && this.#index === this.#page.length;
  }

  /** The current item, or undefined at the end of the stream. */
  get item(): Item | undefined {
    return this.#page[this.#index];
  }

  take(): Item {
    return this.#page[this.#index++];
  }

  async fill(): Promise<void> {
    while (this.needsPage) {
      const { done, value } = await this.#pages.next();
      this.#isDone = done === true;
      this.#page = done ? [] : value;
      this.#index = 0;
    }
  }

  async close(): Promise<void> {
    await this.#pages.return?.();
  }
}

/** Copies a change's bytes, so that it does not keep the whole page that it came from in memory. */
export function copyOf(change: Change): Change {
  const key = new Uint8Array(change.key);
  const copy = ({ value, lease }: Stored) => ({ key, value: new Uint8Array(value), lease });
  const { before, after, index } = change;
  return {
    key,
    index,
    before: before && { ...copy(before), mod_revision: before.mod_revision },
    after: after && copy(after),
  };
}
