/** Finds the faults of a KV request that do not depend on the state, and gives etcd's errors for them. */
import { hasFilters, isIndexOrder } from "../../base/range_request.ts";
import { type Objection, objectionToRange } from "../../state/apply/mod.ts";
import type { RangeRequest } from "../../transport/wire/mod.ts";
import { ApiError } from "../errors.ts";

const API_ERRORS: Record<Objection, ApiError> = {
  empty_key: ApiError.EMPTY_KEY,
  value_provided: ApiError.VALUE_PROVIDED,
  lease_provided: ApiError.LEASE_PROVIDED,
  invalid_sort_option: ApiError.INVALID_SORT_OPTION,
  too_many_operations: ApiError.TOO_MANY_OPERATIONS,
  duplicate_key: ApiError.DUPLICATE_KEY,
  key_not_found: ApiError.KEY_NOT_FOUND,
};

/** Like the other checks in this file, it returns undefined for a valid request. */
export function checkRange(request: RangeRequest): ApiError | undefined {
  return apiErrorOf(objectionToRange(request));
}

export function checkRangeStream(request: RangeRequest): ApiError | undefined {
  const objection = checkRange(request);
  if (objection !== undefined) return objection;
  if (!isIndexOrder(request)) return ApiError.RANGE_STREAM_SORT;
  return hasFilters(request) ? ApiError.RANGE_STREAM_FILTER : undefined;
}

export function apiErrorOf(objection: Objection | undefined): ApiError | undefined {
  return objection && API_ERRORS[objection];
}
