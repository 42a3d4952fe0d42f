import type { Caller, CallOptions, QueuedOptions } from "./caller.ts";
import { Lines } from "./lines.ts";

/** The writes of one handle. Those of one name take turns in the order of their calls, so that the last value stays. */
export class Turns extends Lines {
  readonly #caller: Caller;
  /** By `performance.now()`. Waiting behind writes that succeed does not count towards `connectTimeoutMs`. */
  #succeededMs = 0;

  constructor(caller: Caller) {
    super();
    this.#caller = caller;
  }

  /**
   * The turn lasts until `write` ends or calls `leave`. If the turn is free, `write` begins before this returns: after even
   * one `await`, the program's next call would be sent first.
   */
  async run<Result>(
    options: CallOptions | undefined,
    write: (options: QueuedOptions, leave: () => void) => Promise<Result>,
    name: string = "",
  ): Promise<Result> {
    const calledMs = performance.now(), signal = options?.signal;
    const leave = this.isTaken(name)
      ? await this.enter(name, signal).catch((error) => this.#caller.fail(error, signal))
      : this.join(name);
    const result = await write({ ...options, sinceMs: Math.max(calledMs, this.#succeededMs) }, leave).finally(leave);
    this.#succeededMs = performance.now();
    return result;
  }
}
