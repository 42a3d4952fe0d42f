/**
 * Objects in a bucket of Amazon S3 or of a compatible store.
 *
 * A store without conditional writes costs one more request per upload. One that cannot list in order from a given key
 * makes large backups slower.
 */

import { type Objects, ObjectsError, type StoredObject } from "../objects.ts";
import type { Environment, HttpResponse } from "../outbound/mod.ts";
import { incomplete, type ListingPage, parseAddress, selectFolders, selectListed, withAddress } from "./remote.ts";
import { Retrier, type RetryPolicy } from "./retrier.ts";
import { S3Bucket, type S3Request } from "./s3_bucket.ts";
import { parseListingPage } from "./s3_listing.ts";

/** The most keys that S3 returns per page. */
const PAGE_COUNT_MAX = 1000;

export class S3Objects implements Objects {
  readonly address: string;
  /** Precedes each name: "" or a folder with a trailing slash. */
  readonly #prefix: string;
  readonly #open: () => Promise<S3Bucket>;
  #bucket: S3Bucket | undefined;
  /** Whether the object store honors `If-None-Match: *`. The first upload finds out. */
  #conditionalWrites: "unknown" | "honored" | "unsupported" = "unknown";
  /** This is undefined until `#probeKeyOrder` has found out. */
  #listsInKeyOrder: boolean | undefined;

  /**
   * Creates a client for `address`, which is `s3://bucket/folder`. docs/object-stores.md lists the environment
   * variables that configure it.
   */
  constructor(address: string, environment: Environment, retries: Partial<RetryPolicy> = {}) {
    const { bucket, prefix } = parseAddress(address);
    this.address = address;
    this.#prefix = prefix;
    this.#open = () => S3Bucket.open(bucket, environment, new Retrier(retries));
  }

  async create(name: string, data: Uint8Array): Promise<boolean> {
    const exists = async (): Promise<boolean> => await this.read(name, 1) !== undefined;
    // rclone and Google Cloud Storage ignore If-None-Match, so without this check they would replace the object.
    if (this.#conditionalWrites !== "honored" && await exists()) return false;
    try {
      if (this.#conditionalWrites === "unknown") return await this.#createAndProbe(name, data);
      const headers: Record<string, string> = this.#conditionalWrites === "honored" ? { "if-none-match": "*" } : {};
      return await this.#put(name, data, headers, [412]) !== 412;
    } catch (error) {
      // An earlier attempt may have stored the object and lost its response. A store that forbids overwrites then
      // refuses the retry, which is reported as "already exists".
      if (isRefusal(error) && await exists().catch(() => false)) return false;
      throw error;
    }
  }

  async replace(name: string, data: Uint8Array): Promise<void> {
    await this.#put(name, data, {}, []);
  }

  async read(name: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    const headers = sizeMax === undefined ? undefined : { range: `bytes=0-${Math.max(0, sizeMax - 1)}` };
    const request = { method: "GET", key: this.#prefix + name, headers, expected: [404, 416] } as const;
    return await this.#request(request, ({ status, body }) => {
      if (status === 404) return undefined;
      // A range request for an empty object fails with 416. Some object stores ignore ranges, and return everything.
      return body.subarray(0, status === 416 ? 0 : sizeMax);
    });
  }

  async list(prefix: string, after = "", countMax = Infinity): Promise<StoredObject[]> {
    const canSeek = (after !== "" || countMax < Infinity) && await this.#probeKeyOrder(prefix);
    const firstQuery = canSeek && countMax < PAGE_COUNT_MAX ? { "max-keys": String(Math.max(1, countMax)) } : undefined;
    const query = canSeek && after !== "" ? { "start-after": this.#prefix + after } : undefined;
    const pages = this.#pages(prefix, query, firstQuery);
    return await selectListed(pages, this.#prefix, after, countMax, canSeek);
  }

  async folders(prefix: string): Promise<string[]> {
    return await selectFolders(this.#pages(prefix, { delimiter: "/" }), this.#prefix + prefix);
  }

  async remove(name: string): Promise<void> {
    await this.#request({ method: "DELETE", key: this.#prefix + name, expected: [404] }, () => {});
  }

  /**
   * Uploads a new object twice. A store that honors If-None-Match responds to the second upload with 412. One that
   * ignores it replaces the object with the same bytes, or refuses if it forbids overwrites. This needs no probe
   * object, which a bucket with Object Lock would keep.
   */
  async #createAndProbe(name: string, data: Uint8Array): Promise<boolean> {
    // Backblaze B2 rejects If-None-Match with status 501, and some other stores with 400. If a 400 has another cause,
    // the upload without the header fails too, and reports it.
    const put = () => this.#put(name, data, { "if-none-match": "*" }, [400, 412, 501]);
    const first = await put();
    if (first === 400 || first === 501) {
      await this.#put(name, data, {}, []);
      this.#conditionalWrites = "unsupported";
    } else {
      const second = first === 412 ? first : await put().catch((error) => isRefusal(error) || Promise.reject(error));
      this.#conditionalWrites = second === 412 ? "honored" : "unsupported";
    }
    return first !== 412;
  }

  /**
   * Returns whether the store lists in key order, so that `start-after` is safe to use. rclone orders keys by
   * modification time and takes start-after for a position in that order, which silently omits keys. The probe detects
   * rclone because it ignores a start-after that is not a key.
   */
  async #probeKeyOrder(folder: string): Promise<boolean> {
    if (this.#listsInKeyOrder !== undefined) return this.#listsInKeyOrder;
    const firstKey = async (query?: S3Request["query"]): Promise<string | undefined> =>
      (await this.#pages(folder, query, { "max-keys": "1" }).next()).value?.objects[0]?.name;
    // The folder looks empty, perhaps only because of delete markers. Using start-after is safe then: it may get past
    // the markers, and cannot return fewer keys.
    if (await firstKey() === undefined) return true;
    const end = `${this.#prefix}${folder}~`;
    const key = await firstKey({ "start-after": end });
    return this.#listsInKeyOrder = key === undefined || key > end;
  }

  #put(name: string, body: Uint8Array, headers: Record<string, string>, expected: number[]): Promise<number> {
    return this.#request({ method: "PUT", key: this.#prefix + name, headers, body, expected }, ({ status }) => status);
  }

  async *#pages(
    folder: string,
    common?: S3Request["query"],
    first?: S3Request["query"],
  ): AsyncGenerator<ListingPage, undefined> {
    const prefix = this.#prefix + folder;
    const usedTokens = new Set<string>();
    for (let more = first;;) {
      const query = { "list-type": "2", "encoding-type": "url", prefix, ...common, ...more };
      const page = await this.#request({ method: "GET", key: "", query }, ({ body }) => {
        const page = parseListingPage(new TextDecoder().decode(body), prefix);
        if (page.nextToken !== undefined && usedTokens.has(page.nextToken)) {
          throw incomplete("the store repeats a continuation token");
        }
        return page;
      });
      yield page;
      if (page.nextToken === undefined) return;
      usedTokens.add(page.nextToken);
      more = { "continuation-token": page.nextToken };
    }
  }

  #request<T>(request: S3Request, read: (response: HttpResponse) => T): Promise<T> {
    return withAddress(this.address, async () => {
      // If the settings are invalid, the next request reads them again, so a CA bundle that appears later is picked up.
      this.#bucket ??= await this.#open();
      return await this.#bucket.request(request, read);
    });
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof ObjectsError && error.kind === "refused";
}
