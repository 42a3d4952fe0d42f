import type { WatchStream } from "../../state/watch/mod.ts";
import type { Tenant } from "./tenant.ts";

/** The watchers of one stream that are in namespaces. */
export class TenantWatchers {
  readonly #stream: WatchStream;
  readonly #tenants = new Map<bigint, Tenant>();
  /** The stream's last known number of watchers, including those outside namespaces. */
  #watcherCount = 0;
  readonly #open: Set<TenantWatchers> | undefined;

  /** Stays in `open`, if that is given, until it is closed. */
  constructor(stream: WatchStream, open: Set<TenantWatchers> | undefined) {
    this.#stream = stream;
    this.#open = open?.add(this);
  }

  /** Counts each watcher for the tenant that has its key now. No watcher is ended, even if that exceeds a limit. */
  recount(tenantOf: (key: Uint8Array) => Tenant | undefined): void {
    for (const { id, key } of this.#stream.ranges()) this.#assign(id, tenantOf(key));
  }

  /** Counts a watcher that the stream has just created. `id` is undefined if the stream rejected the watcher. */
  add(id: bigint | undefined, tenant: Tenant | undefined): void {
    if (id === undefined) return tenant?.owner.release(tenant);
    this.#watcherCount++;
    if (tenant !== undefined) this.#assign(id, tenant);
  }

  /** Releases any earlier watcher with this ID, which the server may have canceled. */
  #assign(id: bigint, tenant: Tenant | undefined): void {
    if (tenant !== undefined) tenant.watcherCount++;
    this.#release(id);
    if (tenant !== undefined) this.#tenants.set(id, tenant);
  }

  /** Releases a watcher. Call it just before the stream cancels the watcher. */
  delete(id: bigint): void {
    if (!this.#stream.has(id)) return;
    this.#watcherCount--;
    this.#release(id);
  }

  /** Releases watchers canceled for lack of permission. A compacted watcher counts until its client cancels it. */
  prune(): void {
    if (this.#watcherCount === this.#stream.watcherCount) return;
    this.#watcherCount = this.#stream.watcherCount;
    for (const id of this.#tenants.keys()) if (!this.#stream.has(id)) this.#release(id);
  }

  close(): void {
    this.#open?.delete(this);
    for (const id of this.#tenants.keys()) this.#release(id);
  }

  #release(id: bigint): void {
    const tenant = this.#tenants.get(id);
    if (tenant === undefined) return;
    this.#tenants.delete(id);
    tenant.watcherCount--;
    tenant.owner.release(tenant);
  }
}
