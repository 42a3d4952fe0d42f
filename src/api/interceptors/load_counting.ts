/** Counts a sample of the calls for `keelson top`, while a measurement runs. Watches count their own messages. */

import { attempt } from "../../base/errors/attempt.ts";
import { WIRE_BYTES, wireTag } from "../../base/varint.ts";
import { Auth } from "../../gen/etcdserverpb/auth_pb.ts";
import { KV, RangeRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../gen/etcdserverpb/maintenance_pb.ts";
import { Inspect } from "../../gen/keelson/v1/inspect_pb.ts";
import {
  type Caller,
  type Figures,
  type LoadMeter,
  type LoadWindow,
  noFigures,
  type Subject,
  subjectOfKeys,
} from "../../member/mod.ts";
import {
  type Code,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type MessageBody,
  pathOf,
  RpcError,
  type StreamCall,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import { clientOf, userAt } from "../client_name.ts";
import type { EitherCall, ServiceMethod } from "../service.ts";

/** A request of this size is sampled with the lists. */
const LARGE_REQUEST_SIZE = 16 * 1024;
/** The most keys of one transaction among which its load is divided. */
const KEYS_MAX = 8;
const RANGE_PATH = pathOf(KV.method.range);
const LOGIN_PATH = pathOf(Auth.method.authenticate);
/** `top` and an open console make these calls by themselves. */
const VIEWER_PATHS = [Inspect.method.top, Inspect.method.overview, Inspect.method.whoAmI].map(pathOf);
const RANGE_END_TAG = wireTag(RangeRequestSchema.field.rangeEnd.number, WIRE_BYTES);
/** The streams that send the result of one request, whose bytes are counted. */
const RESULT_STREAM_PATHS = [pathOf(KV.method.rangeStream), pathOf(Maintenance.method.snapshot)];

export function withLoadCounting(methods: readonly ServiceMethod[], meter: LoadMeter): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    // The viewers' own calls and health probes would appear as load on an idle member.
    if (method.effect === "none" || VIEWER_PATHS.includes(method.path)) return method;
    if (method.kind === "bidi_streaming" && method.effect === "renewal") {
      const handle = (call: EitherCall, request: Uint8Array, caller: Caller) =>
        method.handle(new CountedRenewals(call as StreamCall, meter, caller), request, caller);
      return { ...method, handle };
    }
    const next = method.handle;
    const isRange = method.path === RANGE_PATH;
    const isLogin = method.path === LOGIN_PATH;
    const isResultStream = RESULT_STREAM_PATHS.includes(method.path);
    const handleCounted = (call: EitherCall, request: Uint8Array, caller: Caller, weight: number) => {
      const sampleOf = (client: Subject) => new CallSample(meter, client, keysOf(method, request), weight);
      const ofCaller = sampleOf(clientOf(call, caller));
      const sample = isLogin
        ? loginSample(ofCaller, sampleOf(userAt(call, loginUserOf(method, request))), request.length)
        : ofCaller;
      if (!isLogin) sample.count({ [isWrite(method, request) ? "writes" : "reads"]: 1, bytes: request.length });
      try {
        const handled = method.kind === "unary"
          ? method.handle(new CountedUnaryCall(call, sample), request, caller)
          : method.handle(isResultStream ? new CountedStreamCall(call, sample) : call, request, caller);
        return handled?.catch((reason) => rethrow(sample, reason));
      } catch (reason) {
        return rethrow(sample, reason);
      }
    };
    const handle = (call: EitherCall, request: Uint8Array, caller: Caller) => {
      const { window } = meter;
      if (window === undefined) return next(call, request, caller);
      const isLarge = isResultStream || request.length >= LARGE_REQUEST_SIZE || (isRange && mayBeList(request));
      const weight = (isLarge ? window.largeCalls : window.smallCalls).next();
      return weight === 0 ? next(call, request, caller) : handleCounted(call, request, caller, weight);
    };
    return { ...method, handle };
  });
}

/** Looks at the field after a short key, without decoding the request. A wrong guess only makes the sample less exact. */
function mayBeList(request: Uint8Array): boolean {
  return request[2 + request[1]] === RANGE_END_TAG;
}

/** A malformed request counts as a read of no keys. Its handler refuses it. */
function isWrite({ effect }: ServiceMethod, request: Uint8Array): boolean {
  const found = typeof effect === "function" ? attempt(() => effect(request), RpcError) : effect;
  return found === "write" || found === "renewal";
}

function keysOf({ audit, kind }: ServiceMethod, request: Uint8Array): Subject[] {
  const subjects = new Set<Subject>();
  const hasRequest = kind === "unary" || kind === "server_streaming";
  for (const { key, rangeEnd } of (hasRequest ? attempt(() => audit?.(request), RpcError) : undefined)?.keys ?? []) {
    if (subjects.add(subjectOfKeys(key, rangeEnd)).size === KEYS_MAX) break;
  }
  return [...subjects];
}

function loginUserOf({ audit }: ServiceMethod, request: Uint8Array): string {
  return String(attempt(() => audit?.(request), RpcError)?.about?.user ?? "");
}

interface Sample {
  count(figures: Partial<Figures>): void;
}

/** A login changes no data, so it is a read. It counts when it ends, since only its success proves the user's name. */
function loginSample(ofCaller: Sample, ofUser: Sample, requestSize: number): Sample {
  return {
    count: ({ bytes = 0, refusals = 0 }) =>
      (refusals > 0 ? ofCaller : ofUser).count({ reads: 1, bytes: requestSize + bytes, refusals }),
  };
}

function rethrow(sample: Sample, reason: unknown): never {
  sample.count({ refusals: 1 });
  throw reason;
}

/** One call that stands for `weight` calls. What happens to it counts in the measurement that runs at that time. */
class CallSample implements Sample {
  readonly #meter: LoadMeter;
  readonly #client: Subject;
  readonly #keys: readonly Subject[];
  readonly #weight: number;

  constructor(meter: LoadMeter, client: Subject, keys: readonly Subject[], weight: number) {
    this.#meter = meter;
    this.#client = client;
    this.#keys = keys;
    this.#weight = weight;
  }

  count(figures: Partial<Figures>): void {
    this.#meter.window?.count(this.#client, this.#keys, { ...noFigures(), ...figures }, this.#weight);
  }
}

class CountedUnaryCall extends ForwardedUnaryCall {
  readonly #sample: Sample;

  constructor(call: UnaryCall, sample: Sample) {
    super(call);
    this.#sample = sample;
  }

  override reply(message: Uint8Array): void {
    this.#sample.count({ bytes: message.length });
    super.reply(message);
  }

  override replyBody(body: MessageBody): void {
    this.#sample.count({ bytes: body.size });
    super.replyBody(body);
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    if (!this.isClosed) this.#sample.count({ refusals: 1 });
    super.fail(code, message, details);
  }
}

class CountedStreamCall extends ForwardedStreamCall {
  readonly #sample: Sample;

  constructor(call: StreamCall, sample: Sample) {
    super(call);
    this.#sample = sample;
  }

  override send(message: Uint8Array): boolean {
    this.#sample.count({ bytes: message.length });
    return super.send(message);
  }

  override sendBody(body: MessageBody): boolean {
    this.#sample.count({ bytes: body.size });
    return super.sendBody(body);
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    if (!this.isClosed) this.#sample.count({ refusals: 1 });
    super.fail(code, message, details);
  }
}

/** A stream of renewals is usually older than the measurement, so its messages are counted instead of its start. */
class CountedRenewals extends ForwardedStreamCall {
  readonly #meter: LoadMeter;
  readonly #caller: Caller;

  constructor(call: StreamCall, meter: LoadMeter, caller: Caller) {
    super(call);
    this.#meter = meter;
    this.#caller = caller;
  }

  override onMessage(listener: (message: Uint8Array) => void): void {
    super.onMessage((message) => {
      const { window } = this.#meter;
      if (window !== undefined) this.#count(window, { writes: 1, bytes: message.length }, window.smallCalls.next());
      listener(message);
    });
  }

  override send(message: Uint8Array): boolean {
    const { window } = this.#meter;
    if (window !== undefined) this.#count(window, { bytes: message.length }, window.responses.next());
    return super.send(message);
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    const { window } = this.#meter;
    if (window !== undefined && !this.isClosed) this.#count(window, { refusals: 1 }, window.responses.next());
    super.fail(code, message, details);
  }

  #count(window: LoadWindow, figures: Partial<Figures>, weight: number): void {
    if (weight > 0) window.count(clientOf(this, this.#caller), [], { ...noFigures(), ...figures }, weight);
  }
}
