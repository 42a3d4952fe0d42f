/** An RpcError in the form of Connect and gRPC-Web. */

import type { JsonValue } from "@bufbuild/protobuf";
import { type Code as ConnectCode, ConnectError } from "@connectrpc/connect";
import { codeToHttpStatus, errorToJson } from "@connectrpc/connect/protocol-connect";
import { utf8 } from "../../../base/bytes.ts";
import { detailsOf, ERROR_INFO } from "../../../base/errors/details.ts";
import {
  type Code,
  errorInfoJson,
  retryAfterHeader,
  retryAfterMs,
  RpcError,
  statusOfFault,
} from "../../../transport/rpc/call/mod.ts";
import { type Content, type HttpRequest, wholeResponse } from "../../exchange/mod.ts";

export function connectErrorOf(reason: unknown): ConnectError {
  if (reason instanceof ConnectError) return reason;
  const status = statusOfFault(reason);
  const error = new ConnectError(status.message, status.code as unknown as ConnectCode);
  // `debug` lets a client without protobuf read the reason.
  const debug = errorInfoJson(status) as JsonValue | undefined;
  error.details = [...detailsOf(status.details)].map(([type, value]) =>
    type === ERROR_INFO ? { type, value, debug } : { type, value }
  );
  const waitMs = retryAfterMs(status.details);
  if (waitMs !== undefined) error.metadata.set("retry-after", retryAfterHeader(waitMs));
  return error;
}

export function rpcErrorOf(reason: unknown): RpcError {
  if (!(reason instanceof ConnectError)) return statusOfFault(reason);
  return new RpcError(reason.code as number as Code, reason.rawMessage);
}

/** The response of Connect to a unary call that has failed. */
export function connectErrorContent(reason: unknown): Content {
  const error = connectErrorOf(reason);
  return {
    status: codeToHttpStatus(error.code),
    fields: [["content-type", "application/json"], ...error.metadata],
    body: utf8(JSON.stringify(errorToJson(error, undefined))),
  };
}

export function connectErrorResponse(request: HttpRequest, reason: unknown): Response {
  return wholeResponse(request, connectErrorContent(reason));
}
