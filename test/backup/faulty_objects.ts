/** An object store in memory with the faults of real ones. */
import { type Objects, ObjectsError, type ObjectsFault, type StoredObject } from "../../src/io/objects.ts";
import type { SimulatedRandom } from "../harness/simulated_disk.ts";

export class FaultyObjects implements Objects {
  readonly address = "memory://";
  readonly contents = new Map<string, Uint8Array>();
  /** The chance that a request fails. Half of the failures happen after the request was executed. */
  failureRate = 0;
  /** If this is set, every request fails with this fault. */
  fault: ObjectsFault | undefined;
  /** What each request waits for first. */
  delay: (() => Promise<void>) | undefined;
  /** Removals and replacements are refused, as where objects are locked. */
  isLocked = false;
  /** `If-None-Match` is ignored. */
  replaces = false;
  /** Writes are refused, as with read-only credentials. */
  isReadOnly = false;
  /** Listings omit these names, without an error. */
  isUnlisted = (_name: string): boolean => false;
  requestCount = 0;
  /** Names that all listings together have returned. */
  listedCount = 0;
  /** The request with this number never gets a response, as if its sender had been killed. */
  lastRequest = Infinity;
  readonly #random: SimulatedRandom;

  constructor(random: SimulatedRandom) {
    this.#random = random;
  }

  create(name: string, data: Uint8Array): Promise<boolean> {
    return this.#ask(() => {
      if (this.isReadOnly) throw new ObjectsError("refused", "403 AccessDenied");
      if (this.contents.has(name) && !this.replaces) return false;
      this.contents.set(name, data.slice());
      return true;
    });
  }

  replace(name: string, data: Uint8Array): Promise<void> {
    return this.#ask(() => {
      if (this.isReadOnly || this.isLocked) throw new ObjectsError("refused", "403 AccessDenied");
      this.contents.set(name, data.slice());
    });
  }

  read(name: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    return this.#ask(() => this.contents.get(name)?.slice(0, sizeMax));
  }

  list(prefix: string, after = ""): Promise<StoredObject[]> {
    return this.#ask(() => {
      const found: StoredObject[] = [];
      for (const [name, { length }] of this.contents) {
        if (name.startsWith(prefix) && name > after && !this.isUnlisted(name)) found.push({ name, size: length });
      }
      this.listedCount += found.length;
      return found.sort((a, b) => a.name < b.name ? -1 : 1);
    });
  }

  folders(prefix: string): Promise<string[]> {
    return this.#ask(() => {
      const below = [...this.contents.keys()].filter((name) => name.startsWith(prefix) && !this.isUnlisted(name));
      const parts = below.map((name) => name.slice(prefix.length).split("/")).filter(({ length }) => length > 1);
      return [...new Set(parts.map(([first]) => first))];
    });
  }

  remove(name: string): Promise<void> {
    return this.#ask(() => {
      if (this.isLocked) throw new ObjectsError("refused", "403 AccessDenied");
      this.contents.delete(name);
    });
  }

  async #ask<T>(action: () => T): Promise<T> {
    this.requestCount++;
    await this.delay?.();
    for (let turns = this.#random.below(5); turns > 0; turns--) await undefined;
    if (this.fault !== undefined) throw new ObjectsError(this.fault, `the store is ${this.fault}`);
    const isFailing = this.#random.chance(this.failureRate);
    if (isFailing && this.#random.chance(0.5)) throw new ObjectsError("away", "503 Slow Down");
    const isLast = this.requestCount === this.lastRequest;
    if (isLast && this.#random.chance(0.5)) return await new Promise(() => {});
    const result = action();
    if (isLast) return await new Promise(() => {});
    if (isFailing) throw new ObjectsError("away", "the connection was lost before an answer came");
    return result;
  }
}
