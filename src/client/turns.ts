import type { Caller, CallOptions, QueuedOptions } from "./caller.ts";
import { Lines } from "./lines.ts";

/** Serializes the writes of one handle per name, in the order of their calls, so that the last value written wins. */
export class Turns extends Lines {
  readonly #caller: Caller;
  /**
   * The `performance.now()` time of the last successful write. Waiting behind writes that succeed does not count
   * towards `connectTimeoutMs`.
   */
  #succeededMs = 0;

  constructor(caller: Caller) {
    super();
    this.#caller = caller;
  }

  /**
   * Runs `write` under the mutex for `name`, until it ends or calls `leave`. If the mutex is free, `write` starts
   * synchronously: after even one `await`, the program's next call would be sent first.
   */
  async run<Result>(
    options: CallOptions | undefined,
    write: (options: QueuedOptions, leave: () => void) => Promise<Result>,
    name: string = "",
  ): Promise<Result> {
    const calledMs = performance.now();
    const signal = options?.signal;
    const leave = this.isTaken(name)
      ? await this.enter(name, signal).catch((error) => this.#caller.fail(error, signal))
      : this.join(name);
    const result = await write({ ...options, sinceMs: Math.max(calledMs, this.#succeededMs) }, leave).finally(leave);
    this.#succeededMs = performance.now();
    return result;
  }

  /**
   * Calls `write` once `input` has resolved, and the earlier writes of `name` have begun. Waiting for their responses
   * too would let the program's later writes overtake this one.
   */
  send<Input, Result>(
    name: string,
    options: CallOptions | undefined,
    write: (input: Input, options: QueuedOptions | undefined) => Promise<Result>,
    input?: Input | Promise<Input>,
  ): Promise<Result> {
    // Avoid an unhandled rejection if `input` rejects while this write is still queued.
    if (input instanceof Promise) input.catch(() => {});
    else if (!this.isTaken(name)) return write(input as Input, options);
    return this.run(options, async (queued, leave) => {
      const ready = input instanceof Promise ? await this.#caller.waitFor(input, queued.signal) : input;
      const written = write(ready as Input, queued);
      leave();
      return written;
    }, name);
  }
}
