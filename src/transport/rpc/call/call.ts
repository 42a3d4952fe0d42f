/**
 * The seam between services and the transports they are called through (native gRPC, Connect, gRPC-Web, the JSON gateway).
 * Interfaces only: `rpc` implements the calls, `api` implements the methods, and neither imports the other.
 *
 * Messages cross this seam as protobuf bytes, so that one implementation of a service serves every transport and the hot
 * methods can read and write wire form without building message objects.
 */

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
  /** A serialized google.rpc.Status for the `grpc-status-details-bin` trailer, if there is more to say than the text. */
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

/** The gRPC proxy sends this with its clients' calls. A member then takes no user from its certificate, which all its clients share. */
export const PROXY_METADATA = "keelson-proxy";

/** Request metadata: names are lower case; of a repeated name `get` gives the first value. Binary (`-bin`) values are base64 text. */
export interface Metadata {
  get(name: string): string | undefined;
  entries(): Iterable<readonly [name: string, value: string]>;
}

/**
 * The place of a call in a request of several calls, as over plain HTTP. It is not metadata, because a client that could set
 * it would evade its limits.
 */
export interface RequestPart {
  /** The client's limits have admitted an earlier call of the request. */
  readonly isFollowUp: boolean;
  /** The request renews a lease, and returns nothing that it reads. Its calls are exempt from limits, as a keep-alive is. */
  readonly isRenewal?: boolean;
  /** The call grants the lease for a put of this key, or follows that grant. */
  readonly leaseKey?: Uint8Array;
}

/** A call as a handler sees it, whichever transport it came through. */
export interface Call {
  /** "/etcdserverpb.KV/Put" */
  readonly path: string;
  readonly metadata: Metadata;
  /** The remote end: "127.0.0.1:41234", or "@" on a Unix socket. */
  readonly peer: string;
  /** What the client has proved to be by TLS, in DER: only where its own connection brings the call, not through the gateway. */
  readonly certificate: Uint8Array | undefined;
  /** Milliseconds on the monotonic clock (`performance.now()`), Infinity without a deadline. */
  readonly deadlineMs: number;
  /** When its handler was called, on the same clock, if the transport has read it anyway: a reading is 2 % of a get. */
  readonly startMs?: number;
  readonly part?: RequestPart;
  /** The client's call for which this process makes this one. It may close first, and does not cancel this call. */
  readonly origin?: Pick<Call, "isClosed">;
  /** Memory held for the call counts here: the share of the client's connection. */
  readonly budget: MemoryBudget;
  /** True once the call got its response, cancelled, timed out or its connection went away. Replies to it are then dropped. */
  readonly isClosed: boolean;
  /**
   * `listener` runs once, synchronously, if the call ends before the handler has responded to it: CANCELED "context canceled"
   * (client reset, connection lost), DEADLINE_EXCEEDED "context deadline exceeded", UNAVAILABLE (the server stops), or what
   * a listener of a stream has thrown. The transport has then responded to the client itself. Called at once if that already
   * happened.
   */
  onCancel(listener: (cause: RpcError) => void): void;
}

/** A large message produced while the client's flow-control window opens, so that it is never whole in memory. */
export interface MessageBody {
  /** Exact size of the message in bytes. */
  readonly size: number;
  /** Writes the next bytes at the start of `target` and returns how many: at least 1 until `size` have been produced. */
  read(target: Uint8Array): number;
  /**
   * Only a body whose bytes may come from another thread or the disk has this, and its `read` may return 0. Resolves when the next `read`
   * has something to return, or to throw.
   */
  whenReadable?(): Promise<void>;
  /**
   * Starts again at the first byte, after all were read. Only a body that is no more than a position in the history has
   * this. It holds no memory in transit, so its client may pause in it.
   */
  rewind?(): void;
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
  /** `message` is valid only until the listener returns. */
  onMessage(listener: (message: Uint8Array) => void): void;
  /** The client has sent its last message. */
  onHalfClose(listener: () => void): void;
  /** Stops and restarts the delivery of messages; the client's flow-control window fills meanwhile. */
  pause(): void;
  resume(): void;
  /** Queues one message, copied before this returns. False: more than the high-water mark waits; hold back until `onDrain`. */
  send(message: Uint8Array): boolean;
  /** As `send`, for a large message; further sends queue behind it. */
  sendBody(body: MessageBody): boolean;
  /** Asked before a message is made. True: it would only wait in a queue, so hold back until `onDrain`. */
  deferIfCrowded?(): boolean;
  /** The queue has fallen below the low-water mark after a send returned false. */
  onDrain(listener: () => void): void;
  /** Bytes accepted by `send` and not yet handed to the connection. */
  readonly queuedSize: number;
  /** Sends the response headers now instead of with the first message. */
  sendHeaders(): void;
  /** Ends the call with status OK after what is queued. */
  end(): void;
  /** Ends the call with an error after what is queued, from outside of its handler: `onCancel` hears of it. */
  abort(cause: RpcError): void;
  /** Ends the call with an error after what is queued. */
  fail(code: Code, message: string, details?: Uint8Array): void;
  /** One of the client's requests was refused, and the call continues: for those who write down what is refused. */
  refused?(request: Uint8Array, reason: RpcError): void;
}

/**
 * One RPC. A handler may respond synchronously, later from a callback, or be async: an exception or rejection that is an
 * RpcError becomes that status, any other becomes UNKNOWN with its text.
 */
export type Method = MethodName & MethodHandler;

interface MethodName {
  readonly path: string;
  /** Counters of its calls, for whichever transport serves them. Default: none. */
  readonly metrics?: CallMetrics;
  /** A call may wait for other clients without a time limit. Its handler counts what it keeps of the request. */
  readonly mayBlock?: true;
}

type MethodHandler =
  | {
    readonly kind: "unary";
    /** `request` is valid only until `handle` returns (for an async one: until its first await). */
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
