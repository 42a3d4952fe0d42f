/**
 * Objects in a container of Azure Blob Storage. Microsoft's libraries are loaded by the first request.
 *
 * The tests use Azurite and mocks of Entra ID and the metadata service. Only the real service could show role
 * assignments, token signatures, immutability policies, throttling, accounts with a hierarchical namespace, and other
 * clouds than the public one.
 */

import type { Objects, StoredObject } from "../objects.ts";
import type { Environment } from "../outbound/mod.ts";
import type { AzureContainer, ListingQuery } from "./azure_container.ts";
import { incomplete, type ListingPage, parseAddress, selectFolders, selectListed, withAddress } from "./remote.ts";
import { Retrier, type RetryPolicy } from "./retrier.ts";

export class AzureObjects implements Objects {
  readonly address: string;
  readonly #name: string;
  readonly #prefix: string;
  readonly #environment: Environment;
  readonly #retrier: Retrier;
  #container: AzureContainer | undefined;

  /**
   * Creates a client for `address`, which is `azblob://container/folder`. docs/object-stores.md lists the environment
   * variables that configure it.
   */
  constructor(address: string, environment: Environment, retries: Partial<RetryPolicy> = {}) {
    this.address = address;
    ({ bucket: this.#name, prefix: this.#prefix } = parseAddress(address));
    this.#environment = environment;
    this.#retrier = new Retrier(retries);
  }

  create(name: string, data: Uint8Array): Promise<boolean> {
    return this.#request((container) => container.create(this.#prefix + name, data));
  }

  replace(name: string, data: Uint8Array): Promise<void> {
    return this.#request((container) => container.replace(this.#prefix + name, data));
  }

  read(name: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    return this.#request((container) => container.read(this.#prefix + name, sizeMax));
  }

  list(prefix: string, after = "", countMax = Infinity): Promise<StoredObject[]> {
    const query = { prefix: this.#prefix + prefix, ...(after > prefix && { startFrom: this.#prefix + after }) };
    return selectListed(this.#pages(query), this.#prefix, after, countMax, true);
  }

  folders(prefix: string): Promise<string[]> {
    return selectFolders(this.#pages({ prefix: this.#prefix + prefix, delimiter: "/" }), this.#prefix + prefix);
  }

  remove(name: string): Promise<void> {
    return this.#request((container) => container.remove(this.#prefix + name));
  }

  /** Yields the pages of a blob listing. A page may be empty although others follow. */
  async *#pages(query: ListingQuery): AsyncGenerator<ListingPage, undefined> {
    const usedMarkers = new Set<string | undefined>();
    let marker: string | undefined;
    do {
      usedMarkers.add(marker);
      const page = await this.#request(async (container) => {
        const page = await container.list(query, marker);
        if (page.nextToken && usedMarkers.has(page.nextToken)) throw incomplete("the store repeats a marker");
        return page;
      });
      yield page;
      marker = page.nextToken;
    } while (marker !== undefined);
  }

  #request<T>(attempt: (container: AzureContainer) => Promise<T>): Promise<T> {
    return withAddress(this.address, async () => {
      const { AzureContainer } = await import("./azure_container.ts");
      // If the settings are invalid, the next request reads them again, so a CA bundle that appears later is picked up.
      const container = this.#container ??= new AzureContainer(this.#name, this.#environment);
      return await this.#retrier.run(() => attempt(container));
    });
  }
}
