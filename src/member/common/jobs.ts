import type { Scheduler, TimeAccount } from "../../transport/admission/mod.ts";
import type { Job } from "../../base/steps.ts";

export interface JobsParts {
  readonly scheduler: Scheduler;
  readonly isStopped: () => boolean;
  /** Called after each step, which may have queued events for watchers, or made an entry ready to apply. */
  readonly onStep: () => void;
  readonly onFault: (error: Error) => void;
}

/** The member's jobs in the scheduler. They end with the member, and a fault in one of them ends the member. */
export class Jobs {
  readonly #parts: JobsParts;
  #runningCount = 0;
  #waiting: [Job, TimeAccount | undefined][] = [];

  constructor(parts: JobsParts) {
    this.#parts = parts;
  }

  get hasWork(): boolean {
    return this.#runningCount > 0;
  }

  /** Schedules a job, and charges its time to `account`. A job without an account is background work. */
  add(job: Job, account?: TimeAccount): void {
    const { scheduler, isStopped, onStep, onFault } = this.#parts;
    this.#runningCount++;
    scheduler.submit(account, {
      step: () => {
        try {
          const state = isStopped() ? "done" : job.step();
          if (state !== "running") this.#runningCount--;
          if (state === "waiting") this.#waiting.push([job, account]);
          else if (state instanceof Promise) void state.then(() => this.add(job, account));
          onStep();
          return state;
        } catch (error) {
          onFault(error as Error);
          return "done";
        }
      },
    });
  }

  /** Gives waiting jobs another try. */
  retryWaiting(): void {
    for (const [job, account] of this.#waiting.splice(0)) this.add(job, account);
  }
}
