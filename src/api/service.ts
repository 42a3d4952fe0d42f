import type { StreamCall, UnaryCall } from "../transport/rpc/call/mod.ts";
import type { Caller } from "../member/mod.ts";

type Done = void | Promise<void>;

/** Who may call a method while access control is enabled. */
export type Access =
  /** Every caller, without authentication. */
  | "open"
  /** A caller that may do what the request asks for: the handler passes the caller on to where that is decided. */
  | "request"
  /** Any authenticated user. */
  | "user"
  /** Users with the root role. */
  | "admin";

/**
 * A `Method` of io/rpc behind the checks that all calls go through (`metadata_checks`): these find out who asks, once for
 * each call, and its handler passes that on to the facade.
 */
export type ServiceMethod =
  | {
    readonly kind: "unary";
    readonly path: string;
    readonly access: Access;
    readonly mayBlock?: true;
    handle(call: UnaryCall, request: Uint8Array, caller: Caller): Done;
  }
  | {
    readonly kind: "server_streaming";
    readonly path: string;
    readonly access: Access;
    handle(call: StreamCall, request: Uint8Array, caller: Caller): Done;
  }
  | {
    readonly kind: "client_streaming" | "bidi_streaming";
    readonly path: string;
    readonly access: Access;
    handle(call: StreamCall, caller: Caller): Done;
  };

export const AUTHENTICATE = "/etcdserverpb.Auth/Authenticate";
