import type { DescMethod, DescService } from "@bufbuild/protobuf";
import type { Caller } from "../member/mod.ts";
import type { Method, StreamCall, StreamMethod, UnaryCall } from "../transport/rpc/call/mod.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { Declaration } from "./declaration.ts";

/** An implemented gRPC service. `Host` is what its handlers need from the member or proxy that serves it. */
export interface Service<Host> {
  readonly descriptor: DescService;
  readonly declarations: readonly DeclaredMethod[];
  readonly methods: (host: Host) => ServiceMethod[];
}

/** A declaration whose functions take protobuf bytes. They throw an RpcError for a malformed message. */
export interface DeclaredMethod extends Declaration<Uint8Array, Uint8Array> {
  readonly descriptor: DescMethod;
  readonly path: string;
}

/**
 * Like the handler of a `Method`, but with the identified caller. `request` is empty if the client streams its
 * requests.
 */
export type CallHandler =
  | { readonly kind: "unary"; handle(call: UnaryCall, request: Uint8Array, caller: Caller): void | Promise<void> }
  | {
    readonly kind: StreamMethod["kind"];
    handle(call: StreamCall, request: Uint8Array, caller: Caller): void | Promise<void>;
  };

/** A method as the interceptors see it. */
export type ServiceMethod = DeclaredMethod & CallHandler;

/** The call type for a wrapper that only passes a unary or streaming call on to the wrapped handler. */
export type EitherCall = UnaryCall & StreamCall;

/** Returns a `Method` that runs every call of `method` as `caller`. */
export function calledBy(caller: Caller, method: ServiceMethod): Method {
  const handle = (call: EitherCall, request: Uint8Array = EMPTY_BYTES) => method.handle(call, request, caller);
  return { kind: method.kind, path: method.path, handle };
}
