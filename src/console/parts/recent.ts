/** Keeps the most recent items of a stream: at most `lengthMax` items, and at most `sizeMax` bytes. */
export class Recent<Item> {
  readonly #lengthMax: number;
  readonly #sizeMax: number;
  /** The items, the oldest first. */
  readonly #held: { readonly item: Item; readonly size: number }[] = [];
  #size = 0;

  constructor(lengthMax: number, sizeMax: number) {
    this.#lengthMax = lengthMax;
    this.#sizeMax = sizeMax;
  }

  /** Adds an item and evicts the oldest ones. The new item is kept even if it alone exceeds `sizeMax`. */
  add(item: Item, size: number): void {
    this.#held.push({ item, size });
    this.#size += size;
    while (this.#held.length > this.#lengthMax || (this.#size > this.#sizeMax && this.#held.length > 1)) {
      this.#size -= this.#held.shift()!.size;
    }
  }

  newestFirst(): Item[] {
    return this.#held.map(({ item }) => item).reverse();
  }
}
