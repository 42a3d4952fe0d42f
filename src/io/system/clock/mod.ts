/**
 * The real clock, on the runtime's timers. Unlike those, it waits for any length of time. It is a module of its own, so
 * that a short command need not load the rest of `io/system`.
 */

import { TIMER_MS_MAX, timerDelay } from "../../../base/time/timers.ts";
import { sleep } from "../../clock.ts";
import { systemClock } from "./system_clock.ts";

export { systemClock };

/** Resolves after `delayMs`, or as soon as `stop` is aborted. */
export function pause(delayMs: number, stop?: AbortSignal): Promise<void> {
  return sleep(systemClock, delayMs, stop).catch(() => {});
}

/** Like `AbortSignal.timeout`, for a delay of any length. It does not keep the process alive. */
export function timeoutSignal(delayMs: number): AbortSignal {
  if (delayMs <= TIMER_MS_MAX) return AbortSignal.timeout(timerDelay(delayMs));
  const controller = new AbortController();
  setTimeout(() => {
    const rest = timeoutSignal(delayMs - TIMER_MS_MAX);
    rest.onabort = () => controller.abort(rest.reason);
  }, TIMER_MS_MAX).unref();
  return controller.signal;
}
