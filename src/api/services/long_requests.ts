import type { Steps } from "../../base/steps.ts";
import type { UnaryCall } from "../../transport/rpc/call/mod.ts";
import type { StateFacade } from "../../member/mod.ts";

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

  /** Rejects with what the steps throw. Their request counts as the call's, so they are dropped if that ends first. */
  run(call: UnaryCall, steps: Steps<void>): Promise<void> {
    const waiting: { steps?: Steps<void> } = { steps };
    call.onCancel(() => waiting.steps = undefined);
    const done = this.#last.then(() => waiting.steps && this.#runSteps(call, waiting.steps));
    this.#last = done.catch(() => {});
    return done;
  }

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
