/** Requests to the Connect router and back, without a server of its own. */

import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { createConnectRouter, createContextKey, createContextValues } from "@connectrpc/connect";
import { compressionGzip } from "@connectrpc/connect-node";
import type { UniversalHandler, UniversalServerRequest, UniversalServerResponse } from "@connectrpc/connect/protocol";
import { type MemoryBudget, Reservation, Scheduler } from "../../transport/admission/mod.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import { type Method, NO_BUFFER_SPACE } from "../../transport/rpc/call/mod.ts";
import { bodyChunks } from "./request_body.ts";
import { type CallInfo, implementationOf } from "./adapter.ts";
import { connectErrorOf } from "./errors.ts";
import { largeResponse } from "./large_response.ts";
import { type CallInput, JSON_OPTIONS, libraryBody, withRawResponses } from "./raw_messages.ts";
import { jsonLimits } from "./json_bounds.ts";
import { ConversionRoom, RequestRoom } from "../stream/mod.ts";
import { protocolOf, refusalOf, unsupportedType } from "./protocols.ts";
import { StreamRoute } from "./stream_route.ts";
import { base64Decoded, base64Encoded } from "./web_text.ts";

/** Smaller pieces of a request to Connect are joined to blocks of this size: kept by itself, each takes far more than its bytes. */
const CONNECT_REQUEST_BLOCK_SIZE = 4 * 1024;

/** Also those of the JSON gateway. */
export interface HandlerOptions {
  readonly clock: Clock;
  readonly methods: readonly Method[];
  /** Descriptors of the services the methods belong to. */
  readonly services: readonly DescService[];
  /** Largest request message, decompressed; a larger one is rejected with RESOURCE_EXHAUSTED. */
  readonly maxRequestSize: number;
  /** `--max-txn-ops`, which the limits for JSON follow. */
  readonly txnOperationsMax?: number;
  /** Aborted (with an RpcError UNAVAILABLE) when the server stops: open streams end with that. */
  readonly stopSignal: AbortSignal;
}

/** Facts about the connection of a request. */
export interface HandlerInfo {
  /** As `Call.peer`. */
  readonly peer: string;
  /** "1.1" or "2". Bidirectional streams are refused on the first. */
  readonly httpVersion: string;
  /** The connection's share of the server's memory for clients. */
  readonly budget: MemoryBudget;
}

/** The parts of a Request that count here. */
export type HandlerRequest = Pick<Request, "method" | "url" | "headers" | "body" | "signal">;

export interface ConnectHandler {
  /** True for the path of a method, "/etcdserverpb.KV/Put". */
  has(path: string): boolean;
  handle(path: string, request: HandlerRequest, info: HandlerInfo): Promise<Response>;
}

const CALL_INFO = createContextKey<CallInfo | undefined>(undefined, { description: "peer and budget of a call" });

/** Throws if a method has no descriptor: its service was then built without its definition. */
export function createConnectHandler(options: HandlerOptions): ConnectHandler {
  const descriptors = new Map<string, DescMethod>();
  for (const service of options.services) {
    for (const method of service.methods) descriptors.set(`/${service.typeName}/${method.name}`, method);
  }

  const limits = jsonLimits(options);
  const router = createConnectRouter({
    grpc: false,
    grpcWeb: true,
    connect: true,
    acceptCompression: [compressionGzip],
    jsonOptions: JSON_OPTIONS,
    // `libraryBody` enforces the smaller limit for protobuf.
    readMaxBytes: limits.sizeMax,
  });
  const streams = new Map<string, StreamRoute>();
  for (const method of options.methods) {
    const descriptor = descriptors.get(method.path);
    if (descriptor === undefined) throw new Error(`no descriptor for ${method.path}`);
    if (method.kind !== "unary") {
      streams.set(method.path, new StreamRoute(method, descriptor, options));
      continue;
    }
    const implementation = implementationOf(method, descriptor, options.clock, ({ values }) => values.get(CALL_INFO)!);
    router.rpc(withRawResponses(descriptor), implementation as never);
  }
  const scheduler = Scheduler.of(options.clock);
  const handlers = new Map<string, UniversalHandler>();
  for (const handler of router.handlers) handlers.set(handler.requestPath, handler);

  return {
    has: (path) => handlers.has(path) || streams.has(path),
    async handle(path, request, info) {
      const { peer, budget } = info;
      const descriptor = descriptors.get(path)!;
      const protocol = protocolOf(request.headers.get("content-type"), descriptor.methodKind !== "unary");
      const refusal = refusalOf(descriptor, request, info.httpVersion);
      if (refusal !== undefined || protocol === undefined) return refusal ?? unsupportedType(descriptor);
      const reservation = new Reservation(budget);
      const pacing = scheduler.pacingOf(budget.time);
      const requestRoom = new RequestRoom(budget, request, limits.sizeMax);
      reservation.keep({ close: () => requestRoom.end() });
      const sizeMax = protocol.isJson ? limits.sizeMax : options.maxRequestSize;
      const parts = { isJson: protocol.isJson, pacing, jsonLimits: limits, sizeMax };
      const input = callInput(descriptor, { reservation, requestRoom }, parts);
      const chunks = countedChunks(protocol.isText ? base64Decoded(bodyChunks(request)) : bodyChunks(request), input);
      const stream = streams.get(path);
      if (stream !== undefined) {
        return await stream.respond({ protocol, headers: request.headers, chunks, input, reservation }, {
          peer,
          budget,
        });
      }
      const conversionRoom = new ConversionRoom(budget, path, request.signal);
      reservation.keep({ close: () => conversionRoom.end() });
      const call: CallInfo = {
        peer,
        gone: request.signal,
        budget,
        reservation,
        requestRoom,
        conversionRoom,
        maxRequestSize: options.maxRequestSize,
        input,
        largeBody: undefined,
      };
      const contextValues = createContextValues().set(CALL_INFO, call);
      // The library would allocate what the client announces, before any byte has come or is counted.
      const header = new Headers(request.headers);
      header.delete("content-length");
      if (header.get("content-encoding") === "gzip") header.delete("content-encoding");
      if (protocol.isText) header.set("content-type", "application/grpc-web+proto");
      const universal: UniversalServerRequest = {
        httpVersion: info.httpVersion,
        method: request.method,
        url: request.url,
        header,
        body: libraryBody(inBlocks(chunks), request.headers, input),
        signal: request.signal,
        contextValues,
      };
      try {
        const result = await handlers.get(path)!(universal);
        const response = call.largeBody === undefined
          ? responseOf(result, call)
          : await largeResponse(descriptor.output, result, call.largeBody, reservation, pacing);
        return protocol.isText ? base64Encoded(response) : response;
      } catch (reason) {
        reservation.end();
        throw reason;
      }
    },
  };
}

function callInput(
  { methodKind, input }: DescMethod,
  { reservation, requestRoom }: Pick<CallInfo, "reservation" | "requestRoom">,
  parts: Pick<CallInput, "isJson" | "pacing" | "jsonLimits" | "sizeMax">,
): CallInput {
  const isStream = methodKind === "client_streaming" || methodKind === "bidi_streaming";
  return {
    ...parts,
    descriptor: input,
    isStream,
    messages: [],
    hold(size) {
      // The library reports any error but its own as an internal one.
      if (!isStream) return requestRoom.add(size)?.catch((reason) => Promise.reject(connectErrorOf(reason)));
      if (!reservation.tryHold(size)) throw connectErrorOf(NO_BUFFER_SPACE);
      return undefined;
    },
    release: (size) => reservation.give(size),
  };
}

/** Counts chunks while their message is put together. */
async function* countedChunks(chunks: AsyncIterable<Uint8Array>, input: CallInput): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    const wait = input.hold(chunk.length);
    if (wait !== undefined) await wait;
    yield chunk;
  }
}

/** Joins chunks that are smaller than a block. */
async function* inBlocks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let block = EMPTY_BYTES;
  let size = 0;
  for await (const chunk of chunks) {
    if (size > 0 && size + chunk.length > block.length) {
      yield block.subarray(0, size);
      block = EMPTY_BYTES;
      size = 0;
    }
    if (chunk.length >= CONNECT_REQUEST_BLOCK_SIZE) {
      yield chunk;
      continue;
    }
    if (block.length === 0) block = new Uint8Array(CONNECT_REQUEST_BLOCK_SIZE);
    block.set(chunk, size);
    size += chunk.length;
  }
  if (size > 0) yield block.subarray(0, size);
}

function responseOf(universal: UniversalServerResponse, call: CallInfo): Response {
  const { reservation } = call;
  const init = { status: universal.status, headers: universal.header ?? new Headers() };
  if (universal.body === undefined) {
    reservation.end();
    return new Response(null, init);
  }
  const iterator = universal.body[Symbol.asyncIterator]();
  const abandon = async (reason: unknown): Promise<void> => {
    reservation.end();
    // A generator that was thrown into throws the same back.
    await iterator.throw?.(reason).catch(() => {});
  };
  const stream = new ReadableStream<Uint8Array>({
    async pull(controller) {
      try {
        const next = await iterator.next();
        if (next.done !== true) {
          controller.enqueue(next.value);
          return;
        }
        reservation.end();
        controller.close();
      } catch (reason) {
        controller.error(reason);
        await abandon(reason);
      }
    },
    cancel: abandon,
  }, { highWaterMark: 0 });
  return new Response(stream, init);
}
