import { type Clock, within } from "../../../io/clock.ts";
import { PEER_REQUESTS_MAX } from "./limits.ts";

interface Line {
  runningCount: number;
  /** The callbacks that start the waiting requests, in order of arrival. */
  readonly waiting: Set<() => void>;
}

/**
 * Limits the requests to one peer that run at once, and with that its connections. Each path has a queue of its own, so
 * that slow requests, such as hashes, delay no others. Raft's messages do not pass here.
 */
export class RequestTurns {
  readonly #clock: Clock;
  readonly #lines = new Map<string, Line>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Runs `call` once the limit for `path` allows. Returns undefined after `timeoutMs`: if the call has begun by then it
   * continues, and otherwise it never begins.
   */
  async run<Response>(
    path: string,
    timeoutMs: number,
    call: () => Promise<Response | undefined>,
  ): Promise<Response | undefined> {
    const line = this.#lines.get(path) ?? { runningCount: 0, waiting: new Set() };
    this.#lines.set(path, line);
    const { promise, resolve } = Promise.withResolvers<Response | undefined>();
    const begin = (): void => {
      line.waiting.delete(begin);
      line.runningCount++;
      void call().then((response) => {
        line.runningCount--;
        line.waiting.values().next().value?.();
        if (line.runningCount === 0) this.#lines.delete(path);
        resolve(response);
      });
    };
    if (line.runningCount < PEER_REQUESTS_MAX) begin();
    else line.waiting.add(begin);
    const response = await within(this.#clock, timeoutMs, promise);
    line.waiting.delete(begin);
    return response;
  }
}
