/** Turns the typed implementation of a generated service into methods that take and return protobuf bytes. */
import { type DescMethod, type DescService, fromBinary, type Message } from "@bufbuild/protobuf";
import { pathOf, RpcError, type StreamCall, type UnaryCall } from "../transport/rpc/call/mod.ts";
import type { Declaration } from "./declaration.ts";
import type {
  EncodedHandlers,
  EncodedMethod,
  ExactResponses,
  Implementation,
  MessageHandlers,
  MessageMethod,
} from "./implementation.ts";
import { requestsOf, sendAll } from "./message_streams.ts";
import { PendingResponse } from "./pending_response.ts";
import { decode, decoderOf, decodeStreamed } from "./request.ts";
import { encoderOf, fail, type HeaderWriter, replyWithMessage, type ResponseInit } from "./response.ts";
import type { CallHandler, DeclaredMethod, Service } from "./service.ts";
import { checkSurplusFields, UNCHECKED_SIZE_MAX } from "./surplus_fields.ts";

interface ServiceParts {
  /**
   * Writes the `header` of each response; a handler sets at most its revision. A service that only calls other services
   * has no header writer, and its handlers return the header that they have received.
   */
  readonly headers?: HeaderWriter;
}

type Kind = DescMethod["methodKind"];

interface ImplementedMethod {
  readonly declaration: DeclaredMethod;
  readonly handlerWith: (parts: ServiceParts) => CallHandler;
}

/**
 * Implements a generated service. `setUp` runs once for each member or proxy that serves it, and returns the
 * dependencies that are added to each handler's context. The declarations need no member, so the console and the
 * generator of the reference documentation can read them too.
 */
export function implement<Descriptor extends DescService, Host, Parts extends object, Table>(
  descriptor: Descriptor,
  setUp: (host: Host) => Parts & ServiceParts,
  implementation: Table & NoInfer<Implementation<Descriptor, Parts> & ExactResponses<Descriptor, Table>>,
): Service<Host> {
  const implemented = descriptor.methods.map((rpc) => {
    // The cast is safe, because this function's parameter types have checked each handler against its RPC's descriptor.
    // From here on, messages have no static type.
    const row = implementation[rpc.localName] as MessageMethod<DescMethod, object> | EncodedMethod<Kind, object>;
    if (row === undefined) throw new Error(`${pathOf(rpc)} has no handler: add "${rpc.localName}" to its service`);
    return "decode" in row ? fromEncoded(rpc, row) : fromMessages(rpc, row);
  });
  return {
    descriptor,
    declarations: implemented.map(({ declaration }) => declaration),
    methods(host) {
      const parts = setUp(host);
      return implemented.map(({ declaration, handlerWith }) => ({ ...declaration, ...handlerWith(parts) }));
    },
  };
}

function fromMessages(rpc: DescMethod, method: MessageMethod<DescMethod, object>): ImplementedMethod {
  type Handlers = MessageHandlers<Message, ResponseInit, object>;
  const { handle, sizeLimit, omitsHeader, ...declaration } = method;
  const kind = rpc.methodKind;
  const decodeInput = decoderOf(rpc.input);
  const read = readerOf(rpc, "at once", (bytes) => {
    if (sizeLimit !== undefined && bytes.length > sizeLimit.sizeMax) throw sizeLimit.error;
    return decodeInput(bytes);
  });
  const handlerWith = (parts: ServiceParts): CallHandler => {
    const encode = encoderOf(rpc.output, omitsHeader ? "omitted" : parts.headers ?? "from_handler");
    if (kind === "unary") {
      return {
        kind,
        handle(call: UnaryCall, view, caller) {
          // Copy the request, because its decoded byte fields point into it, and the transport reuses its buffer.
          const bytes = view.slice();
          const reply = (response: ResponseInit | PendingResponse<ResponseInit> | RpcError): void => {
            if (response instanceof PendingResponse) response.onSettled(reply);
            else if (response instanceof RpcError) fail(call, response);
            else replyWithMessage(call, encode(response));
          };
          try {
            const response = (handle as Handlers["unary"])(read(bytes), { ...parts, call, caller, bytes });
            return response instanceof Promise
              ? response.then(reply, (reason) => refuse(call, reason))
              : reply(response);
          } catch (reason) {
            return refuse(call, reason);
          }
        },
      };
    }
    return {
      kind,
      handle(call: StreamCall, view, caller) {
        const context = { ...parts, call, caller, bytes: view.slice() };
        const responses = kind === "server_streaming"
          ? (handle as Handlers["server_streaming"])(read(context.bytes), context)
          : (handle as Handlers["bidi_streaming"])(requestsOf(call, read), context);
        return sendAll(call, responses, encode);
      },
    };
  };
  return { declaration: declare(rpc, declaration, read), handlerWith };
}

function fromEncoded(rpc: DescMethod, { decode, method }: EncodedMethod<Kind, object>): ImplementedMethod {
  type Handlers = EncodedHandlers<unknown, object>;
  const { handle, ...declaration } = method;
  const kind = rpc.methodKind;
  const read = readerOf(rpc, "in steps", decode);
  const handlerWith = (parts: ServiceParts): CallHandler => {
    if (kind === "unary") {
      return {
        kind,
        handle(call: UnaryCall, bytes, caller) {
          try {
            (handle as Handlers["unary"])(read(bytes), parts, call, caller, bytes);
          } catch (reason) {
            refuse(call, reason);
          }
        },
      };
    }
    return {
      kind,
      handle(call: StreamCall, view, caller) {
        const context = { ...parts, call, caller, bytes: view.slice() };
        if (kind === "server_streaming") return (handle as Handlers["server_streaming"])(read(context.bytes), context);
        return (handle as Handlers["bidi_streaming"])(
          (listener) => call.onMessage((bytes) => listener(read(bytes), bytes)),
          context,
        );
      },
    };
  };
  return { declaration: declare(rpc, { ...declaration, isDirect: true }, read), handlerWith };
}

/**
 * Returns a function that decodes a request of `rpc`, and throws an RpcError if it is malformed. As in grpc-go, that
 * error differs between unary and streaming calls.
 */
function readerOf<Request>(
  rpc: DescMethod,
  decoding: "in steps" | "at once",
  decoder: (bytes: Uint8Array) => Request,
): (bytes: Uint8Array) => Request {
  const read = (bytes: Uint8Array): Request => {
    // Run only the first step of the check for surplus (unknown or duplicate) fields. That step covers as much of the
    // request as `decoder` decodes. A long transaction gets the full check later, before the rest of it is decoded.
    if (bytes.length > UNCHECKED_SIZE_MAX) checkSurplusFields(rpc.input, bytes, decoding).next();
    return decoder(bytes);
  };
  return rpc.methodKind === "unary" ? (bytes) => decode(read, bytes) : (bytes) => decodeStreamed(read, bytes);
}

function declare<Request>(
  descriptor: DescMethod,
  declaration: Declaration<Request, Message>,
  read: (bytes: Uint8Array) => Request,
): DeclaredMethod {
  const { effect, audit, auditResponse, onLearner } = declaration;
  return {
    ...declaration,
    descriptor,
    path: pathOf(descriptor),
    effect: typeof effect === "function" ? (bytes) => effect(read(bytes)) : effect,
    audit: audit && ((bytes) => audit(read(bytes))),
    auditResponse: auditResponse && ((bytes) => auditResponse(fromBinary(descriptor.output, bytes))),
    onLearner: typeof onLearner === "function" ? (bytes) => onLearner(read(bytes)) : onLearner,
  };
}

/**
 * Fails the call with `reason` if that is an RpcError, so that the interceptors time and trace it like any response.
 * Rethrows any other exception, for the transport to handle.
 */
function refuse(call: UnaryCall, reason: unknown): void {
  if (!(reason instanceof RpcError)) throw reason;
  fail(call, reason);
}
