import { assert } from "../../base/assert.ts";
import { concatBytes } from "../../base/bytes.ts";
import type { RowWalk } from "../../state/mvcc/mod.ts";
import { Children } from "./children.ts";
import { CHILD_NAME_SIZE_MAX, type NamespaceDefinition, SLASH } from "./definition.ts";
import { reachesInto, staysWithin } from "./ranges.ts";
import { Tenant, type TenantOwner } from "./tenant.ts";

/** Maximum children of one namespace that are tenants of their own. Further ones share `rest`. */
export const CHILDREN_MAX = 10_000;
const NO_CHILD = -1;

/** An active namespace, with its definition and its tenants. Keys passed to its methods must have its prefix. */
export class Namespace implements TenantOwner {
  readonly prefix: Uint8Array;
  /**
   * The tenant for keys that belong to no child tenant. Only an `each` namespace has children (one per subfolder), so
   * in any other namespace this is the only tenant.
   */
  readonly rest: Tenant;
  /** Counts the rows that existed when this object was created. It is undefined once the count is complete. */
  #walk: RowWalk | undefined;
  #definition: NamespaceDefinition;
  readonly #children: Children | undefined;
  /** The children that the definition names. */
  #named: Tenant[] = [];
  /**
   * Bytes that are counted in the shared tenant `rest` because the limit on child tenants was reached. No child is
   * added while this is above 0: the new child might own some of these rows, which would later be subtracted from a
   * tenant that never counted them.
   */
  #overflowSize = 0;

  constructor(definition: NamespaceDefinition, walk: RowWalk, hashSeed: number) {
    this.#definition = definition;
    this.prefix = definition.prefix;
    this.rest = new Tenant(this, this.prefix, definition.limits);
    this.#walk = walk;
    this.#children = definition.isEach ? new Children(this.prefix.length, hashSeed) : undefined;
    this.redefine(definition);
  }

  get definition(): NamespaceDefinition {
    return this.#definition;
  }

  get name(): Uint8Array {
    return this.#definition.name;
  }

  get isEach(): boolean {
    return this.#definition.isEach;
  }

  /**
   * Applies a definition that differs only in its limits. Returns false, which calls for a recount, if the definition
   * names a child whose rows may have been counted in `rest`.
   */
  redefine(definition: NamespaceDefinition): boolean {
    const { limits } = definition;
    const children = this.#children!;
    const named = definition.children.map((child) => ({ ...child, prefix: concatBytes([this.prefix, child.name]) }));
    const find = (prefix: Uint8Array): Tenant | undefined => children.find(prefix, 0, prefix.length);
    if (this.#overflowSize > 0 && named.some(({ prefix }) => find(prefix) === undefined)) return false;
    this.#definition = definition;
    const before = this.#named;
    for (const tenant of this.tenants()) {
      tenant.limits = limits;
      tenant.ownLimits = undefined;
    }
    this.#named = named.map(({ prefix, limits: own }) => {
      const child = find(prefix) ?? children.add(new Tenant(this, prefix, limits));
      children.keep(child);
      child.limits = { ...limits, ...own };
      child.ownLimits = own;
      return child;
    });
    for (const child of before) this.release(child);
    this.#resetCeilings();
    return true;
  }

  get isCounting(): boolean {
    return this.#walk !== undefined;
  }

  /** See RowWalk.step. Call it only while `isCounting`. */
  stepWalk(budget: number, visit: (row: number) => void): number {
    const left = this.#walk!.step(budget, visit);
    if (!this.#walk!.isDone) return left;
    this.#walk = undefined;
    this.#resetCeilings();
    return left;
  }

  /** Whether the initial walk has passed this row of the key `bytes[start, end)`, or has finished. */
  hasCounted(bytes: Uint8Array, start: number, end: number, row: number): boolean {
    return this.#walk === undefined || !this.#walk.isAhead(bytes, start, end, row);
  }

  #resetCeilings(): void {
    for (const tenant of this.tenants()) tenant.resetCeilings();
  }

  *tenants(): Iterable<Tenant> {
    yield this.rest;
    if (this.#children !== undefined) yield* this.#children;
  }

  /**
   * Returns the tenants that store or watch anything or have limits of their own, in no order. The list is empty unless
   * this is an `each` namespace, which has one tenant per subfolder.
   */
  children(): Tenant[] {
    if (this.#children === undefined) return [];
    return [...this.tenants()].filter((one) => one.storedSize + one.watcherCount > 0 || one.ownLimits !== undefined);
  }

  /** The prefix of the tenant that a key has or would have. */
  tenantPrefix(key: Uint8Array): Uint8Array {
    const end = this.#childEnd(key, 0, key.length);
    return end === NO_CHILD ? this.prefix : key.subarray(0, end);
  }

  /** The tenant of a key; `rest` for a child that is not in memory. */
  find(key: Uint8Array): Tenant {
    const end = this.#childEnd(key, 0, key.length);
    return (end === NO_CHILD ? undefined : this.#children!.find(key, 0, end)) ?? this.rest;
  }

  /** Like `find`, but creates the child if needed. Call `release` afterwards. */
  obtain(key: Uint8Array): Tenant {
    return this.#obtain(key, 0, this.#childEnd(key, 0, key.length));
  }

  release(tenant: Tenant): void {
    if (tenant !== this.rest && tenant.isUnused) this.#children!.setIdle(tenant);
  }

  get hasReadOnly(): boolean {
    return [this.rest, ...this.#named].some(({ limits }) => limits.readOnly > 0);
  }

  /** Returns a read-only tenant that a range overlaps. Unlike in other methods, `key` may lie outside the namespace. */
  readOnlyIn(key: Uint8Array, rangeEnd: Uint8Array): Tenant | undefined {
    if (!reachesInto(key, rangeEnd, this.prefix)) return undefined;
    const own = this.#named.find(({ prefix }) => staysWithin(key, rangeEnd, prefix));
    return (own === undefined ? [this.rest, ...this.#named] : [own])
      .find(({ limits, prefix }) => limits.readOnly > 0 && reachesInto(key, rangeEnd, prefix));
  }

  /** Changes the usage of the tenant of the key `bytes[keyStart, keyEnd)`. */
  count(
    bytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    liveSize: number,
    keyCount: number,
    historySize: number,
    rowsSize: number,
  ): void {
    const childEnd = this.#childEnd(bytes, keyStart, keyEnd);
    const tenant = this.#obtain(bytes, keyStart, childEnd);
    if (childEnd !== NO_CHILD && tenant === this.rest) this.#overflowSize += rowsSize;
    tenant.liveSize += liveSize;
    tenant.keyCount += keyCount;
    tenant.historySize += historySize;
    tenant.rowsSize += rowsSize;
    assert(tenant.liveSize >= tenant.keyCount && tenant.keyCount >= 0, "a tenant loses only keys that it has counted");
    assert(tenant.historySize >= 0, "a tenant loses only history that it has counted");
    assert(tenant.rowsSize >= tenant.liveSize + tenant.historySize, "a tenant's rows hold its keys and its history");
    this.release(tenant);
  }

  #obtain(bytes: Uint8Array, start: number, childEnd: number): Tenant {
    if (childEnd === NO_CHILD) return this.rest;
    const children = this.#children!;
    const found = children.find(bytes, start, childEnd);
    if (found !== undefined) return children.keep(found);
    if (children.usedCount >= CHILDREN_MAX || this.#overflowSize > 0) return this.rest;
    // The constructor copies the bytes, which `slice` does not do for a Buffer.
    return children.add(new Tenant(this, new Uint8Array(bytes.subarray(start, childEnd)), this.#definition.limits));
  }

  #childEnd(bytes: Uint8Array, start: number, end: number): number {
    if (this.#children === undefined) return NO_CHILD;
    const first = start + this.prefix.length;
    const last = Math.min(end, first + CHILD_NAME_SIZE_MAX);
    for (let i = first; i < last; i++) if (bytes[i] === SLASH) return i + 1;
    return NO_CHILD;
  }
}
