import type { Clock } from "../../../io/clock.ts";
import type { HttpField } from "../../../io/net.ts";
import { Code, type Method } from "../call/mod.ts";
import {
  type Application,
  ErrorCode,
  exchangeApplication,
  type Http2Stream,
  type OnExchange,
  RESPONDED,
} from "../http2/mod.ts";
import { goQuote } from "./go_quote.ts";
import { contentSubtype, GrpcRequest, type Rejection, resemblesGrpc } from "./request.ts";
import { type GrpcOptions, Shared } from "./shared.ts";
import { statusFields } from "./status.ts";
import { GrpcStreamCall } from "./stream_call.ts";
import { GrpcUnaryCall } from "./unary_call.ts";

export interface GrpcRouterOptions extends GrpcOptions {
  /**
   * Handles requests that are not gRPC. Without it they get status 415, as in grpc-go. Requests whose content type only
   * resembles gRPC always get 415.
   */
  readonly onRequest?: OnExchange;
  /**
   * While it returns false, calls get REFUSED_STREAM, so clients can retry even writes elsewhere. Default: always true.
   */
  readonly isServing?: (stream: Http2Stream) => boolean;
}

/** Finds the method of each gRPC call and starts it; the application of an Http2Server. */
export class GrpcRouter implements Application {
  readonly shared: Shared;
  readonly #clock: Clock;
  readonly #methods = new Map<string, Method>();
  readonly #services = new Set<string>();
  readonly #others: Application | undefined;
  readonly #isServing: (stream: Http2Stream) => boolean;

  constructor(methods: Iterable<Method>, options: GrpcRouterOptions) {
    for (const method of methods) {
      this.#methods.set(method.path, method);
      this.#services.add(method.path.slice(1, method.path.lastIndexOf("/")));
    }
    this.#clock = options.clock;
    this.shared = new Shared(options);
    this.#isServing = options.isServing ?? (() => true);
    this.#others = options.onRequest === undefined ? undefined : exchangeApplication(options.onRequest);
  }

  accept(stream: Http2Stream): void {
    const headers = stream.headers;
    // Identical header blocks share a `HeaderList`, so the parsed request may be cached on it.
    let request = headers.attachment as GrpcRequest | undefined;
    if (request === undefined) {
      if (contentSubtype(headers.contentType) === undefined) return this.#acceptOther(stream);
      request = new GrpcRequest(headers, this.#methods, this.#services);
      // A rejection is not cached: it may quote a large HPACK table entry that cost the client only a few bytes to
      // refer to.
      if (request.rejection === undefined) headers.attachment = request;
    }
    if (!this.#isServing(stream)) {
      stream.handler = RESPONDED;
      stream.reset(ErrorCode.REFUSED_STREAM);
      // A client with one URL would retry on this connection for ever. A new one may lead to another member.
      return stream.drainConnection();
    }
    if (request.rejection !== undefined) return this.#reject(stream, request.rejection);

    const nowMs = request.timeoutMs === Infinity ? 0 : this.#clock.monotonicMs();
    const deadlineMs = nowMs + request.timeoutMs;
    if (request.method!.kind === "unary") {
      const call = new GrpcUnaryCall(this.shared, stream, request, deadlineMs);
      stream.handler = call;
      if (deadlineMs !== Infinity) this.shared.deadlines.add(call, nowMs);
    } else {
      const call = new GrpcStreamCall(this.shared, stream, request, deadlineMs);
      stream.handler = call;
      if (deadlineMs !== Infinity) this.shared.deadlines.add(call, nowMs);
      call.start();
    }
  }

  #acceptOther(stream: Http2Stream): void {
    const { contentType } = stream.headers;
    if (this.#others !== undefined && !resemblesGrpc(contentType)) return this.#others.accept(stream);
    this.#reject(stream, {
      httpStatus: 415,
      code: Code.INVALID_ARGUMENT,
      message: `invalid gRPC request content-type ${goQuote(contentType ?? "")}`,
    });
  }

  #reject(stream: Http2Stream, rejection: Rejection): void {
    stream.handler = RESPONDED;
    const fields: HttpField[] = [[":status", String(rejection.httpStatus)], ["content-type", "application/grpc"]];
    stream.end([...fields, ...statusFields(rejection.code, rejection.message)]);
  }
}
