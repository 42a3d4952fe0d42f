import type { JobState, Steps } from "../../base/steps.ts";
import type { StateFacade } from "../../member/mod.ts";
import type { Call } from "../../transport/rpc/call/mod.ts";

const queues = new WeakMap<StateFacade, LongRequests>();

/**
 * A member's queue of requests that take more than a time slice to decode and validate. They run one at a time, because
 * a decoded request takes many times its size.
 */
export class LongRequests {
  readonly #facade: StateFacade;
  #last: Promise<void> = Promise.resolve();

  static of(facade: StateFacade): LongRequests {
    let queue = queues.get(facade);
    if (queue === undefined) queues.set(facade, queue = new LongRequests(facade));
    return queue;
  }

  private constructor(facade: StateFacade) {
    this.#facade = facade;
  }

  /**
   * Runs `steps` after the requests that are already queued, and passes the result to `onDone` in the same time slice
   * as the last step. Rejects if a step or `onDone` throws. If the call ends first, the remaining steps and `onDone`
   * are skipped.
   */
  run<T>(call: Call, steps: Steps<T>, onDone: (result: T) => void): Promise<void> {
    const waiting: { steps?: Steps<T> } = { steps };
    call.onCancel(() => waiting.steps = undefined);
    const done = this.#last.then(() => waiting.steps && this.#runSteps(call, waiting.steps, onDone));
    this.#last = done.catch(() => {});
    return done;
  }

  #runSteps<T>(call: Call, steps: Steps<T>, onDone: (result: T) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const step = (): JobState => {
        try {
          if (!call.isClosed) {
            const next = steps.next();
            if (next.done !== true) return "running";
            onDone(next.value);
          }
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
