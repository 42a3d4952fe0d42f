/** Code that S3 and Azure Blob Storage share: addresses, and listings in pages of full keys. */

import { percentDecoded } from "../../base/text/percent_encoding.ts";
import { ObjectsError, type ObjectsFault, type StoredObject } from "../objects.ts";

export interface ListingPage {
  /** The objects, named by their full keys. */
  readonly objects: StoredObject[];
  readonly commonPrefixes: string[];
  /** The continuation token that requests the next page of the listing; undefined on the last page. */
  readonly nextToken: string | undefined;
}

/**
 * Splits `scheme://bucket/folder`. `prefix` precedes each object's name, and is "" or a folder with a trailing slash.
 */
export function parseAddress(address: string): { bucket: string; prefix: string } {
  const { hostname: bucket, pathname } = new URL(address);
  const folder = pathname.replace(/^\/+|(?<!\/)\/+$/g, "");
  return { bucket, prefix: folder === "" ? "" : `${percentDecoded(folder)}/` };
}

/** Runs `request`, and prefixes the message of any ObjectsError from it with the object store's `address`. */
export async function withAddress<T>(address: string, request: () => Promise<T>): Promise<T> {
  try {
    return await request();
  } catch (error) {
    if (!(error instanceof ObjectsError)) throw error;
    throw new ObjectsError(error.kind, `${address}: ${error.message}`, { cause: error });
  }
}

/**
 * The result of `Objects.list`, with names relative to `root`. If the pages are in key order (`isOrdered`), it stops
 * reading them once it has `countMax` objects.
 */
export async function selectListed(
  pages: AsyncIterable<ListingPage>,
  root: string,
  after: string,
  countMax: number,
  isOrdered: boolean,
): Promise<StoredObject[]> {
  // rclone starts over if the last key of the previous page was deleted meanwhile, so names may repeat.
  const found = new Map<string, StoredObject>();
  for await (const { objects } of pages) {
    for (const { name: key, size } of objects) {
      const name = key.slice(root.length);
      // Web consoles create keys with a trailing slash to stand for folders.
      if (name > after && !name.endsWith("/")) found.set(name, { name, size });
    }
    if (isOrdered && found.size >= countMax) break;
  }
  return [...found.values()].sort((a, b) => a.name < b.name ? -1 : 1).slice(0, countMax);
}

/** Collects the sorted names of the direct subfolders of the key prefix `parent` from the pages of a listing. */
export async function selectFolders(pages: AsyncIterable<ListingPage>, parent: string): Promise<string[]> {
  const found = new Set<string>();
  for await (const { commonPrefixes } of pages) {
    for (const key of commonPrefixes) found.add(key.slice(parent.length).replace(/\/$/, ""));
  }
  found.delete("");
  return [...found].sort();
}

/**
 * Builds the error for a bad listing. By default it is not retried, since a complete but wrong response would recur.
 */
export function incomplete(reason: string, kind: ObjectsFault = "refused"): ObjectsError {
  return new ObjectsError(kind, `incomplete listing: ${reason}`);
}

/** The error for a fault that a retry cannot fix, such as a wrong setting. */
export function refused(message: string, options?: ErrorOptions): ObjectsError {
  return new ObjectsError("refused", message, options);
}
