import { assert } from "../../base/assert.ts";
import { hasPrefix } from "./prefix_table.ts";
import type { Tenant } from "./tenant.ts";

/**
 * The maximum number of child tenants that store nothing, but stay in memory so that their request rate is tracked.
 * Beyond it, the least recently used one is evicted.
 */
const IDLE_MAX = 10_000;

/** The children of one namespace, found by the bytes of a key without allocating. */
export class Children {
  #size = 0;
  /** The evictable children, least recently used first. */
  readonly #idle = new Set<Tenant>();
  readonly #chains = new Map<number, Tenant>();
  /** The length of the namespace's prefix, which the hash skips. */
  readonly #commonSize: number;
  /** The hash seed is secret, so that clients cannot choose names that collide. */
  readonly #seed: number;

  constructor(commonSize: number, seed: number) {
    this.#commonSize = commonSize;
    this.#seed = seed;
  }

  get usedCount(): number {
    return this.#size - this.#idle.size;
  }

  /** The child whose prefix is `bytes[start, end)`. */
  find(bytes: Uint8Array, start: number, end: number): Tenant | undefined {
    let child = this.#chains.get(this.#hash(bytes, start, end));
    while (child !== undefined && !hasPrefix(bytes, start, end, child.prefix)) child = child.next;
    return child;
  }

  add(child: Tenant): Tenant {
    const hash = this.#hash(child.prefix, 0, child.prefix.length);
    child.next = this.#chains.get(hash);
    this.#chains.set(hash, child);
    this.#size++;
    return child;
  }

  /** Marks a child tenant as in use, so that it is not evicted from memory until `setIdle` is called. Returns it. */
  keep(child: Tenant): Tenant {
    if (child.isIdle) this.#idle.delete(child);
    child.isIdle = false;
    return child;
  }

  setIdle(child: Tenant): void {
    if (child.isIdle) return;
    child.isIdle = true;
    if (this.#idle.add(child).size <= IDLE_MAX) return;
    const [oldest] = this.#idle;
    assert(oldest.isEmpty, "no usage is forgotten with a child");
    this.#idle.delete(oldest);
    this.#delete(oldest);
  }

  #delete(child: Tenant): void {
    const hash = this.#hash(child.prefix, 0, child.prefix.length);
    let before = this.#chains.get(hash)!;
    this.#size--;
    if (before !== child) {
      while (before.next !== child) before = before.next!;
      before.next = child.next;
    } else if (child.next === undefined) this.#chains.delete(hash);
    else this.#chains.set(hash, child.next);
  }

  *[Symbol.iterator](): Iterator<Tenant> {
    for (const first of this.#chains.values()) {
      for (let child: Tenant | undefined = first; child !== undefined; child = child.next) yield child;
    }
  }

  #hash(bytes: Uint8Array, start: number, end: number): number {
    let hash = this.#seed;
    for (let i = start + this.#commonSize; i < end; i++) {
      hash = Math.imul(hash ^ bytes[i], 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    return hash;
  }
}
