/** What the fields of a RangeRequest mean, for the MVCC store, the API and the proxy alike. */

import { type RangeRequest, SortOrder, SortTarget } from "../gen/fields/etcdserverpb.ts";
import { latin1 } from "./bytes.ts";

export { type RangeRequest, SortOrder, SortTarget };

/**
 * Request metadata that limits a Range's result to PAGE_SIZE_MAX bytes, as for a list over plain HTTP. A caller that
 * truncated the response itself would still be charged for all of it.
 */
export const PAGE_METADATA = "keelson-page";
export const PAGE_SIZE_MAX = 256 * 1024;

/** The fields of a RangeRequest that determine its result for a given state. */
export type RangeQuery = Readonly<Omit<RangeRequest, "serializable">>;

/**
 * The fields that drop records from the result. A new filter belongs here, in `hasFilters` and in `passesFilters`. The
 * store's fast paths, RangeStream and the proxy use those functions, and a test checks both against this list.
 */
export const RANGE_FILTERS = ["minModRevision", "maxModRevision", "minCreateRevision", "maxCreateRevision"] as const;

/** The fields of a query other than its filters. Each implementation of Range handles them itself. */
export type RangeOptions = Omit<RangeQuery, typeof RANGE_FILTERS[number]>;

/** Returns a string that is equal for two requests exactly if their queries are equal. */
export function rangeQueryId({ key, rangeEnd, serializable: _, ...options }: RangeRequest): string {
  return `${key.length} ${rangeEnd.length} ${Object.values(options).join(" ")} ${latin1(key)}${latin1(rangeEnd)}`;
}

/**
 * Returns whether the limit can be applied in key order. As in etcd, that includes order NONE with any sort target: the
 * limit then precedes the sort.
 */
export function isIndexOrder({ sortOrder, sortTarget }: RangeQuery): boolean {
  return sortOrder === SortOrder.NONE || (sortTarget === SortTarget.KEY && sortOrder === SortOrder.ASCEND);
}

export function hasFilters(query: RangeQuery): boolean {
  return query.minModRevision !== 0 || query.maxModRevision !== 0 || query.minCreateRevision !== 0 ||
    query.maxCreateRevision !== 0;
}

export function passesFilters(query: RangeQuery, modRevision: number, createRevision: number): boolean {
  return isWithin(modRevision, query.minModRevision, query.maxModRevision) &&
    isWithin(createRevision, query.minCreateRevision, query.maxCreateRevision);
}

function isWithin(revision: number, min: number, max: number): boolean {
  return revision >= min && (max === 0 || revision <= max);
}
