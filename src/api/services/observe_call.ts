/** What both phases of an Observe call share: its request, and the status with which it ends. */
import { EMPTY_BYTES, firstKey, prefixEnd } from "../../base/bytes.ts";
import { detailsOf } from "../../base/errors/details.ts";
import type { ObserveRequest } from "../../gen/keelson/v1/watch_pb.ts";
import { Code, errorWithDetails, factsOf, ownError, type RpcError } from "../../transport/rpc/call/mod.ts";
import type { Positions } from "./positions.ts";

/**
 * `/kv?watch` sets this metadata because it converts each message independently. Every page of the state then carries
 * its revision, the last page is marked `synced`, and the events of one revision are never split across messages.
 */
export const SELF_CONTAINED_METADATA = "keelson-self-contained";

export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export interface Observation {
  readonly range: KeyRange;
  readonly positions: Positions;
  /** Whether each message must be usable by itself, as `/kv?watch` requires. See SELF_CONTAINED_METADATA. */
  readonly isSelfContained: boolean;
}

/** Replacement status codes, by error reason. etcd's codes for these errors would mislead a generic gRPC client. */
const STANDARD_CODES: Readonly<Record<string, Code>> = {
  USER_NAME_IS_EMPTY: Code.UNAUTHENTICATED,
  REVISION_OF_AUTH_STORE_IS_OLD: Code.UNAUTHENTICATED,
  WATCH_CREDENTIALS_EXPIRED: Code.UNAUTHENTICATED,
  REQUIRED_REVISION_HAS_BEEN_COMPACTED: Code.UNAVAILABLE,
  RPC_NOT_SUPPORTED_FOR_LEARNER: Code.UNAVAILABLE,
  TOO_MANY_REQUESTS: Code.UNAVAILABLE,
};

export function withStandardCode(error: RpcError): RpcError {
  const code = STANDARD_CODES[factsOf(error).reason];
  return code === undefined ? error : errorWithDetails(code, error.message, detailsOf(error.details));
}

/** Returns the key range to observe. Throws an RpcError unless the request names either a key or a prefix. */
export function observedRange({ key, prefix }: ObserveRequest): KeyRange {
  if (key !== undefined && key.length > 0 && prefix === undefined) return { key, rangeEnd: EMPTY_BYTES };
  if (key === undefined && prefix !== undefined) {
    return { key: firstKey(prefix), rangeEnd: prefixEnd(prefix) };
  }
  throw ownError("INVALID_REQUEST", { detail: "set either a key that is not empty, or a prefix" });
}
