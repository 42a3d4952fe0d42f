/** An RpcError in the form of Connect and gRPC-Web. */

import { type Code as ConnectCode, ConnectError } from "@connectrpc/connect";
import { codeToHttpStatus, errorToJson } from "@connectrpc/connect/protocol-connect";
import type { JsonValue } from "@bufbuild/protobuf";
import { utf8 } from "../../base/bytes.ts";
import { detailsOf, ERROR_INFO } from "../../base/errors/details.ts";
import { errorInfoJson, retryAfterHeader, retryAfterMs, statusOf } from "../../transport/rpc/call/mod.ts";

export function connectErrorOf(reason: unknown): ConnectError {
  if (reason instanceof ConnectError) return reason;
  const status = statusOf(reason);
  const error = new ConnectError(status.message, status.code as unknown as ConnectCode);
  error.cause = status;
  // `debug` lets a client without protobuf read the reason.
  const debug = errorInfoJson(status) as JsonValue | undefined;
  error.details = [...detailsOf(status.details)].map(([type, value]) =>
    type === ERROR_INFO ? { type, value, debug } : { type, value }
  );
  const waitMs = retryAfterMs(status.details);
  if (waitMs !== undefined) error.metadata.set("retry-after", retryAfterHeader(waitMs));
  return error;
}

/** For a request that is refused before the library sees it. */
export function connectErrorResponse(reason: unknown): Response {
  const error = connectErrorOf(reason);
  const body = utf8(connectErrorJson(error)) as Uint8Array<ArrayBuffer>, headers = new Headers(error.metadata);
  headers.set("content-type", "application/json");
  headers.set("content-length", String(body.length));
  return new Response(body, { status: codeToHttpStatus(error.code), headers });
}

export function connectErrorJson(reason: unknown): string {
  return JSON.stringify(errorToJson(connectErrorOf(reason), undefined));
}
