/**
 * Keelson's own errors, which carry a reason and a retry delay in their status details. Each transport also sends the
 * delay in its own form: gRPC libraries obey only the trailer `grpc-retry-pushback-ms`, and HTTP has Retry-After.
 */

import { utf8 } from "../../../base/bytes.ts";
import {
  detailsOf,
  ERROR_DOMAIN,
  ERROR_INFO,
  type ErrorDetails,
  type ErrorFacts,
  errorInfoOf,
  RETRY_INFO,
  retryDelayOf,
} from "../../../base/errors/details.ts";
import { factsOfText } from "../../../base/errors/texts.ts";
import { type OwnReason, REASONS } from "../../../base/errors/reasons.ts";
import { WireWriter } from "../../../base/varint.ts";
import { CLIENT_WAIT_MS } from "../../admission/mod.ts";
import { AnyField, DurationField } from "../../../gen/fields/google.protobuf.ts";
import { ErrorInfoField, RetryInfoField, StatusField } from "../../../gen/fields/google.rpc.ts";
import { Code, RpcError } from "./call.ts";

const TYPE_URL_PREFIX = "type.googleapis.com/";

export interface OwnErrorOptions {
  /** Replaces the placeholder `#` in the reason's message template. */
  readonly detail?: string | number;
  /** Additional `ErrorInfo` metadata. For example, `applied: "no"` overrides a reason's default of "maybe". */
  readonly metadata?: Readonly<Record<string, string>>;
  /** The delay after which the client may retry. Omit it if waiting does not help. */
  readonly waitMs?: number;
}

export function ownError(reason: OwnReason, { detail = "", metadata, waitMs }: OwnErrorOptions = {}): RpcError {
  const { status, applied, text } = REASONS[reason];
  const details = new Map([[ERROR_INFO, errorInfo(reason, { applied, ...metadata })]]);
  if (waitMs !== undefined) details.set(RETRY_INFO, retryInfo(Math.ceil(waitMs)));
  return errorWithDetails(Code[status], text.replace("#", () => String(detail)), details);
}

/** The details of the errors that end a healthy stream, so that its client opens it again with a current token. */
const RENEWALS = new WeakSet<Uint8Array>();

function asRenewal(error: RpcError): RpcError {
  RENEWALS.add(error.details!);
  return error;
}

/** Ends a watch stream whose client has replaced a member's JWT. */
export const TOKEN_RENEWED: RpcError = asRenewal(ownError("WATCH_CREDENTIALS_EXPIRED"));

/** Ends a stream that may not outlive its token. A gRPC proxy learns from `compactRevision` who needs progress. */
export function tokenEnded(compactRevision?: number): RpcError {
  const metadata = compactRevision === undefined ? undefined : { compactRevision: String(compactRevision) };
  return asRenewal(ownError("WATCH_TOKEN_ENDED", { metadata }));
}

/**
 * Returns the code under which the metrics count a gRPC call that ends with this status. An end for a new token counts
 * as OK: no request has failed, and it is UNAVAILABLE only because clients resume their watchers after that code.
 */
export function countedCode(code: Code, details: Uint8Array | undefined): Code {
  return details !== undefined && RENEWALS.has(details) ? Code.OK : code;
}

/** One of etcd's errors, with `hint` at the end of its message and in its `ErrorInfo`. */
export function withHint(error: RpcError, hint: string): RpcError {
  const { reason, applied } = factsOf(error);
  const details = new Map([[ERROR_INFO, errorInfo(reason, { applied, hint })]]);
  return errorWithDetails(error.code, `${error.message}, ${hint}`, details);
}

/** Returns the message without the hint of `withHint`, because some etcd clients compare the whole text. */
export function messageWithoutHint({ message, details }: RpcError): string {
  const hint = errorInfoOf(detailsOf(details))?.metadata.hint;
  return hint === undefined ? message : message.slice(0, -`, ${hint}`.length);
}

/** Returns an error with a retry delay, for a client that exceeds a limit or a server that is overloaded. */
export function tryLater(reason: OwnReason, options: OwnErrorOptions = {}): RpcError {
  return ownError(reason, { waitMs: CLIENT_WAIT_MS, ...options });
}

export function errorWithDetails(code: Code, message: string, details: ErrorDetails): RpcError {
  if (details.size === 0) return new RpcError(code, message);
  const status = new WireWriter(256);
  status.integerField(StatusField.code, code);
  status.bytesField(StatusField.message, utf8(message));
  for (const [type, value] of details) status.messageField(StatusField.details, pair(TYPE_URL_PREFIX + type, value));
  return new RpcError(code, message, status.finish());
}

/**
 * Returns an error's machine-readable reason, and whether its request may have been applied. They come from its
 * `ErrorInfo` or, if it has none (as with etcd's errors), from its code and message.
 */
export function factsOf({ code, message, details }: RpcError): ErrorFacts {
  return errorInfoOf(detailsOf(details)) ?? factsOfText(Object.keys(Code)[code], message);
}

/** The error's `ErrorInfo` as protobuf's JSON has it. Undefined for etcd's errors. */
export function errorInfoJson({ details }: RpcError): object | undefined {
  const info = errorInfoOf(detailsOf(details));
  return info && { reason: info.reason, domain: ERROR_DOMAIN, metadata: { applied: info.applied, ...info.metadata } };
}

/** Milliseconds to wait according to the details of an error, if they say so. */
export function retryAfterMs(details: Uint8Array | undefined): number | undefined {
  return details && retryDelayOf(detailsOf(details));
}

/** The value of an HTTP header Retry-After, which counts in whole seconds. */
export function retryAfterHeader(waitMs: number): string {
  return String(Math.max(1, Math.ceil(waitMs / 1000)));
}

function errorInfo(reason: string, metadata: Readonly<Record<string, string>>): Uint8Array {
  const info = new WireWriter(128);
  info.bytesField(ErrorInfoField.reason, utf8(reason));
  info.bytesField(ErrorInfoField.domain, utf8(ERROR_DOMAIN));
  for (const [name, value] of Object.entries(metadata)) {
    info.messageField(ErrorInfoField.metadata, pair(name, utf8(value)));
  }
  return info.view();
}

function retryInfo(waitMs: number): Uint8Array {
  const duration = new WireWriter(16);
  duration.integerField(DurationField.seconds, Math.floor(waitMs / 1000));
  duration.integerField(DurationField.nanos, waitMs % 1000 * 1_000_000);
  const info = new WireWriter(32);
  info.messageField(RetryInfoField.retryDelay, duration.view());
  return info.view();
}

/** Encodes a map entry or an `Any`, which have the same field numbers. */
function pair(name: string, value: Uint8Array): Uint8Array {
  const writer = new WireWriter(64 + value.length);
  writer.bytesField(AnyField.typeUrl, utf8(name));
  writer.bytesField(AnyField.value, value);
  return writer.view();
}
