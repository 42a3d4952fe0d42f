/** The headers of every response, and errors as problem details (RFC 9457). */

import { utf8 } from "../../base/bytes.ts";
import { ApiError } from "../../api/mod.ts";
import {
  factsOf,
  ownError,
  retryAfterHeader,
  retryAfterMs,
  type RpcError,
  statusOf,
} from "../../transport/rpc/call/mod.ts";
import { httpStatusOf } from "../gateway/mod.ts";
import { statusText } from "../status_text.ts";

/** A value is not executed, embedded by another site, kept by a shared cache, or served again without a permission check. */
export const SAFE_HEADERS = {
  "x-content-type-options": "nosniff",
  "content-security-policy": "sandbox; default-src 'none'",
  "cross-origin-resource-policy": "same-origin",
  "cache-control": "private, no-cache, no-transform",
};

export const KEY_NOT_FOUND: RpcError = ApiError.KEY_NOT_FOUND;
export const PRECONDITION_FAILED: RpcError = ownError("PRECONDITION_FAILED");

/** By reason, where HTTP has a more exact status than the one that the gateway gives to the gRPC code. */
const STATUSES: Readonly<Record<string, number>> = {
  USER_NAME_IS_EMPTY: 401,
  REVISION_OF_AUTH_STORE_IS_OLD: 401,
  KEY_NOT_FOUND: 404,
  METHOD_NOT_ALLOWED: 405,
  REQUIRED_REVISION_HAS_BEEN_COMPACTED: 410,
  PRECONDITION_FAILED: 412,
  KEY_NOT_RENEWED: 412,
  REQUEST_IS_TOO_LARGE: 413,
  VALUE_TOO_LARGE: 413,
  UNKNOWN_HOST: 421,
  TOO_MANY_REQUESTS: 429,
  RPC_NOT_SUPPORTED_FOR_LEARNER: 503,
};

export interface Problem {
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly reason: string;
  readonly applied: string;
}

export function badRequest(detail: string): RpcError {
  return ownError("INVALID_REQUEST", { detail });
}

export function emptyResponse(status: 204 | 304, etag?: string): Response {
  return new Response(null, { status, headers: { ...SAFE_HEADERS, ...etag && { etag } } });
}

export function problemOf(error: RpcError, isWrite = false): Problem {
  const { reason, applied } = factsOf(error), status = STATUSES[reason] ?? httpStatusOf(error.code);
  return {
    title: statusText(status) ?? "",
    status,
    detail: error.message,
    reason,
    applied: isWrite ? applied : "no",
  };
}

/** Whether a call was refused for its credential or its permissions. */
export function isDenial(reason: unknown): boolean {
  return [401, 403].includes(problemOf(statusOf(reason)).status);
}

export function problemBody(problem: Problem): Uint8Array<ArrayBuffer> {
  return utf8(`${JSON.stringify(problem)}\n`) as Uint8Array<ArrayBuffer>;
}

export function problemResponse(error: RpcError, method: string): Response {
  const problem = problemOf(error, ["PUT", "DELETE", "POST"].includes(method)), { status } = problem;
  const body = problemBody(problem);
  const headers = new Headers(SAFE_HEADERS);
  headers.set("content-type", "application/problem+json");
  headers.set("content-length", String(body.length));
  const waitMs = retryAfterMs(error.details);
  if (waitMs !== undefined) headers.set("retry-after", retryAfterHeader(waitMs));
  if (status === 401) headers.set("www-authenticate", "Bearer");
  if (status === 405) headers.set("allow", "GET, HEAD, PUT, DELETE");
  return new Response(body, { status, headers });
}
