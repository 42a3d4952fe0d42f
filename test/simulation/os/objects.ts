/** The object store behind every s3:// URL, as one process reaches it. */

import { type Objects, ObjectsError, type StoredObject } from "../../../src/io/objects.ts";
import { selectListed } from "../../../src/io/stores/remote.ts";
import { current } from "./current.ts";

export class SimulatedObjects implements Objects {
  readonly address: string;
  readonly #process = current!;
  readonly #all = current!.computer.cloud.objects;

  constructor(address: string, _environment: object, _retries?: object) {
    this.address = address;
  }

  create(name: string, data: Uint8Array): Promise<boolean> {
    return this.#request(() => {
      if (this.#all.has(this.#urlOf(name))) return false;
      this.#store(name, data);
      return true;
    });
  }

  replace(name: string, data: Uint8Array): Promise<void> {
    return this.#request(() => this.#store(name, data));
  }

  read(name: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    return this.#request(() => this.#all.get(this.#urlOf(name))?.slice(0, sizeMax));
  }

  async list(prefix: string, after = "", countMax = Infinity): Promise<StoredObject[]> {
    const objects = await this.#request(() =>
      this.#names(prefix).map((name) => ({ name, size: this.#all.get(this.#urlOf(name))!.length }))
    );
    async function* pages() {
      yield { objects, commonPrefixes: [], nextToken: undefined };
    }
    return await selectListed(pages(), "", after, countMax, false);
  }

  folders(prefix: string): Promise<string[]> {
    return this.#request(() => {
      const paths = this.#names(prefix).map((name) => name.slice(prefix.length).split("/"));
      return [...new Set(paths.filter(({ length }) => length > 1).map(([first]) => first))];
    });
  }

  remove(name: string): Promise<void> {
    return this.#request(() => void this.#all.delete(this.#urlOf(name)));
  }

  #store(name: string, data: Uint8Array): void {
    this.#all.set(this.#urlOf(name), Uint8Array.from(data));
    this.#process.computer.cloud.objectWriters.add(this.#process.computer);
  }

  #urlOf(name: string): string {
    return `${this.address}/${name}`;
  }

  #names(prefix: string): string[] {
    const { random, computer: { cloud: { listingFault } } } = this.#process;
    const start = this.#urlOf(prefix);
    const urls = [...this.#all.keys()].slice(0, listingFault === "stale" ? -random.within(1, 20) : undefined);
    const names = urls.filter((url) => url.startsWith(start)).sort().map((url) => url.slice(this.address.length + 1));
    if (listingFault === "short") return names.slice(0, random.below(names.length + 1));
    if (listingFault !== "reordered") return names;
    return Array.from([...names], () => names.splice(random.below(names.length), 1)[0]);
  }

  async #request<Result>(execute: () => Result): Promise<Result> {
    const { time, random, computer: { cloud } } = this.#process;
    const travel = (): Promise<void> =>
      new Promise((resolve) => time.run(random.between(2, 20) + cloud.storeDelayMs / 2, resolve));
    await travel();
    const isFailing = random.chance(cloud.storeFailureRate);
    if (isFailing && (cloud.storeFailureRate === 1 || random.chance(0.5))) throw new ObjectsError("away", "503");
    const result = execute();
    await travel();
    if (isFailing) throw new ObjectsError("away", "the connection was lost before the response");
    return result;
  }
}
