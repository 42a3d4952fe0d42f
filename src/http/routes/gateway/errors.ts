/** The gateway's error responses. */

import { utf8 } from "../../../base/bytes.ts";
import { ERROR_INFO } from "../../../base/errors/details.ts";
import type { HttpField } from "../../../io/net.ts";
import {
  Code,
  errorInfoJson,
  messageWithoutHint,
  retryAfterHeader,
  retryAfterMs,
  RpcError,
  statusOfFault,
} from "../../../transport/rpc/call/mod.ts";
import type { Content } from "../../exchange/mod.ts";
import { JsonSyntaxError } from "../json/mod.ts";
import { JsonMessageError } from "./json_reader.ts";

/** HTTP statuses of gRPC codes, by code. */
const HTTP_STATUS = [200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401];

export function httpStatusOf(code: Code): number {
  return HTTP_STATUS[code] ?? 500;
}

/** `{"code":5,"message":"Not Found"}`: a google.rpc.Status. Only Keelson's own errors and hints have details. */
export function statusJson(status: RpcError): string {
  const message = status.message === "" ? "" : `,"message":${JSON.stringify(messageWithoutHint(status))}`;
  const info = errorInfoJson(status);
  const details = info
    ? `,"details":${JSON.stringify([{ "@type": `type.googleapis.com/${ERROR_INFO}`, ...info }])}`
    : "";
  return `{"code":${status.code}${message}${details}}`;
}

/**
 * Returns the headers of an error response. An error with a retry delay gets Retry-After, which etcd never sends. It
 * also gets Access-Control-Expose-Headers, since the gateway's usual CORS headers would hide Retry-After from pages.
 */
export function errorFields({ details }: RpcError): HttpField[] {
  const waitMs = retryAfterMs(details);
  const type: HttpField = ["content-type", "application/json"];
  if (waitMs === undefined) return [type];
  return [type, ["retry-after", retryAfterHeader(waitMs)], ["access-control-expose-headers", "retry-after"]];
}

/** Whether an exception means that the input is not JSON, or does not match the method's message. */
export function isMalformedJson(reason: unknown): reason is Error {
  return reason instanceof JsonSyntaxError || reason instanceof JsonMessageError;
}

export function gatewayErrorContent(reason: unknown): Content {
  const error = isMalformedJson(reason) ? new RpcError(Code.INVALID_ARGUMENT, reason.message) : statusOfFault(reason);
  const fields = errorFields(error);
  if (error.code === Code.UNAUTHENTICATED) fields.push(["www-authenticate", error.message]);
  return { status: httpStatusOf(error.code), fields, body: utf8(statusJson(error)) };
}

export const NOT_FOUND = new RpcError(Code.NOT_FOUND, "Not Found");
export const METHOD_NOT_ALLOWED = new RpcError(Code.UNIMPLEMENTED, "Method Not Allowed");

/** grpc-go's error for an oversized message. */
export function tooLarge(size: number, limit: number): RpcError {
  return new RpcError(Code.RESOURCE_EXHAUSTED, `grpc: received message larger than max (${size} vs. ${limit})`);
}
