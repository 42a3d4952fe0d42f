/** Keeps the most recent items of a stream: at most `lengthMax` items, and at most `sizeMax` bytes. */
export class Recent<Item> {
  readonly #lengthMax: number;
  readonly #sizeMax: number;
  readonly #isOlder: (item: Item, other: Item) => boolean;
  /** The items, the oldest first. */
  readonly #held: { readonly item: Item; readonly size: number }[] = [];
  #size = 0;

  /** `isOlder` puts an item that arrives late in its place. */
  constructor(lengthMax: number, sizeMax: number, isOlder: (item: Item, other: Item) => boolean) {
    this.#lengthMax = lengthMax;
    this.#sizeMax = sizeMax;
    this.#isOlder = isOlder;
  }

  /** Adds an item and evicts the oldest ones. The newest item is kept even if it alone exceeds `sizeMax`. */
  add(item: Item, size: number): void {
    const previous = this.#held.findLastIndex((held) => !this.#isOlder(item, held.item));
    this.#held.splice(previous + 1, 0, { item, size });
    this.#size += size;
    while (this.#held.length > this.#lengthMax || (this.#size > this.#sizeMax && this.#held.length > 1)) {
      this.#size -= this.#held.shift()!.size;
    }
  }

  newestFirst(): Item[] {
    return this.#held.map(({ item }) => item).reverse();
  }
}
