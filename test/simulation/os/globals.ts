/** The runtime's timers, clocks and randomness. While a process is current, the global ones are that process's. */

import type { Timer } from "../../../src/io/clock.ts";
import { current } from "./current.ts";

/** What `setTimeout` returns. */
class Timeout {
  readonly #start: () => Timer;
  #timer: Timer;

  constructor(start: () => Timer) {
    this.#start = start;
    this.#timer = start();
  }

  cancel(): void {
    this.#timer.cancel();
  }

  refresh(): this {
    this.cancel();
    this.#timer = this.#start();
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

type Callback = (...values: unknown[]) => void;

function setTimeout(callback: Callback, delayMs = 0, ...values: unknown[]): Timeout {
  const { time, timeouts } = current!;
  return new Timeout(() => {
    const timer = time.after(Math.max(1, delayMs), () => (timeouts.delete(timer), callback(...values)));
    timeouts.add(timer);
    return { cancel: () => (timeouts.delete(timer), timer.cancel()) };
  });
}

function setInterval(callback: Callback, intervalMs: number): Timeout {
  const { time } = current!;
  return new Timeout(() => time.every(intervalMs, callback));
}

function setImmediate(callback: Callback, ...values: unknown[]): Timeout {
  const { time } = current!;
  return new Timeout(() => time.run(0, () => callback(...values)));
}

function timeoutSignal(delayMs: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(new DOMException("The operation timed out.", "TimeoutError")), delayMs);
  return controller.signal;
}

export function randomBytes(size: number): Buffer {
  return Buffer.from(current!.random.fill(new Uint8Array(size)));
}

export function randomUUID(): string {
  return randomBytes(16).toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

export const timersPromises = {
  setImmediate: (): Promise<unknown> => new Promise((resolve) => setImmediate(resolve)),
  setTimeout(delayMs: number, value?: unknown, { signal }: { signal?: AbortSignal } = {}): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        timeout.cancel();
        reject(new DOMException("The operation was aborted.", "AbortError"));
      };
      const timeout = setTimeout(() => {
        signal?.removeEventListener("abort", abort);
        resolve(value);
      }, delayMs);
      if (signal?.aborted) abort();
      else signal?.addEventListener("abort", abort, { once: true });
    });
  },
};

function fetch(url: string, init: RequestInit): Promise<Response> {
  if (current!.fetch === undefined) throw new Error("a simulated process tried to use the real network");
  return current!.fetch(url, init);
}

/** Returns a function that calls `simulated` while a process is current, and `real` otherwise. */
function inProcesses<Real extends (...values: never[]) => unknown>(
  real: Real,
  simulated: (...values: never[]) => unknown,
): Real {
  return ((...values: never[]) => (current === undefined ? real : simulated)(...values)) as Real;
}

/**
 * From now on, for the life of the real process. Each assignment names its object and its property, because a program
 * that is compiled ahead of time can replace only what the compiler has seen it replace.
 */
export function replaceGlobals(): void {
  const cancel = (timeout?: Timeout) => timeout?.cancel();
  globalThis.setTimeout = inProcesses(globalThis.setTimeout, setTimeout);
  globalThis.setInterval = inProcesses(globalThis.setInterval, setInterval);
  globalThis.setImmediate = inProcesses(globalThis.setImmediate, setImmediate);
  globalThis.clearTimeout = inProcesses(globalThis.clearTimeout, cancel);
  globalThis.clearInterval = inProcesses(globalThis.clearInterval, cancel);
  globalThis.clearImmediate = inProcesses(globalThis.clearImmediate, cancel);
  globalThis.fetch = inProcesses(globalThis.fetch, fetch);
  AbortSignal.timeout = inProcesses(AbortSignal.timeout.bind(AbortSignal), timeoutSignal);
  performance.now = inProcesses(performance.now.bind(performance), () => current!.time.monotonicMs());
  Date.now = inProcesses(Date.now, () => current!.time.wallMs());
  Math.random = inProcesses(Math.random, () => current!.random.below(0xffffffff) / 0x100000000);
  crypto.randomUUID = inProcesses(crypto.randomUUID.bind(crypto), randomUUID);
  crypto.getRandomValues = inProcesses(crypto.getRandomValues.bind(crypto), (target: Uint8Array) => {
    current!.random.fill(new Uint8Array(target.buffer, target.byteOffset, target.byteLength));
    return target;
  });
}
