/**
 * The types of the table that `implement` takes: a declaration and a handler for each method of a generated service.
 */
import type { DescMethod, DescService, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { Caller } from "../member/mod.ts";
import type { Call, RpcError, StreamCall, UnaryCall } from "../transport/rpc/call/mod.ts";
import type { Declaration } from "./declaration.ts";
import type { PendingResponse } from "./pending_response.ts";

/**
 * The second argument of a handler. It is extended with the fields that the service's `setUp` function has returned.
 */
export interface CallContext<OwnCall extends Call = Call> {
  readonly call: OwnCall;
  readonly caller: Caller;
  /** The request as the client has encoded it. Empty if the client streams its requests. */
  readonly bytes: Uint8Array;
}

/**
 * The part of a call that a streaming handler may use. The handler calls `sendHeaders` if its first response may take
 * long. `send`, `queuedSize` and `deferIfCrowded` are needed for heartbeats.
 */
export type ResponseStream = Call & Pick<StreamCall, "sendHeaders" | "send" | "queuedSize" | "deferIfCrowded">;

export type Implementation<Service extends DescService, Parts> = {
  readonly [Name in keyof Service["method"]]:
    | MessageMethod<Service["method"][Name], Parts>
    | EncodedMethod<Service["method"][Name]["methodKind"], Parts>;
};

/**
 * Makes an unknown field in a handler's response a compile error that names the field. TypeScript lets a function
 * return an object with extra fields, so a misspelled optional field would otherwise compile.
 */
export type ExactResponses<Service extends DescService, Table> = {
  readonly [Name in keyof Table & keyof Service["method"]]: Table[Name] extends
    { handle: (...args: never) => infer Result }
    ? Refuse<UnknownFields<ResponseOf<Awaited<Result>>, MessageShape<Service["method"][Name]["output"]>>>
    : unknown;
};

type ResponseOf<Result> = Result extends PendingResponse<infer Response> ? Response
  : Result extends AsyncIterable<infer Response> ? Response
  : Result;

/**
 * The field names in `Given`, at any depth, that `Shape` lacks. Nothing is reported if `Given` is a generated message,
 * or if `Shape` declares no fields.
 */
type UnknownFields<Given, Shape> = Given extends Uint8Array | { $typeName: string } ? never
  : [keyof NonNullable<Shape>] extends [never] ? never
  : Given extends readonly (infer Item)[] ? UnknownFields<Item, Extract<Shape, readonly unknown[]>[number]>
  : Given extends object ? {
      [Name in keyof Given & string]: [FieldOf<Shape, Name>] extends [never] ? Name
        : UnknownFields<Given[Name], FieldOf<Shape, Name>>;
    }[keyof Given & string]
  : never;

/**
 * The type of the field `Name` in any member of `Shape` that has it. Optional fields and oneofs make `Shape` a union.
 */
type FieldOf<Shape, Name> = Shape extends object ? Name extends keyof Shape ? Shape[Name] : never : never;

type Refuse<Names> = [Names] extends [never] ? unknown : { readonly unknownResponseField: Names };

/**
 * The usual form of a method, as in Connect. The handler takes the generated request and returns the generated
 * response, or throws an RpcError. A stream is an async iterable. The handler owns its request, and runs synchronously
 * until its first `await`.
 */
export interface MessageMethod<Rpc extends DescMethod, Parts>
  extends Declaration<MessageShape<Rpc["input"]>, MessageShape<Rpc["output"]>> {
  readonly handle: MessageHandlers<
    MessageShape<Rpc["input"]>,
    MessageInitShape<Rpc["output"]>,
    Parts
  >[Rpc["methodKind"]];
  /** A larger request is refused before it is decoded. Default: only the transport's limit applies. */
  readonly sizeLimit?: { readonly sizeMax: number; readonly error: RpcError };
  /** The response has a `header` field, but etcd leaves it out. */
  readonly omitsHeader?: true;
}

type MaybePromise<T> = T | Promise<T>;

export interface MessageHandlers<Request, Response, Parts> {
  unary: (request: Request, context: Parts & CallContext) => MaybePromise<Response | PendingResponse<Response>>;
  server_streaming: (request: Request, context: Parts & CallContext<ResponseStream>) => AsyncIterable<Response>;
  bidi_streaming: (
    requests: AsyncIterable<Request>,
    context: Parts & CallContext<ResponseStream>,
  ) => AsyncIterable<Response>;
  /** No RPC is of this kind. */
  client_streaming: never;
}

/** The implementation of a method that has its own request decoder and encodes its responses itself. */
export interface EncodedMethod<Kind extends DescMethod["methodKind"], Parts, Request = unknown> {
  readonly decode: (bytes: Uint8Array) => Request;
  readonly method: Omit<Declaration<Request, never>, "auditResponse"> & {
    readonly handle: EncodedHandlers<Request, Parts>[Kind];
  };
}

/**
 * Registers the listener for the requests of a stream. A request and its bytes are valid until the listener returns.
 */
export type OnRequest<Request> = (listener: (request: Request, bytes: Uint8Array) => void) => void;

export interface EncodedHandlers<Request, Parts> {
  /** It gets its context as arguments, since merging `parts` into an object takes 5% of a get's time on its thread. */
  unary: (request: Request, parts: Parts, call: UnaryCall, caller: Caller, bytes: Uint8Array) => void;
  server_streaming: (request: Request, context: Parts & CallContext<StreamCall>) => void | Promise<void>;
  bidi_streaming: (onRequest: OnRequest<Request>, context: Parts & CallContext<StreamCall>) => void;
  client_streaming: never;
}

/**
 * Defines a method that works on bytes, for cases where message objects or promises would be measurably slower. Its
 * handler sends encoded responses through its call. A unary request and its `bytes` are views of the
 * transport's buffer, which is reused once the handler returns.
 */
export function encoded<Request, Kind extends DescMethod["methodKind"], Parts>(
  decode: (bytes: Uint8Array) => Request,
  method: NoInfer<EncodedMethod<Kind, Parts, Request>["method"]>,
): EncodedMethod<Kind, Parts> {
  // Erase the request's type. That is safe, because the handler only gets requests that `decode` has produced.
  return { decode, method } as EncodedMethod<Kind, Parts>;
}
