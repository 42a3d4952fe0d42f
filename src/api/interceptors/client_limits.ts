import { BudgetShare, type Wait } from "../../transport/admission/mod.ts";
import type { Clock } from "../../io/clock.ts";
import {
  type Call,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type MessageBody,
  type RpcError,
  type StreamCall,
  tryLater,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import { type Caller, clientNameOf } from "../../member/mod.ts";
import type { ServiceMethod } from "../service.ts";

/** Bytes that a request moves, either way, for which it counts as one more request of its client. */
const REQUEST_COST_SIZE = 4096;

type MonotonicClock = Pick<Clock, "monotonicMs">;

/**
 * Calls for which no client ever has to wait, whatever else it does. A lease whose keep-alives are refused expires, and takes
 * with it what others rely on; a member that does not report whether it is healthy is killed by its supervisor.
 */
const OWN_LANE: ReadonlySet<string> = new Set([
  "/etcdserverpb.Lease/LeaseKeepAlive",
  "/keelson.v1.Lease/KeepAlive",
  "/grpc.health.v1.Health/Check",
  "/grpc.health.v1.Health/List",
  "/grpc.health.v1.Health/Watch",
]);

/** Whether calls of a method are never refused for what their client does beside them. */
export function hasOwnLane(path: string): boolean {
  return OWN_LANE.has(path);
}

const LIMIT_REASONS = {
  connections: "CONNECTION_LIMIT_EXCEEDED",
  calls: "CALL_LIMIT_EXCEEDED",
  requests: "RATE_LIMIT_EXCEEDED",
} as const;

/**
 * The same methods, refusing clients that have too much of something. Here it is known who calls: what a
 * connection holds counts for that user from now on.
 */
export function withClientLimits(methods: readonly ServiceMethod[], clock: MonotonicClock): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    if (OWN_LANE.has(method.path)) return method;
    // One case per shape of a call: their handlers differ in type.
    switch (method.kind) {
      case "unary": {
        const handle = (call: UnaryCall, request: Uint8Array, caller: Caller) => {
          const share = admit(method, call, caller, clock);
          if (share === undefined) return method.handle(call, request, caller);
          const counted = new CountedUnaryCall(call, new WorkCounter(share, clock));
          counted.work.count(request.length);
          return method.handle(counted, request, caller);
        };
        return { ...method, handle };
      }
      case "server_streaming": {
        const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
          const share = admit(method, call, caller, clock);
          return method.handle(share === undefined ? call : countedStream(call, share, clock), request, caller);
        };
        return { ...method, handle };
      }
      default: {
        const handle = (call: StreamCall, caller: Caller) => {
          const share = admit(method, call, caller, clock);
          return method.handle(share === undefined ? call : countedStream(call, share, clock), caller);
        };
        return { ...method, handle };
      }
    }
  });
}

/** Throws why the client has to wait. Returns the share on which its work has to be counted; undefined: on none. */
function admit(
  { kind }: ServiceMethod,
  { budget, part }: Call,
  caller: Caller,
  clock: MonotonicClock,
): BudgetShare | undefined {
  // What this process asks of itself has no share.
  if (!(budget instanceof BudgetShare)) return undefined;
  const { credential } = caller;
  if (credential !== undefined && credential !== budget.credential) {
    budget.credential = credential;
    budget.setUser(clientNameOf(caller) || undefined);
  }
  // A request is admitted once. Otherwise its first call takes the allowance that its second needs, and under load none
  // completes. A stream lasts, so it still needs a place among the open calls.
  const wait = !part?.isFollowUp ? budget.whyWait(clock) : kind === "unary" ? undefined : budget.whyFull();
  if (wait !== undefined) throw refusal(wait);
  return budget.countsRequests ? budget : undefined;
}

function refusal({ limit, waitMs }: Wait): RpcError {
  return tryLater(LIMIT_REASONS[limit], { waitMs });
}

/** Counts what a call moves, as so many requests more. */
class WorkCounter {
  readonly #share: BudgetShare;
  readonly #clock: MonotonicClock;

  constructor(share: BudgetShare, clock: MonotonicClock) {
    this.#share = share;
    this.#clock = clock;
  }

  count(size: number): void {
    this.#share.countRequests(size / REQUEST_COST_SIZE, this.#clock.monotonicMs());
  }
}

class CountedUnaryCall extends ForwardedUnaryCall {
  readonly work: WorkCounter;

  constructor(call: UnaryCall, work: WorkCounter) {
    super(call);
    this.work = work;
  }

  override reply(message: Uint8Array): void {
    this.work.count(message.length);
    super.reply(message);
  }

  override replyBody(body: MessageBody): void {
    this.work.count(body.size);
    super.replyBody(body);
  }
}

class CountedStreamCall extends ForwardedStreamCall {
  readonly #work: WorkCounter;

  constructor(call: StreamCall, work: WorkCounter) {
    super(call);
    this.#work = work;
  }

  override send(message: Uint8Array): boolean {
    this.#work.count(message.length);
    return super.send(message);
  }

  override sendBody(body: MessageBody): boolean {
    this.#work.count(body.size);
    return super.sendBody(body);
  }
}

function countedStream(call: StreamCall, share: BudgetShare, clock: MonotonicClock): CountedStreamCall {
  return new CountedStreamCall(call, new WorkCounter(share, clock));
}
