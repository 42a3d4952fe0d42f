import { clientAddress } from "../../transport/admission/mod.ts";
import type { JobState, ReportingSteps } from "../../base/steps.ts";
import type { Clock } from "../../io/clock.ts";
import { type Call, tryLater } from "../../transport/rpc/call/mod.ts";
import { InspectionError, type StateFacade } from "../../member/mod.ts";
import { fromApply } from "../errors.ts";

/** Limits on concurrent scans, in total and per client address. Each may scan the whole MVCC store. */
const INSPECTIONS_MAX = 16;
const INSPECTIONS_OF_CLIENT_MAX = 4;
/** The interval between responses that only report progress. */
const INSPECTION_PROGRESS_MS = 250;

const TOO_MANY = tryLater("TOO_MANY_SEARCHES");

/** Runs scans of the MVCC store in steps, and charges their CPU time to the calling client. */
export class LongOperations {
  readonly #facade: Pick<StateFacade, "runJob">;
  readonly #clock: Clock;
  readonly #open = new Set<Call>();

  constructor(facade: Pick<StateFacade, "runJob">, clock: Clock) {
    this.#facade = facade;
    this.#clock = clock;
  }

  /**
   * Runs `steps` and yields the final state, every state for which `isUrgent` is true, and other states at intervals.
   * The scan pauses while the consumer is not reading.
   */
  async *run<T>(
    call: Call,
    steps: ReportingSteps<T>,
    isUrgent?: (state: T) => boolean,
  ): AsyncGenerator<{ readonly state: T; readonly isDone: boolean }> {
    this.#enter(call);
    try {
      let sentMs = this.#clock.monotonicMs();
      for (let state = await this.#nextState(call, steps); state !== undefined;) {
        // Read one state ahead, to learn whether the current state is the last.
        const next = await this.#nextState(call, steps);
        const nowMs = this.#clock.monotonicMs();
        if (next === undefined || isUrgent?.(state) || nowMs - sentMs >= INSPECTION_PROGRESS_MS) {
          sentMs = nowMs;
          yield { state, isDone: next === undefined };
        }
        state = next;
      }
    } finally {
      this.#open.delete(call);
    }
  }

  #enter(call: Call): void {
    const address = clientAddress(call.peer);
    const ownCount = [...this.#open].filter(({ peer }) => clientAddress(peer) === address).length;
    if (ownCount >= INSPECTIONS_OF_CLIENT_MAX || this.#open.size >= INSPECTIONS_MAX) throw TOO_MANY;
    this.#open.add(call);
    call.onCancel(() => this.#open.delete(call));
  }

  /** Runs `steps` until they report a state. Resolves with undefined once the steps or the call have ended. */
  #nextState<T>(call: Call, steps: ReportingSteps<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const step = (): JobState => {
        try {
          const next = call.isClosed ? undefined : steps.next();
          if (next === undefined || next.done) resolve(undefined);
          else if (next.value === undefined) return "running";
          else if (next.value instanceof Promise) return next.value;
          else resolve(next.value);
        } catch (error) {
          if (!(error instanceof InspectionError)) throw error;
          reject(fromApply(error.reason));
        }
        return "done";
      };
      this.#facade.runJob({ step }, call.budget.time);
    });
  }
}
