const PAGE_IDS = 16;

type Id = number | bigint;

/**
 * A stream's watchers by id. Ids mostly count up, so neighbours share an entry of the Map: that takes 14 bytes for each
 * watcher instead of 60.
 */
export class WatcherIds<T extends { readonly id: Id }> {
  size = 0;
  readonly #pages = new Map<Id, (T | undefined)[]>();

  get(id: Id): T | undefined {
    return this.#pages.get(pageOf(id))?.[slotOf(id)];
  }

  has(id: Id): boolean {
    return this.get(id) !== undefined;
  }

  /** The watcher's id must not be in use. */
  add(watcher: T): void {
    let page = this.#pages.get(pageOf(watcher.id));
    if (page === undefined) this.#pages.set(pageOf(watcher.id), page = new Array(PAGE_IDS).fill(undefined));
    page[slotOf(watcher.id)] = watcher;
    this.size++;
  }

  delete(id: Id): void {
    if (!this.has(id)) return;
    const page = this.#pages.get(pageOf(id))!;
    page[slotOf(id)] = undefined;
    if (page.every((watcher) => watcher === undefined)) this.#pages.delete(pageOf(id));
    this.size--;
  }

  /**
   * Watchers may be added and removed during the iteration. Each that stays is yielded once; new ones may be missed.
   */
  *values(): Generator<T> {
    for (const page of this.#pages.values()) for (const watcher of page) if (watcher !== undefined) yield watcher;
  }
}

function pageOf(id: Id): Id {
  return typeof id === "number" ? Math.floor(id / PAGE_IDS) : id;
}

function slotOf(id: Id): number {
  return typeof id === "number" ? id % PAGE_IDS : 0;
}
