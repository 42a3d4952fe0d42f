/**
 * A binary min-heap of slots, each with a priority. A slot is a small number by which the caller identifies an object.
 * It lies in three typed arrays of 16 bytes a slot, and any slot can be moved or taken out in O(log n).
 */

const SLOTS_MIN = 64;
export const NO_SLOT = -1;

export class SlotHeap {
  #size = 0;
  #slots = new Int32Array(SLOTS_MIN);
  // By slot: its priority, and its place in `#slots` plus one; 0 while it is not in the heap.
  #priorities = new Float64Array(SLOTS_MIN);
  #places = new Int32Array(SLOTS_MIN);

  get size(): number {
    return this.#size;
  }

  has(slot: number): boolean {
    return slot < this.#places.length && this.#places[slot] > 0;
  }

  /** The slot with the smallest priority, NO_SLOT when the heap is empty. Ties are broken deterministically. */
  first(): number {
    return this.#size === 0 ? NO_SLOT : this.#slots[0];
  }

  /** The priority of a slot of the heap. */
  priority(slot: number): number {
    return this.#priorities[slot];
  }

  /** Adds a slot, or changes its priority if it is already in the heap. */
  set(slot: number, priority: number): void {
    if (slot >= this.#places.length) this.#grow(slot);
    this.#priorities[slot] = priority;
    if (this.#places[slot] === 0) this.#put(slot, this.#size++);
    this.#settle(slot);
  }

  /** Takes a slot out, if it is in the heap. */
  remove(slot: number): void {
    if (!this.has(slot)) return;
    const place = this.#places[slot] - 1;
    this.#places[slot] = 0;
    const last = this.#slots[--this.#size];
    if (last === slot) return;
    this.#put(last, place);
    this.#settle(last);
  }

  #settle(slot: number): void {
    this.#up(slot);
    this.#down(slot);
  }

  #up(slot: number): void {
    const priority = this.#priorities[slot];
    let place = this.#places[slot] - 1;
    while (place > 0) {
      const parent = this.#slots[(place - 1) >> 1];
      if (this.#priorities[parent] <= priority) break;
      this.#put(parent, place);
      place = (place - 1) >> 1;
    }
    this.#put(slot, place);
  }

  #down(slot: number): void {
    const priorities = this.#priorities;
    const slots = this.#slots;
    const priority = priorities[slot];
    let place = this.#places[slot] - 1;
    for (;;) {
      let child = 2 * place + 1;
      if (child >= this.#size) break;
      if (child + 1 < this.#size && priorities[slots[child + 1]] < priorities[slots[child]]) child++;
      if (priorities[slots[child]] >= priority) break;
      this.#put(slots[child], place);
      place = child;
    }
    this.#put(slot, place);
  }

  #put(slot: number, place: number): void {
    this.#slots[place] = slot;
    this.#places[slot] = place + 1;
  }

  #grow(slot: number): void {
    const length = Math.max(this.#places.length * 2, slot + 1);
    const slots = new Int32Array(length);
    const priorities = new Float64Array(length);
    const places = new Int32Array(length);
    slots.set(this.#slots);
    priorities.set(this.#priorities);
    places.set(this.#places);
    this.#slots = slots;
    this.#priorities = priorities;
    this.#places = places;
  }
}
