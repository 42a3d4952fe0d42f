import type { RowWalk } from "../../state/mvcc/mod.ts";
import { Children } from "./children.ts";
import type { NamespaceDefinition, NamespaceLimits } from "./definition.ts";
import { NamespaceUsage, Tenant } from "./tenant.ts";

/** Children of one namespace that have limits of their own. Further ones share those of `rest`. */
export const CHILDREN_MAX = 10_000;
/** The "/" that ends a child's name is looked for in this many bytes. */
const CHILD_NAME_SIZE_MAX = 256;
const SLASH = 0x2f;
const NO_CHILD = -1;

/** A namespace in effect: its definition, and the usage of its tenants. Keys passed to it have its prefix. */
export class Namespace implements NamespaceLimits {
  readonly prefix: Uint8Array;
  /** The sum over its tenants. */
  readonly usage: NamespaceUsage;
  /** The only tenant; with `each`, the tenant of the keys that belong to no child. */
  readonly rest: Tenant;
  /** The limits of the definition, where a request finds them without two more cache misses. */
  bytes = 0;
  keys = 0;
  requestsPerSecond = 0;
  /** Counts the rows that existed before this object. Undefined once it has. */
  #walk: RowWalk | undefined;
  #definition: NamespaceDefinition;
  readonly #children: Children | undefined;
  /**
   * Bytes of children that are counted in `rest` because there were too many. No child is added while there are any: it
   * might be one of them, and its rows would then be subtracted from a tenant that never counted them.
   */
  #overflowSize = 0;

  constructor(definition: NamespaceDefinition, walk: RowWalk, hashSeed: number) {
    this.#definition = definition;
    Object.assign(this, definition.limits);
    this.prefix = definition.prefix;
    this.rest = new Tenant(this.prefix);
    this.usage = definition.isEach ? new NamespaceUsage() : this.rest;
    this.#walk = walk;
    this.#children = definition.isEach ? new Children(this.prefix.length, hashSeed) : undefined;
  }

  get definition(): NamespaceDefinition {
    return this.#definition;
  }

  /** Only the limits may differ. */
  redefine(definition: NamespaceDefinition): void {
    this.#definition = definition;
    Object.assign(this, definition.limits);
    this.#resetCeilings();
  }

  get isCounting(): boolean {
    return this.#walk !== undefined;
  }

  /** See RowWalk.step. Only while `isCounting`. */
  stepWalk(budget: number, visit: (row: number) => void): number {
    const left = this.#walk!.step(budget, visit);
    if (!this.#walk!.isDone) return left;
    this.#walk = undefined;
    this.#resetCeilings();
    return left;
  }

  /** Whether a row of the key `bytes[start, end)` is not left for the walk to count. */
  hasCounted(bytes: Uint8Array, start: number, end: number, row: number): boolean {
    return this.#walk === undefined || !this.#walk.isAhead(bytes, start, end, row);
  }

  #resetCeilings(): void {
    for (const tenant of this.tenants()) tenant.resetCeilings();
  }

  get childCount(): number {
    return this.#children === undefined ? 0 : this.#children.size + (this.rest.isEmpty ? 0 : 1);
  }

  *tenants(): Iterable<Tenant> {
    yield this.rest;
    if (this.#children !== undefined) yield* this.#children;
  }

  /** The prefix of the tenant that a key has or would have. */
  tenantPrefix(key: Uint8Array): Uint8Array {
    const end = this.#childEnd(key, 0, key.length);
    return end === NO_CHILD ? this.prefix : key.subarray(0, end);
  }

  /** The tenant of a key. A child that stores nothing takes no memory, and counts as `rest`. */
  find(key: Uint8Array): Tenant {
    const end = this.#childEnd(key, 0, key.length);
    return (end === NO_CHILD ? undefined : this.#children!.find(key, 0, end)) ?? this.rest;
  }

  /** As `find`, but adds the child. Call `forgetIfUnused` afterwards. */
  obtain(key: Uint8Array): Tenant {
    return this.#obtain(key, 0, this.#childEnd(key, 0, key.length));
  }

  forgetIfUnused(tenant: Tenant): void {
    if (tenant !== this.rest && tenant.pendingCount === 0 && tenant.isEmpty) this.#children!.delete(tenant);
  }

  /** Changes the usage of the tenant of the key `bytes[keyStart, keyEnd)`. */
  count(
    bytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    liveSize: number,
    keyCount: number,
    historySize: number,
  ): void {
    this.usage.add(liveSize, keyCount, historySize);
    if (this.#children === undefined) return;
    const childEnd = this.#childEnd(bytes, keyStart, keyEnd);
    const tenant = this.#obtain(bytes, keyStart, childEnd);
    if (childEnd !== NO_CHILD && tenant === this.rest) this.#overflowSize += liveSize + historySize;
    tenant.add(liveSize, keyCount, historySize);
    this.forgetIfUnused(tenant);
  }

  #obtain(bytes: Uint8Array, start: number, childEnd: number): Tenant {
    if (childEnd === NO_CHILD) return this.rest;
    const children = this.#children!;
    const found = children.find(bytes, start, childEnd);
    if (found !== undefined) return found;
    if (children.size >= CHILDREN_MAX || this.#overflowSize > 0) return this.rest;
    // Not `slice`, which does not copy a Buffer.
    return children.add(new Uint8Array(bytes.subarray(start, childEnd)));
  }

  #childEnd(bytes: Uint8Array, start: number, end: number): number {
    if (this.#children === undefined) return NO_CHILD;
    const first = start + this.prefix.length;
    const last = Math.min(end, first + CHILD_NAME_SIZE_MAX);
    for (let i = first; i < last; i++) if (bytes[i] === SLASH) return i + 1;
    return NO_CHILD;
  }
}
