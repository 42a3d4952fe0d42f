/** Errors as problem details (RFC 9457). */

import { utf8 } from "../../../base/bytes.ts";
import { ApiError } from "../../../api/mod.ts";
import type { HttpField } from "../../../io/net.ts";
import { statusText } from "../../../transport/http1/mod.ts";
import {
  factsOf,
  ownError,
  retryAfterHeader,
  retryAfterMs,
  type RpcError,
  statusOf,
} from "../../../transport/rpc/call/mod.ts";
import type { Content } from "../../exchange/mod.ts";
import { httpStatusOf } from "../gateway/mod.ts";
import { SAFE_FIELDS } from "./unary_format.ts";

export const KEY_NOT_FOUND: RpcError = ApiError.KEY_NOT_FOUND;
export const PRECONDITION_FAILED: RpcError = ownError("PRECONDITION_FAILED");

/**
 * HTTP statuses by error reason, for errors that have a more exact status than the gateway derives from their gRPC
 * code.
 */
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
  WATCH_CREDENTIALS_EXPIRED: 503,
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

export function problemOf(error: RpcError, isWrite = false): Problem {
  const { reason, applied } = factsOf(error);
  const status = STATUSES[reason] ?? httpStatusOf(error.code);
  return {
    title: statusText(status),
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

/** Builds an error response. `status`, if given, replaces the error's usual HTTP status. */
export function problemContent(error: RpcError, method: string, status?: number): Content {
  const own = problemOf(error, ["PUT", "DELETE", "POST"].includes(method));
  const problem = status === undefined ? own : { ...own, title: statusText(status), status };
  const fields: HttpField[] = [...SAFE_FIELDS, ["content-type", "application/problem+json"]];
  const waitMs = retryAfterMs(error.details);
  if (waitMs !== undefined) fields.push(["retry-after", retryAfterHeader(waitMs)]);
  if (problem.status === 401) fields.push(["www-authenticate", "Bearer"]);
  if (problem.status === 405) fields.push(["allow", "GET, HEAD, PUT, DELETE"]);
  return { status: problem.status, fields, body: utf8(`${JSON.stringify(problem)}\n`) };
}
