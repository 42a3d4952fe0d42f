import { Reservation } from "../../transport/admission/mod.ts";
import type { Steps } from "../../base/steps.ts";
import type { UnaryCall } from "../../transport/rpc/call/mod.ts";
import type { StateFacade } from "../../member/mod.ts";
import { ApiError } from "../errors.ts";
import { fail } from "../request.ts";

/**
 * Requests that take longer to read and to check than a turn may last: that is done in steps, for one request after the other,
 * since one that has been read takes many times its bytes.
 */
export class LongRequests {
  readonly #facade: Pick<StateFacade, "runJob">;
  #last: Promise<void> = Promise.resolve();

  constructor(facade: Pick<StateFacade, "runJob">) {
    this.#facade = facade;
  }

  /** Rejects with what the steps throw. They get a copy of the request, which counts as held for its client until they end. */
  async run(call: UnaryCall, request: Uint8Array, begin: (request: Uint8Array) => Steps<void>): Promise<void> {
    const held = new Reservation(call.budget);
    if (!held.tryHold(request.length)) return fail(call, ApiError.RESPONSES_TOO_LARGE);
    const steps = begin(request.slice());
    const done = this.#last.then(() => this.#runSteps(call, steps));
    this.#last = done.catch(() => {});
    try {
      await done;
    } finally {
      held.end();
    }
  }

  /** Nobody needs the rest once the client has left. */
  #runSteps(call: UnaryCall, steps: Steps<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const step = () => {
        try {
          if (!call.isClosed && steps.next().done !== true) return "running";
          resolve();
        } catch (reason) {
          reject(reason);
        }
        return "done";
      };
      this.#facade.runJob({ step }, call.budget.time);
    });
  }
}
