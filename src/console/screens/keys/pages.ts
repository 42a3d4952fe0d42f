/** Keeps a long listing up to date by replacing one page of it at a time. */

import { compareBytes } from "../../../base/bytes.ts";
import { INSPECT_PAGE_MAX } from "../../../base/limits.ts";
import { keyBytes } from "../../../base/text/key_text.ts";

export const PAGE_LENGTH = INSPECT_PAGE_MAX;

export interface Listing<Entry> {
  readonly nodes: readonly Entry[];
  readonly hasMore: boolean;
}

/** Compares two names in the text form of keys, in the order of their bytes. */
export function compareNames(one: string, other: string): number {
  return compareBytes(keyBytes(one), keyBytes(other));
}

/**
 * Returns `old` with `page`, which was read after its first `start` entries. The entries beyond the page are kept, but
 * only within the pages that were loaded, so that a folder that keeps gaining keys does not fill the memory.
 */
export function withPage<Entry extends { readonly name: string }>(
  old: Listing<Entry>,
  start: number,
  page: Listing<Entry>,
): Listing<Entry> {
  const head = [...old.nodes.slice(0, start), ...page.nodes];
  const isBeyond = ({ name }: Entry, index: number) => index >= start && compareNames(name, head.at(-1)!.name) > 0;
  const next = page.hasMore ? old.nodes.findIndex(isBeyond) : -1;
  if (next < 0) return { nodes: head, hasMore: page.hasMore };
  const end = next + Math.max(0, Math.ceil(old.nodes.length / PAGE_LENGTH) * PAGE_LENGTH - head.length);
  return { nodes: [...head, ...old.nodes.slice(next, end)], hasMore: old.hasMore || end < old.nodes.length };
}
