/** Responses of the gateway that carry no message of a method. */

import { ERROR_INFO } from "../../base/errors/details.ts";
import { Code, errorInfoJson, retryAfterHeader, retryAfterMs, RpcError } from "../../transport/rpc/call/mod.ts";

/** HTTP statuses of gRPC codes, by code. */
const HTTP_STATUS = [200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401];

export const JSON_TYPE = "application/json";

export function httpStatusOf(code: Code): number {
  return HTTP_STATUS[code] ?? 500;
}

/** `{"code":5,"message":"Not Found"}`: a google.rpc.Status. Only Keelson's own errors have details. */
export function statusJson(status: RpcError): string {
  const message = status.message === "" ? "" : `,"message":${JSON.stringify(status.message)}`;
  const info = errorInfoJson(status);
  const details = info
    ? `,"details":${JSON.stringify([{ "@type": `type.googleapis.com/${ERROR_INFO}`, ...info }])}`
    : "";
  return `{"code":${status.code}${message}${details}}`;
}

/** With when to come back, where the error says so. */
export function errorHeaders({ details }: RpcError): Record<string, string> {
  const waitMs = retryAfterMs(details);
  const headers = { "content-type": JSON_TYPE };
  return waitMs === undefined ? headers : { ...headers, "retry-after": retryAfterHeader(waitMs) };
}

/** etcd's routes expose no header to pages, and etcd never sends this one. */
export function exposeRetryAfter(headers: Headers): void {
  if (headers.has("retry-after")) headers.set("access-control-expose-headers", "retry-after");
}

export function errorResponse(status: RpcError): Response {
  const body = new TextEncoder().encode(statusJson(status));
  const headers = new Headers({ ...errorHeaders(status), "content-length": String(body.length) });
  if (status.code === Code.UNAUTHENTICATED) headers.set("www-authenticate", status.message);
  return new Response(body, { status: httpStatusOf(status.code), headers });
}

export const NOT_FOUND = new RpcError(Code.NOT_FOUND, "Not Found");
export const METHOD_NOT_ALLOWED = new RpcError(Code.UNIMPLEMENTED, "Method Not Allowed");

/** As grpc-go refuses a message. */
export function tooLarge(size: number, limit: number): RpcError {
  return new RpcError(Code.RESOURCE_EXHAUSTED, `grpc: received message larger than max (${size} vs. ${limit})`);
}
