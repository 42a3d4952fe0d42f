import { BudgetShare } from "../../transport/admission/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { type Call, tryLater } from "../../transport/rpc/call/mod.ts";
import { type Caller, clientNameOf } from "../../member/mod.ts";
import type { RenewedTokens } from "../renewed_tokens.ts";
import type { EitherCall, ServiceMethod } from "../service.ts";
import { Charge, ChargedStreamCall, ChargedUnaryCall } from "./charged_calls.ts";
import { GuestLimits } from "./guest_limits.ts";

const LIMIT_REASONS = {
  connections: "CONNECTION_LIMIT_EXCEEDED",
  calls: "CALL_LIMIT_EXCEEDED",
  requests: "RATE_LIMIT_EXCEEDED",
} as const;

/** Refuses clients that exceed a limit, and charges each call to its own caller. */
export function withClientLimits(
  methods: readonly ServiceMethod[],
  clock: Clock,
  tokens: RenewedTokens,
): ServiceMethod[] {
  const guests = new GuestLimits(clock);
  return methods.map((method): ServiceMethod => {
    if (method.isExemptFromLimits && method.access === "open") return method;
    const next = method.handle;
    const isStream = method.kind !== "unary";
    const isExempt = method.isExemptFromLimits === true;
    const admit = (call: Call, caller: Caller, share: BudgetShare, charge?: Charge): void => {
      // If one client request makes several internal calls, only the first is checked. Otherwise the first could use
      // up the allowance that the second needs, and under load no such request would complete.
      if (call.part?.isFollowUp) return;
      const wait = caller.refusal === undefined
        ? share.admitRequest(clock, charge?.client)
        : guests.admit(method, call, caller, share, charge?.client);
      if (wait === undefined) return;
      const detail = wait.isShare ? `this client's share of ${wait.flag}` : wait.flag;
      throw tryLater(LIMIT_REASONS[wait.limit], { detail, waitMs: wait.waitMs });
    };
    const handleCharged = (call: EitherCall, request: Uint8Array, caller: Caller, share: BudgetShare) => {
      const charge = new Charge(share, caller, clock);
      try {
        admit(call, caller, share, charge);
        call.onCancel(() => charge.end());
        if (method.kind === "unary") charge.count(request.length);
        const handled = method.kind === "unary"
          ? method.handle(new ChargedUnaryCall(call, charge), request, caller)
          : method.handle(new ChargedStreamCall(call, charge), request, caller);
        return handled?.catch((reason) => charge.rethrow(reason));
      } catch (reason) {
        return charge.rethrow(reason);
      }
    };
    const handle = (call: EitherCall, request: Uint8Array, caller: Caller) => {
      const share = shareOf(call, caller, tokens, isStream, isExempt);
      if (share?.chargesCalls) return handleCharged(call, request, caller, share);
      if (share !== undefined) admit(call, caller, share);
      return next(call, request, caller);
    };
    return { ...method, handle };
  });
}

/** Returns the share that pays for a call, or undefined if no limit applies to the call. */
function shareOf(
  call: Call,
  caller: Caller,
  tokens: RenewedTokens,
  isStream: boolean,
  isExempt: boolean,
): BudgetShare | undefined {
  const { budget, part } = call;
  // Calls that originate in this process have no budget share.
  if (!(budget instanceof BudgetShare)) return undefined;
  if (caller.refusal !== undefined) {
    budget.noteGuestCall();
    return budget;
  }
  // A login counts as a user's call, so that guests cannot use up the capacity that logins need.
  budget.noteUserCall();
  const { credential } = caller;
  if (caller.proof === "jwt" && credential !== budget.credential) tokens.note(call, credential);
  // The calls that renew a key's TTL over `/kv` are never refused, so they are not counted either. Otherwise they could
  // use up the request rate that all clients share.
  if (isExempt || part?.isRenewal) return undefined;
  if (credential === undefined || (credential === budget.credential && !isStream)) return budget;
  const name = clientNameOf(caller);
  return name === "" ? budget : budget.shareOfUser(name, credential, isStream);
}
