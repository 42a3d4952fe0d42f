import { formatDuration } from "../../base/text/duration.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import {
  type Call,
  Code,
  ForwardedUnaryCall,
  type MessageBody,
  type Method,
  type Span,
  type Tracer,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import type { SlowCalls } from "../inspect/mod.ts";

export interface SlowCallOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** `--warning-unary-request-duration` in milliseconds: unary calls that take longer are logged. */
  readonly warningMs: () => number;
  /** Returns the milliseconds that the current request, which arrived at `sinceMs`, has spent in each phase. */
  readonly phases: (sinceMs: number) => Readonly<Record<string, number>> | undefined;
  readonly tracer: Tracer | undefined;
  /** Keeps the slow calls for keelson.v1.Inspect. */
  readonly slowCalls: SlowCalls;
}

/** The same methods, with a warning for every unary call that takes long to respond, as etcd logs it. */
export function withSlowCallWarning(methods: readonly Method[], options: SlowCallOptions): Method[] {
  return methods.map((method) => {
    if (method.kind !== "unary") return method;
    const keepHead = options.slowCalls.heads.keeperOf(method.path);
    const next = method.handle;
    const handle = (call: UnaryCall, request: Uint8Array) =>
      next(new TimedCall(call, request.length, keepHead?.(request), options), request);
    return { ...method, handle };
  });
}

type Phases = readonly (readonly [name: string, ms: number])[];

/** The time at which a large response was ready to be sent, and the durations of the phases until then. */
interface ReadyResponse {
  readonly atMs: number;
  readonly phases: ReturnType<SlowCallOptions["phases"]>;
}

/** A call that measures the time until its response, for slow-call reports and traces. */
class TimedCall extends ForwardedUnaryCall {
  readonly #requestSize: number;
  readonly #options: SlowCallOptions;
  readonly #startMs: number;
  readonly #span: Span | undefined;
  #head: Uint8Array | undefined;

  constructor(call: UnaryCall, requestSize: number, head: Uint8Array | undefined, options: SlowCallOptions) {
    super(call);
    this.#requestSize = requestSize;
    this.#head = head;
    this.#options = options;
    this.#startMs = call.startMs ?? options.clock.monotonicMs();
    this.#span = options.tracer?.begin(call.path, call.metadata, this.#startMs);
  }

  override get startMs(): number {
    return this.#startMs;
  }

  override reply(message: Uint8Array): void {
    const { isClosed } = this.target;
    this.target.reply(message);
    if (!isClosed) this.#onResponse(Code.OK, message.length);
  }

  /** A large response is sent while its client reads, so the call lasts until the body is closed. */
  override replyBody(body: MessageBody): void {
    if (this.isClosed) return this.target.replyBody(body);
    const { size } = body;
    const ready = { atMs: this.#options.clock.monotonicMs(), phases: this.#options.phases(this.#startMs) };
    const close = (): void => {
      body.close();
      this.#onResponse(Code.OK, size, ready);
    };
    this.target.replyBody({
      size,
      read: (target) => body.read(target),
      whenReadable: body.whenReadable?.bind(body),
      close,
    });
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    const { isClosed } = this.target;
    this.target.fail(code, message, details);
    if (!isClosed) this.#onResponse(code, 0);
  }

  #onResponse(code: Code, responseSize: number, ready?: ReadyResponse): void {
    const { clock, warningMs, slowCalls } = this.#options;
    const head = this.#head;
    const nowMs = clock.monotonicMs();
    const durationMs = nowMs - this.#startMs;
    const isSlow = durationMs > warningMs();
    if (isSlow || this.#span !== undefined) {
      const phases = this.#phases(nowMs, ready);
      if (this.#span !== undefined) this.#endSpan(this.#span, phases, code, nowMs);
      if (isSlow) {
        this.#warn(this.target, phases, durationMs, responseSize);
        const sizes = { requestSize: this.#requestSize, responseSize };
        slowCalls.note({ call: this.target, head, durationMs, code, phases: new Map(phases), ...sizes });
      }
    }
    if (head !== undefined) slowCalls.heads.release(head);
    this.#head = undefined;
  }

  /** `ready` is undefined for a small response, which goes to its connection at once and so has no sending time. */
  #phases(nowMs: number, ready: ReadyResponse | undefined): Phases {
    if (ready !== undefined) {
      return Object.entries({ ...ready.phases ?? { apply: ready.atMs - this.#startMs }, sending: nowMs - ready.atMs });
    }
    const phases = this.#options.phases(this.#startMs);
    return phases === undefined ? [] : Object.entries({ ...phases, sending: 0 });
  }

  #warn(call: Call, phases: Phases, durationMs: number, responseSize: number): void {
    this.#options.log.warn("request stats", {
      "time spent": formatDuration(durationMs),
      remote: call.peer,
      "response type": call.path,
      "request size": this.#requestSize,
      "response size": responseSize,
      ...Object.fromEntries(phases.map(([name, ms]) => [`${name} time`, formatDuration(ms)])),
    });
  }

  #endSpan(span: Span, phases: Phases, code: Code, nowMs: number): void {
    let startMs = this.#startMs;
    for (const [name, ms] of phases) span.phase(name, startMs, startMs += ms);
    span.end(code, nowMs);
  }
}
