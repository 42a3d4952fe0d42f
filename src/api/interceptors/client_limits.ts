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
import { fromApply } from "../errors.ts";
import type { ServiceMethod } from "../service.ts";

/** Bytes that a request moves, either way, for which it counts as one more request of its client. */
const REQUEST_COST_SIZE = 4096;

type MonotonicClock = Pick<Clock, "monotonicMs">;

const LIMIT_REASONS = {
  connections: "CONNECTION_LIMIT_EXCEEDED",
  calls: "CALL_LIMIT_EXCEEDED",
  requests: "RATE_LIMIT_EXCEEDED",
} as const;

/** Refuses clients that exceed a limit. From here on, what the connection holds counts for the identified user. */
export function withClientLimits(methods: readonly ServiceMethod[], clock: MonotonicClock): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    if (method.isExemptFromLimits && method.access === "open") return method;
    if (method.kind === "unary") {
      const handle = (call: UnaryCall, request: Uint8Array, caller: Caller) => {
        const share = admit(method, call, caller, clock);
        if (share === undefined) return method.handle(call, request, caller);
        const work = new WorkCounter(share, caller, clock);
        work.count(request.length);
        return method.handle(new CountedUnaryCall(call, work), request, caller);
      };
      return { ...method, handle };
    }
    const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
      const share = admit(method, call, caller, clock);
      return method.handle(
        share ? new CountedStreamCall(call, new WorkCounter(share, caller, clock)) : call,
        request,
        caller,
      );
    };
    return { ...method, handle };
  });
}

/** Throws why the client has to wait. Returns the share on which its work has to be counted; undefined: on none. */
function admit(
  method: ServiceMethod,
  { budget, part }: Call,
  caller: Caller,
  clock: MonotonicClock,
): BudgetShare | undefined {
  // What this process asks of itself has no share.
  if (!(budget instanceof BudgetShare)) return undefined;
  if (caller.proof === "guest") {
    budget.noteGuestCall();
    admitGuest(method, budget, part, clock.monotonicMs());
    return budget.countsRequests ? budget : undefined;
  }
  budget.noteUserCall();
  if (method.isExemptFromLimits) return undefined;
  const { credential } = caller, { kind } = method;
  if (credential !== undefined && credential !== budget.credential) {
    budget.credential = credential;
    budget.setUser(clientNameOf(caller) || undefined);
  }
  // What cannot be refused must not be counted either, or it could use up the rate that all clients share.
  if (part?.isRenewal) return undefined;
  // A request is admitted once. Otherwise its first call takes the allowance that its second needs, and under load none
  // completes. A stream lasts, so it still needs a place among the open calls.
  const wait = !part?.isFollowUp ? budget.admitRequest(clock) : kind === "unary" ? undefined : budget.admitCall();
  if (wait !== undefined) throw refusal(wait);
  return budget.countsRequests ? budget : undefined;
}

/** Throws why a guest has to wait. No method is exempt for guests, who have no lease to renew. */
function admitGuest(
  { kind, servesGuests }: ServiceMethod,
  share: BudgetShare,
  part: Call["part"],
  nowMs: number,
): void {
  if (part?.isFollowUp && kind === "unary") return;
  const limit = part?.isFollowUp ? share.admitGuestCall(nowMs) : share.admitGuestRequest(nowMs);
  if (limit === undefined) return;
  // Waiting would not help this call, and a client that has a password logs in when it gets this error.
  if (!servesGuests) throw fromApply("user_empty");
  throw typeof limit === "string" ? tryLater("GUEST_LIMIT_EXCEEDED", { detail: limit }) : refusal(limit);
}

function refusal({ limit, waitMs }: Wait): RpcError {
  return tryLater(LIMIT_REASONS[limit], { waitMs });
}

/** Counts what a call moves, as so many requests more. */
class WorkCounter {
  readonly #share: BudgetShare;
  readonly #isGuest: boolean;
  readonly #clock: MonotonicClock;

  constructor(share: BudgetShare, caller: Caller, clock: MonotonicClock) {
    this.#isGuest = caller.proof === "guest";
    this.#share = share;
    this.#clock = clock;
  }

  count(size: number): void {
    const count = size / REQUEST_COST_SIZE, nowMs = this.#clock.monotonicMs();
    if (this.#isGuest) this.#share.countGuestRequests(count, nowMs);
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
