/**
 * The options of a Range, for the codec, the MVCC store and the proxy's cache alike. A new one is declared in
 * `newRangeRequest`: the type and the cache key follow from that.
 */

import { EMPTY_BYTES, latin1 } from "./bytes.ts";

/** RangeRequest.SortOrder and SortTarget (frozen). Unknown numbers are kept as they came, for the validation to refuse. */
export const SortOrder = { NONE: 0, ASCEND: 1, DESCEND: 2 } as const;
export const SortTarget = { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 } as const;

/**
 * Metadata that makes a Range a page, as for a list over plain HTTP: it ends at PAGE_SIZE_MAX. A caller that cut the response
 * itself would still be charged for all of it.
 */
export const PAGE_METADATA = "keelson-page";
export const PAGE_SIZE_MAX = 256 * 1024;

/** A plain range at the head. int64 fields are clamped numbers. */
export function newRangeRequest(key: Uint8Array = EMPTY_BYTES, rangeEnd: Uint8Array = EMPTY_BYTES) {
  return {
    key,
    /** Empty: the single key. One zero byte: every key from `key` on. Otherwise exclusive. */
    rangeEnd,
    /** 0 or negative: no limit. */
    limit: 0,
    /** Bytes of records, as a second limit that lets the first record pass; 0: none. It is no field of the message. */
    sizeMax: 0,
    /** 0 or negative: the head. */
    revision: 0,
    sortOrder: 0,
    sortTarget: 0,
    serializable: false,
    keysOnly: false,
    countOnly: false,
    /** Filters; 0 is off. */
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
}

export type RangeRequest = ReturnType<typeof newRangeRequest>;
/** What decides the result at a given state. */
export type RangeQuery = Readonly<Omit<RangeRequest, "serializable">>;

/** Equal for requests with equal queries, and only for those. */
export function rangeQueryId({ key, rangeEnd, serializable: _, ...options }: RangeRequest): string {
  return `${key.length} ${rangeEnd.length} ${Object.values(options).join(" ")} ${latin1(key)}${latin1(rangeEnd)}`;
}

/** As in etcd, an order of NONE counts as the index's own even with another target: the limit then precedes the sort. */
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
