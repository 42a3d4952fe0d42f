/** EtcdError, the error of every failed call, and predicates that classify it. */

import { type Applied, type ErrorDetails, errorInfoOf, retryDelayOf } from "../base/errors/details.ts";
import { factsOfText, isEtcdText, parseGoError, saysRetry } from "../base/errors/texts.ts";
import type { OwnReason } from "../base/errors/reasons.ts";

/** Status codes of gRPC, by number (frozen: on the wire). */
export const STATUS_NAMES = [
  "OK",
  "CANCELED",
  "UNKNOWN",
  "INVALID_ARGUMENT",
  "DEADLINE_EXCEEDED",
  "NOT_FOUND",
  "ALREADY_EXISTS",
  "PERMISSION_DENIED",
  "RESOURCE_EXHAUSTED",
  "FAILED_PRECONDITION",
  "ABORTED",
  "OUT_OF_RANGE",
  "UNIMPLEMENTED",
  "INTERNAL",
  "UNAVAILABLE",
  "DATA_LOSS",
  "UNAUTHENTICATED",
] as const;
/** The name of a gRPC status, such as "UNAVAILABLE" or "DEADLINE_EXCEEDED". */
export type StatusName = Exclude<typeof STATUS_NAMES[number], "OK">;

/** etcd's own errors are identified by their text, which is stable across its versions. */
export type EtcdText = `etcdserver: ${
  | "key is not provided"
  | "key not found"
  | "value is provided"
  | "lease is provided"
  | "too many operations in txn request"
  | "duplicate key given in txn request"
  | "invalid sort option"
  | "mvcc: required revision has been compacted"
  | "mvcc: required revision is a future revision"
  | "mvcc: database space exceeded"
  | "requested lease not found"
  | "lease already exists"
  | "too large lease TTL"
  | "member not found"
  | "request is too large"
  | "too many requests"
  | "root user does not exist"
  | "user name is empty"
  | "user name not found"
  | "role name not found"
  | "authentication failed, invalid user ID or password"
  | "permission denied"
  | "authentication is not enabled"
  | "invalid auth token"
  | "revision of auth store is old"
  | "no leader"
  | "not leader"
  | "leader changed"
  | "not capable"
  | "server stopped"
  | "request timed out"
  | "corrupt cluster"
  | "rpc not supported for learner"}`;

/** etcd's error text, or the name of a gRPC status. */
// deno-lint-ignore ban-types
export type ErrorCode = EtcdText | StatusName | (`etcdserver: ${string}` & {});

type Words<Text> = Text extends `${infer First} ${infer Rest}` ? `${First}_${Words<Rest>}` : Text;
type EtcdReason<Text> = Text extends `${infer Start},${string}` ? EtcdReason<Start>
  : Text extends `${string}: ${infer Rest}` ? EtcdReason<Rest>
  : Uppercase<Words<Text> & string>;

/** Why a request has failed; docs/reference/errors.md lists them. A newer server may send others. */
export type ErrorReason =
  | OwnReason
  | EtcdReason<EtcdText>
  | "MESSAGE_TOO_LARGE"
  | "FORBIDDEN"
  | StatusName
  // deno-lint-ignore ban-types
  | (string & {});

export interface EtcdErrorOptions extends ErrorOptions {
  /** No server can have received the request, so even a write is safe to retry. */
  readonly isUnsent?: boolean;
  /** The details of the gRPC status. */
  readonly details?: ErrorDetails;
  /** Overrides what the status and its details imply. */
  readonly applied?: Applied;
  /** The retry delay to report if `details` do not include one. */
  readonly retryAfterMs?: number;
}

/** Every failed request rejects with this. An invalid argument is a TypeError instead. */
export class EtcdError extends Error {
  /** etcd's text where etcd has refused the call ("etcdserver: key not found"), otherwise the status of gRPC. */
  readonly code: ErrorCode;
  /** The gRPC status. */
  readonly status: StatusName;
  /** No server can have received the request, so it is safe to repeat. */
  readonly isUnsent: boolean;
  /** A stable code, such as "NO_LEADER" or "DISK_FULL"; the gRPC status where nothing more is known. */
  readonly reason: ErrorReason;
  /** Whether a write has taken effect. After "maybe" it still can, so repeat it only with a condition. */
  readonly applied: Applied;
  /** Further facts, such as the `limit` that a namespace has reached. */
  readonly metadata: Readonly<Record<string, string>>;
  /** The delay after which the server invites a retry, if it does. */
  readonly retryAfterMs: number | undefined;
  /** The serialized details of the gRPC status, by their type names. */
  readonly details: ErrorDetails;

  constructor(status: StatusName, message: string, options: EtcdErrorOptions = {}) {
    super(message, options);
    this.name = "EtcdError";
    this.status = status;
    this.code = isEtcdText(message) ? message as ErrorCode : status;
    this.isUnsent = options.isUnsent ?? false;
    this.details = options.details ?? new Map();
    const facts = errorInfoOf(this.details) ?? factsOfText(status, message);
    this.reason = facts.reason;
    this.applied = this.isUnsent ? "no" : options.applied ?? facts.applied;
    this.metadata = facts.metadata;
    this.retryAfterMs = retryDelayOf(this.details) ?? (saysRetry(message) ? 0 : options.retryAfterMs);
  }
}

/**
 * Whether a retry may succeed a moment later, or at another member. The caller's own deadline is checked separately.
 */
export function isMomentary({ status }: EtcdError): boolean {
  return status === "UNAVAILABLE" || status === "DEADLINE_EXCEEDED" || status === "CANCELED";
}

/** Whether the request hit a temporary limit: on rate, calls or buffers, or etcd's limit on unapplied entries. */
export function isThrottled({ reason, status, retryAfterMs }: EtcdError): boolean {
  return reason === "TOO_MANY_REQUESTS" ||
    (status === "RESOURCE_EXHAUSTED" && retryAfterMs !== undefined && reason !== "CONNECTION_LIMIT_EXCEEDED");
}

/** Whether the error is an outage or a rate limit, after which the same request may succeed. */
export function isTransient(error: EtcdError): boolean {
  return isMomentary(error) || isFromLearner(error) || isThrottled(error);
}

/**
 * Whether a running handle, such as a watch or a lock, should wait and retry. The handle has been served before, so two
 * more errors count as temporary: a 404, which then comes from a proxy without a backend, and the server's connection
 * limit, which may still be counting this client's lost connections.
 */
export function isInterruption(error: EtcdError): boolean {
  return isTransient(error) || isWrongProtocol(error) || error.reason === "CONNECTION_LIMIT_EXCEEDED";
}

/** Whether the request that has failed may have been executed, or may still be. */
export function isOutcomeUnknown({ applied }: EtcdError): boolean {
  return applied !== "no";
}

export function isFromLearner({ reason }: EtcdError): boolean {
  return reason === "RPC_NOT_SUPPORTED_FOR_LEARNER";
}

/** Whether a Connect request has reached a server that does not speak the protocol, such as etcd. */
export function isWrongProtocol({ status, isUnsent }: EtcdError): boolean {
  return status === "UNIMPLEMENTED" && isUnsent;
}

export function statusNamed(code: number): StatusName {
  const name = STATUS_NAMES[code];
  return name === undefined || name === "OK" ? "UNKNOWN" : name;
}

/** Converts the `cancel_reason` of a watch to an error. */
export function cancellationOf(text: string): EtcdError {
  const { status, message } = parseGoError(text);
  return new EtcdError(STATUS_NAMES.includes(status as StatusName) ? status as StatusName : "UNKNOWN", message);
}

/** Returns the error with which a call rejects when its signal is aborted. */
export function abortError({ reason }: AbortSignal): EtcdError {
  return reason instanceof EtcdError ? reason : cancellation(reason);
}

export function cancellation(reason: unknown): EtcdError {
  // Compare the name, because under Jest the runtime's errors come from another realm and fail `instanceof`.
  return (reason as Error | undefined)?.name === "TimeoutError"
    ? new EtcdError("DEADLINE_EXCEEDED", "context deadline exceeded", { cause: reason })
    : new EtcdError("CANCELED", "context canceled", { cause: reason });
}
