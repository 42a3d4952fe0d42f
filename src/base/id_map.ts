/**
 * The maximum slots of an IdMap, 8 bytes each. They stay allocated for a connection's lifetime, and no memory budget
 * counts them.
 */
export const ID_MAP_SLOTS_MAX = 1024;

const SLOTS_MIN = 4;

/**
 * A map for short-lived values with increasing ids, such as calls and proposals. A built-in Map would burden the
 * garbage collector. JavaScriptCore replaces the table of a Map after some deletions, and the old table points to the
 * new one. Once one table has reached the old generation, every later table and every value in them survives until the
 * next full collection. So each id has a slot here, and only a value whose slot a later id needs moves to a Map. A
 * client that chooses colliding ids gains nothing by it.
 */
export class IdMap<T extends { readonly id: number }> {
  #slots = new Array<T | undefined>(SLOTS_MIN).fill(undefined);
  #displaced: Map<number, T> | undefined = undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): T | undefined {
    const value = this.#slots[id & (this.#slots.length - 1)];
    return value !== undefined && value.id === id ? value : this.#displaced?.get(id);
  }

  has(id: number): boolean {
    return this.get(id) !== undefined;
  }

  /** The value's id must not be in the map yet. */
  add(value: T): void {
    if (++this.#size * SLOTS_MIN > this.#slots.length && this.#slots.length < ID_MAP_SLOTS_MAX) this.#grow();
    const slot = value.id & (this.#slots.length - 1);
    const older = this.#slots[slot];
    if (older !== undefined) (this.#displaced ??= new Map()).set(older.id, older);
    this.#slots[slot] = value;
  }

  delete(id: number): void {
    const slot = id & (this.#slots.length - 1);
    if (this.#slots[slot]?.id === id) this.#slots[slot] = undefined;
    else if (this.#displaced?.delete(id) !== true) return;
    else if (this.#displaced.size === 0) this.#displaced = undefined;
    this.#size--;
  }

  /** A list of the values as they are now, by ascending id. */
  values(): T[] {
    if (this.#size === 0) return [];
    const values = Array.from(this.#displaced?.values() ?? []);
    for (const value of this.#slots) if (value !== undefined) values.push(value);
    return values.sort((a, b) => a.id - b.id);
  }

  #grow(): void {
    const slots = new Array<T | undefined>(2 * this.#slots.length).fill(undefined);
    for (const value of this.#slots) if (value !== undefined) slots[value.id & (slots.length - 1)] = value;
    this.#slots = slots;
  }
}
