import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Steps } from "../../base/steps.ts";
import { NamespaceRefusal } from "../../member/mod.ts";
import { Reservation, Use } from "../../transport/admission/mod.ts";
import { RESULT_TOO_LARGE, retryWithRoom, type RpcError, statusOfFault } from "../../transport/rpc/call/mod.ts";
import { ApiError, fromRefusal } from "../errors.ts";
import { PreparedWrite } from "./prepared_write.ts";
import type { Demand, Write, WriteContext } from "./demand.ts";
import { LongRequests } from "./long_requests.ts";

/** Receives the result of `prepareWrite`. A promise would let other writes be prepared before this one is proposed. */
export interface PrepareListener<Context extends WriteContext> {
  /** The callback must use the write before it returns. */
  readonly onPrepared: (write: PreparedWrite<Context["call"]>) => void;
  readonly onRefused: (error: RpcError, context: Context) => void;
}

/**
 * Checks a request against quotas and limits, and reserves what it needs, nearly always synchronously. The listener is
 * not called if the call ends while the request waits.
 */
export function prepareWrite<Request, Subject, Context extends WriteContext>(
  write: Write<Request, Subject, NoInfer<Context>>,
  request: Request,
  context: Context,
  listener: PrepareListener<Context>,
): void {
  new PendingWrite(write, context, listener).assess(request);
}

class PendingWrite<Request, Subject, Context extends WriteContext> {
  readonly #write: Write<Request, Subject, Context>;
  readonly #listener: PrepareListener<Context>;
  #context: Context;
  /**
   * Whether the request has been prepared before. A read that needs more memory is prepared again, but counts only
   * once in its tenants' request rates.
   */
  #wasPrepared = false;

  constructor(write: Write<Request, Subject, Context>, context: Context, listener: PrepareListener<Context>) {
    this.#write = write;
    this.#context = context;
    this.#listener = listener;
  }

  /**
   * Computes the resources that the request needs, and tries to reserve them. `granted` is the memory reservation that
   * the request has waited for, if any.
   */
  assess(request: Request, granted?: Reservation): void {
    const demand = this.#write.assess(request, this.#context);
    if ("cost" in demand) this.#reserve(demand, granted);
    else this.#assessInSteps(demand, granted);
  }

  #assessInSteps(steps: Steps<Demand<Subject>>, granted: Reservation | undefined): void {
    // Drop the view of the request, which would keep the transport's buffer in memory. `steps` has its own copy.
    const { facade, call } = this.#context = { ...this.#context, bytes: EMPTY_BYTES };
    LongRequests.of(facade).run(call, steps, (assessed) => this.#reserve(assessed, granted))
      .catch((reason) => this.#refuse(statusOfFault(reason), granted));
  }

  #reserve(demand: Demand<Subject>, granted: Reservation | undefined): void {
    const { facade, call, caller } = this.#context;
    const { cost, resultSize, objection } = demand;

    // 1. Space in the quota, on disk and in memory. A waiting write may cause a compaction, so only authenticated
    //    callers may wait.
    if (
      !demand.skipsSpaceWait && facade.capacity.mustWait(call, cost) && facade.access.checkUser(caller) === undefined
    ) {
      const resume = this.#suspend(demand.bytes);
      facade.capacity.wait(call, cost, (outage) => outage ? this.#refuse(ApiError[outage.error], undefined) : resume());
      return granted?.end();
    }

    // 2. Memory for the result. A write reserves it in advance, since applying an entry cannot wait for memory. For a
    //    read-only transaction, the estimated size counts as used at once.
    let result = granted;
    if (resultSize !== undefined) {
      result ??= new Reservation(call.budget, Use.RESULT);
      const isReserved = demand.readOnlyTxn === undefined ? result.tryExpect(resultSize) : result.tryHold(resultSize);
      if (!isReserved) return this.waitForMemory(demand.bytes, result);
    }

    // 3. The tenants' limits. They precede the cluster's quota, because a tenant that exceeds its own quota must not
    //    raise the NOSPACE alarm, which stops all other tenants.
    const tenants = this.#wasPrepared ? undefined : this.#write.admitTenants(demand.subject, this.#context);
    if (tenants instanceof NamespaceRefusal) return this.#refuse(fromRefusal(tenants), result);

    // 4. The cluster's quota, and then the request's validity.
    const fits = (demand.isMaintenance ? facade.maintenance : facade).hasRoomFor(cost);
    const error = fits ? objection : ApiError.NO_SPACE;
    if (error !== undefined) {
      tenants?.end();
      return this.#refuse(error, result);
    }

    this.#wasPrepared = true;
    this.#listener.onPrepared(new PreparedWrite(this.#context, demand, result, tenants, this));
  }

  /** Ends the reservation `refused`, which was too small, and prepares the request again once it has a larger one. */
  waitForMemory(bytes: Uint8Array, refused: Reservation): void {
    const { facade, call } = this.#context;
    if (!retryWithRoom(call, refused, facade, this.#suspend(bytes))) this.#refuse(RESULT_TOO_LARGE, refused);
  }

  /**
   * Suspends the request for a wait, and returns the function that resumes it. Only a copy of its bytes is
   * kept, since the decoded request may be many times larger.
   */
  #suspend(view: Uint8Array): (granted?: Reservation) => void {
    this.#context = { ...this.#context, bytes: view.slice() };
    return (granted) => this.assess(this.#write.decode(this.#context.bytes), granted);
  }

  #refuse(error: RpcError, result: Reservation | undefined): void {
    const { facade, caller } = this.#context;
    const report = (): void => this.#listener.onRefused(error, this.#context);
    result?.end();
    // The alarm stops all writes, so a caller that could not write anyway must not raise it.
    if (error === ApiError.NO_SPACE && facade.access.checkUser(caller) === undefined) facade.raiseSpaceAlarm(report);
    else report();
  }
}
