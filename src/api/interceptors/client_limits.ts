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
import { GuestLimits } from "./guest_limits.ts";
import { PendingCaller } from "./pending_caller.ts";

/** For the rate limit, this many bytes of a request or response count as one additional request. */
const REQUEST_COST_SIZE = 4096;

type MonotonicClock = Pick<Clock, "monotonicMs">;

const LIMIT_REASONS = {
  connections: "CONNECTION_LIMIT_EXCEEDED",
  calls: "CALL_LIMIT_EXCEEDED",
  requests: "RATE_LIMIT_EXCEEDED",
} as const;

/** Refuses clients that exceed a limit. Once a user is identified, the connection's memory is charged to that user. */
export function withClientLimits(methods: readonly ServiceMethod[], clock: Clock): ServiceMethod[] {
  const guests = new GuestLimits(clock);
  return methods.map((method): ServiceMethod => {
    if (method.isExemptFromLimits && method.access === "open") return method;
    if (method.kind === "unary") {
      const handle = (call: UnaryCall, request: Uint8Array, caller: Caller) => {
        const share = admit(method, call, caller, clock, guests);
        if (share === undefined) return method.handle(call, request, caller);
        const work = new WorkCounter(share, caller, clock);
        work.count(request.length);
        return method.handle(new CountedUnaryCall(call, work), request, caller);
      };
      return { ...method, handle };
    }
    const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
      const share = caller instanceof PendingCaller
        ? admitWhenKnown(method, call, caller, clock, guests)
        : admit(method, call, caller, clock, guests);
      return method.handle(
        share ? new CountedStreamCall(call, new WorkCounter(share, caller, clock)) : call,
        request,
        caller,
      );
    };
    return { ...method, handle };
  });
}

/**
 * Throws an RpcError if the client exceeds a limit. Returns the client's `BudgetShare` if the call's bytes count
 * against its rate limit, or undefined if they are not counted.
 */
function admit(
  method: ServiceMethod,
  call: Call,
  caller: Caller,
  clock: MonotonicClock,
  guests: GuestLimits,
): BudgetShare | undefined {
  const { budget, part } = call;
  // Calls that originate in this process have no budget share, and no limits.
  if (!(budget instanceof BudgetShare)) return undefined;
  if (caller.refusal !== undefined) {
    const wait = guests.admit(method, call, caller, budget);
    if (wait !== undefined) throw refusal(wait);
    return budget.countsRequests ? budget : undefined;
  }
  // A login counts as a user's call, so that guests cannot use up the capacity that logins need.
  budget.noteUserCall();
  if (method.isExemptFromLimits) return undefined;
  const { credential } = caller;
  if (credential !== undefined && credential !== budget.credential) {
    budget.credential = credential;
    budget.setUser(clientNameOf(caller) || undefined);
  }
  // The calls that renew a key's TTL over `/kv` are never refused, so they are not counted either. Otherwise they could
  // use up the request rate that all clients share.
  if (part?.isRenewal) return undefined;
  // If one client request makes several internal calls, only the first is checked against the rate limit. Otherwise the
  // first could use up the allowance that the second needs, and under load no such request would complete.
  const wait = part?.isFollowUp ? undefined : budget.admitRequest(clock);
  if (wait !== undefined) throw refusal(wait);
  return budget.countsRequests ? budget : undefined;
}

/** Defers `admit` until the stream's token is verified, because the token decides whose limits apply. */
function admitWhenKnown(
  method: ServiceMethod,
  call: Call,
  caller: PendingCaller,
  clock: MonotonicClock,
  guests: GuestLimits,
): BudgetShare | undefined {
  const { budget } = call;
  caller.onKnown = () => admit(method, call, caller, clock, guests);
  return budget instanceof BudgetShare && budget.countsRequests && !method.isExemptFromLimits ? budget : undefined;
}

function refusal({ limit, waitMs }: Wait): RpcError {
  return tryLater(LIMIT_REASONS[limit], { waitMs });
}

/** Counts the bytes that a call transfers against the rate limit, as additional requests. */
class WorkCounter {
  readonly #share: BudgetShare;
  readonly #caller: Caller;
  readonly #clock: MonotonicClock;

  constructor(share: BudgetShare, caller: Caller, clock: MonotonicClock) {
    this.#caller = caller;
    this.#share = share;
    this.#clock = clock;
  }

  count(size: number): void {
    const count = size / REQUEST_COST_SIZE, nowMs = this.#clock.monotonicMs();
    if (this.#caller.refusal !== undefined) this.#share.countGuestRequests(count, nowMs);
    else this.#share.countRequests(count, nowMs);
  }
}

class CountedUnaryCall extends ForwardedUnaryCall {
  readonly #work: WorkCounter;

  constructor(call: UnaryCall, work: WorkCounter) {
    super(call);
    this.#work = work;
  }

  override reply(message: Uint8Array): void {
    this.#work.count(message.length);
    super.reply(message);
  }

  override replyBody(body: MessageBody): void {
    this.#work.count(body.size);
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
