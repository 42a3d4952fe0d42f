/**
 * The interface between services and their transports (native gRPC, Connect, gRPC-Web, the JSON gateway). The
 * transports implement the calls, and `api` implements the methods.
 *
 * Messages cross this interface as protobuf bytes, so that one implementation of a service serves every transport, and
 * the hot methods can read and write the wire format without building message objects.
 */

import type { AuditedKey } from "../../../io/audit.ts";
import type { MemoryBudget } from "../../admission/mod.ts";
import type { CallMetrics } from "./call_metrics.ts";

/** Status codes of gRPC (frozen: on the wire). */
export const Code = {
  OK: 0,
  CANCELED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;
export type Code = typeof Code[keyof typeof Code];

/** A response that is not OK. Thrown by handlers or passed to `fail`; its text reaches the client as it is. */
export class RpcError extends Error {
  readonly code: Code;
  /**
   * A serialized google.rpc.Status for the `grpc-status-details-bin` trailer, if there is more to say than the text.
   */
  readonly details: Uint8Array | undefined;

  constructor(code: Code, message: string, details?: Uint8Array) {
    super(message);
    this.name = "RpcError";
    this.code = code;
    this.details = details;
  }
}

/** Go's errors for a call whose client has left, and for one whose deadline has passed. */
export const CANCELED: RpcError = new RpcError(Code.CANCELED, "context canceled");
export const OUT_OF_TIME: RpcError = new RpcError(Code.DEADLINE_EXCEEDED, "context deadline exceeded");

/**
 * The gRPC proxy sets this metadata on forwarded calls. A member then derives no user from the proxy's certificate,
 * which all clients of the proxy would share.
 */
export const PROXY_METADATA = "keelson-proxy";

/**
 * Request metadata: names are lower case; of a repeated name `get` gives the first value. Binary (`-bin`) values are
 * base64 text.
 */
export interface Metadata {
  get(name: string): string | undefined;
  entries(): Iterable<readonly [name: string, value: string]>;
  /** True if the values never change. The member then keeps what it has read from them in `attachment`. */
  readonly isFixed?: boolean;
  attachment?: unknown;
}

/**
 * The role of a call within a request that makes several calls, as plain HTTP requests can. It is not metadata, because
 * a client that could set it would evade its limits.
 */
export interface RequestPart {
  /** True if an earlier call of the same request has already passed the client's admission limits. */
  readonly isFollowUp: boolean;
  /**
   * True if the request only renews a lease, and returns none of the data that it reads. Like a keep-alive, its calls
   * are exempt from the client's admission limits.
   */
  readonly isRenewal?: boolean;
  /** The key of a put that grants its own lease. It is set on the LeaseGrant call and on the write that follows it. */
  readonly leaseKey?: Uint8Array;
}

/** A call as a handler sees it, whichever transport it came through. */
export interface Call {
  /** The RPC path, such as "/etcdserverpb.KV/Put". */
  readonly path: string;
  readonly metadata: Metadata;
  /** The remote end: "127.0.0.1:41234", or "@" on a Unix socket. */
  readonly peer: string;
  /** The client's verified TLS certificate in DER, if any. It is undefined for calls through the JSON gateway. */
  readonly certificate: Uint8Array | undefined;
  /** The call's deadline in milliseconds on the monotonic clock (`performance.now()`), or Infinity if it has none. */
  readonly deadlineMs: number;
  /**
   * The monotonic time at which the handler was called, if the transport has it. Reading the clock costs 2% of a get.
   */
  readonly startMs?: number;
  readonly part?: RequestPart;
  /**
   * For an internal call, the client's call that caused it. The origin may close first, which does not cancel this
   * call.
   */
  readonly origin?: Pick<Call, "isClosed">;
  /** The budget to which the call's memory is charged: the share of the client's connection. */
  readonly budget: MemoryBudget;
  /** True once the call has completed, was canceled, timed out or lost its connection. Later responses are dropped. */
  readonly isClosed: boolean;
  /**
   * Reports, for the audit log, keys that the start of the call has not shown: all those of a long transaction, or the
   * range of a watcher that a stream is about to create. On a stream, it throws an RpcError if they must not be read.
   */
  noteKeys?(keys: Iterable<AuditedKey>): void;
  /**
   * `listener` runs once, synchronously, if the call ends before the handler has responded to it: CANCELED "context
   * canceled" (client reset, connection lost), DEADLINE_EXCEEDED "context deadline exceeded", UNAVAILABLE (the server
   * stops), or what a listener of a stream has thrown. The transport has then responded to the client itself. Called at
   * once if that already happened.
   */
  onCancel(listener: (cause: RpcError) => void): void;
}

/** The end of a message that many calls get, such as the events for all watchers of one key. */
export interface SharedTail {
  /** Tails with the same identity and size have the same bytes. */
  readonly identity: object;
  readonly size: number;
  /** Fills `target`, which has `size` bytes. Returns false if that would need a read from disk. */
  tryCopyTo(target: Uint8Array): boolean;
}

/** A large message produced while the client's flow-control window opens, so that it is never whole in memory. */
export interface MessageBody {
  /** Exact size of the message in bytes. */
  readonly size: number;
  /**
   * Writes the next bytes at the start of `target` and returns how many: at least 1 until `size` have been produced.
   */
  read(target: Uint8Array): number;
  /**
   * Resolves when the next `read` can return bytes or throw. It exists only if the bytes may come from another thread
   * or from disk. `read` of such a body may return 0.
   */
  whenReadable?(): Promise<void>;
  /**
   * Restarts at the first byte, after all were read. Only a body that reads its bytes on demand from the MVCC history
   * has this method. Such a body holds no memory that other calls wait for, so its client may pause while reading it.
   */
  rewind?(): void;
  /** Only a body that can be rewound has one. The bytes before it can be read without waiting. */
  readonly tail?: SharedTail;
  /** Called exactly once, when everything was read or the call ended early: releases pins and budgets. */
  close(): void;
}

export interface UnaryCall extends Call {
  /** Responds OK. `message` is copied before this returns: the caller may reuse its buffer. */
  reply(message: Uint8Array): void;
  /** Responds OK with a large message. */
  replyBody(body: MessageBody): void;
  fail(code: Code, message: string, details?: Uint8Array): void;
}

/** A call with a stream in either direction. Listeners are set synchronously in `handle`, before the first message. */
export interface StreamCall extends Call {
  /** Sets the listener for the client's messages. `message` is valid only until the listener returns. */
  onMessage(listener: (message: Uint8Array) => void): void;
  /** Sets the listener that runs when the client has sent its last message. */
  onHalfClose(listener: () => void): void;
  /** Stops the delivery of messages until `resume`; the client's flow-control window fills meanwhile. */
  pause(): void;
  resume(): void;
  /**
   * Queues a copy of `message` for the client. Returns false if the queue is above its high-water mark. The handler
   * should then wait for `onDrain` before it sends more.
   */
  send(message: Uint8Array): boolean;
  /**
   * Queues a large message whose bytes are produced on demand. Later messages queue behind it. Returns false if the
   * handler should wait for `onDrain`.
   */
  sendBody(body: MessageBody): boolean;
  /**
   * Call this before building a message. If it returns true, the message would only be queued, so wait for `onDrain`.
   */
  deferIfCrowded?(): boolean;
  /** A message of at least this size costs less as a body with a `tail` than through `send`. Default: no message does. */
  readonly sharedSizeMin?: number;
  /** Sets the listener that runs when the handler may send again, after a full send queue has made it wait. */
  onDrain(listener: () => void): void;
  /** Bytes accepted by `send` and not yet handed to the connection. */
  readonly queuedSize: number;
  /** Sends the response headers now instead of with the first message. */
  sendHeaders(): void;
  /** Ends the call with status OK after what is queued. */
  end(): void;
  /** Like `fail`, for code outside the handler: it also calls the `onCancel` listeners. */
  abort(cause: RpcError): void;
  /** Ends the call with an error after what is queued. */
  fail(code: Code, message: string, details?: Uint8Array): void;
  /** Reports, for the audit log, that one request of the stream was refused while the call continues. */
  refused?(request: Uint8Array, reason: RpcError): void;
}

/**
 * One RPC. A handler may respond synchronously, later from a callback, or be async: an exception or rejection that is
 * an RpcError becomes that status, any other becomes UNKNOWN with its text.
 */
export type Method = MethodName & MethodHandler;

interface MethodName {
  readonly path: string;
  /** The method's call counters, which all transports share. Default: none. */
  readonly metrics?: CallMetrics;
  /**
   * Set if a call may wait for other clients without a time limit. The transport then releases the request's memory
   * reservation when the handler starts, and the handler must charge what it keeps to the call's budget.
   */
  readonly mayBlock?: true;
  /** Rejects with the error of a call with this metadata if its caller is unidentified. It does not count as a call. */
  readonly checkCaller?: (metadata: Metadata) => Promise<void>;
}

type MethodHandler =
  | {
    readonly kind: "unary";
    /** Serves one call. `request` is valid only until `handle` returns or, if it is async, until its first await. */
    handle(call: UnaryCall, request: Uint8Array): void | Promise<void>;
  }
  | {
    readonly kind: "server_streaming";
    handle(call: StreamCall, request: Uint8Array): void | Promise<void>;
  }
  | {
    readonly kind: "client_streaming" | "bidi_streaming";
    handle(call: StreamCall): void | Promise<void>;
  };

/** The units of the `grpc-timeout` header, in milliseconds. */
export const TIMEOUT_UNIT_MS: Record<string, number> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 };
