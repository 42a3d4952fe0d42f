import type { WatchStream } from "../../state/watch/mod.ts";
import type { Tenant } from "./tenant.ts";

/** The watchers of one stream that are in namespaces. */
export class TenantWatchers {
  readonly #stream: WatchStream;
  readonly #tenants = new Map<bigint, Tenant>();
  /** Of the stream, in namespaces or not, when it was last seen. */
  #watcherCount = 0;

  constructor(stream: WatchStream) {
    this.#stream = stream;
  }

  /** The stream has just created this watcher; undefined: it has rejected it. */
  add(id: bigint | undefined, tenant: Tenant | undefined): void {
    if (id === undefined) return tenant?.owner.release(tenant);
    this.#watcherCount++;
    if (tenant === undefined) return;
    // The server may have canceled a watcher with the same ID.
    tenant.watcherCount++;
    this.#release(id);
    this.#tenants.set(id, tenant);
  }

  /** The stream is about to cancel this watcher. */
  delete(id: bigint): void {
    if (!this.#stream.has(id)) return;
    this.#watcherCount--;
    this.#release(id);
  }

  /** Releases the watchers that the server has canceled, for a permission. A compacted one stays until its client cancels it. */
  prune(): void {
    if (this.#watcherCount === this.#stream.watcherCount) return;
    this.#watcherCount = this.#stream.watcherCount;
    for (const id of this.#tenants.keys()) if (!this.#stream.has(id)) this.#release(id);
  }

  close(): void {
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
