import type { Clock } from "../../io/clock.ts";
import {
  Code,
  ForwardedStreamCall,
  type Method,
  type Span,
  statusOf,
  type StreamCall,
  type Tracer,
} from "../../transport/rpc/call/mod.ts";

type Handler = (call: StreamCall) => void | Promise<void>;

/** The same methods, with one span for each sampled stream, as in etcd. `slow_calls` traces unary calls. */
export function withStreamSpans(methods: readonly Method[], tracer: Tracer, clock: Clock): Method[] {
  const trace = (call: StreamCall, handle: Handler): void | Promise<void> => {
    const span = tracer.begin(call.path, call.metadata, clock.monotonicMs());
    return span === undefined ? handle(call) : new TracedStreamCall(call, span, clock).run(handle);
  };
  return methods.map((method): Method => {
    if (method.kind === "unary") return method;
    if (method.kind === "server_streaming") {
      return {
        ...method,
        handle: (call: StreamCall, request: Uint8Array) => trace(call, (traced) => method.handle(traced, request)),
      };
    }
    return { ...method, handle: (call: StreamCall) => trace(call, (traced) => method.handle(traced)) };
  });
}

class TracedStreamCall extends ForwardedStreamCall {
  readonly #clock: Clock;
  #span: Span | undefined;

  constructor(call: StreamCall, span: Span, clock: Clock) {
    super(call);
    this.#span = span;
    this.#clock = clock;
    this.onCancel(({ code }) => this.#endSpan(code));
  }

  /**
   * Runs the stream's handler, and ends the trace span if the handler fails. A synchronous exception is rethrown
   * synchronously, so that the transport ends the call before it delivers a message.
   */
  run(handle: Handler): void | Promise<void> {
    const rethrow = (reason: unknown): never => {
      this.#endSpan(statusOf(reason).code);
      throw reason;
    };
    try {
      const result = handle(this);
      return result instanceof Promise ? result.catch(rethrow) : undefined;
    } catch (reason) {
      rethrow(reason);
    }
  }

  override end(): void {
    this.#endSpan(Code.OK);
    super.end();
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.#endSpan(code);
    super.fail(code, message, details);
  }

  #endSpan(code: Code): void {
    this.#span?.end(code, this.#clock.monotonicMs());
    this.#span = undefined;
  }
}
