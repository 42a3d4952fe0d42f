import type { Clock } from "../../io/clock.ts";
import { type Caller, isNameless } from "../../member/mod.ts";
import type { BudgetShare, ClientAccount, Wait } from "../../transport/admission/mod.ts";
import { type Call, ownError, type StreamCall, tryLater } from "../../transport/rpc/call/mod.ts";
import { fromApply } from "../errors.ts";
import type { ServiceMethod } from "../service.ts";

/**
 * How many watch streams may exceed the guest limits, and for how long, so that their clients can be told to log in.
 */
export const GRACE_STREAMS_MAX = 32;
export const GRACE_MS = 500;

/** This error has the code UNAVAILABLE, which makes clients reopen their watch stream. */
const REOPEN = ownError("WATCH_CREDENTIALS_EXPIRED");

/**
 * Applies the guest limits to every unidentified caller. Lease renewals are normally exempt from limits, but not here,
 * since such a caller has no lease.
 */
export class GuestLimits {
  readonly #clock: Clock;
  #graceCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns undefined if the call is admitted. If a limit not specific to guests refuses it, returns the `Wait`
   * before a retry. Throws an RpcError for any other refusal.
   */
  admit(
    method: ServiceMethod,
    call: Call,
    caller: Caller,
    share: BudgetShare,
    client?: ClientAccount,
  ): Wait | undefined {
    const limit = share.admitGuestRequest(this.#clock.monotonicMs(), client);
    if (limit === undefined) return undefined;
    const { kind, servesGuests, servesProxies, needsNoUser } = method;
    // The console's login form and health checks must work even when guests have reached their limit. Like a login,
    // such a call then counts against the limits of its IP address instead.
    if (needsNoUser || (servesProxies && isNameless(caller))) return share.admitRequest(this.#clock, client);
    if (servesGuests && caller.proof === "guest") {
      if (typeof limit === "string") throw tryLater("GUEST_LIMIT_EXCEEDED", { detail: limit });
      return limit;
    }
    if (servesGuests && kind === "bidi_streaming") return this.#admitBriefly(call as StreamCall);
    // Report the authentication error instead of the limit. A retry would not help this call, whereas a client that has
    // a password logs in when it gets this error.
    throw fromApply(caller.refusal!);
  }

  /**
   * Admits a watch stream for GRACE_MS. etcd's clients expect an authentication error as a watcher's cancel reason. If
   * they get it as the status of the stream, they close their watches permanently.
   */
  #admitBriefly(call: StreamCall): undefined {
    if (this.#graceCount >= GRACE_STREAMS_MAX) throw REOPEN;
    this.#graceCount++;
    this.#clock.after(GRACE_MS, () => {
      this.#graceCount--;
      if (!call.isClosed) call.abort(REOPEN);
    });
  }
}
