/** The longest delay of the runtime's timers. With a longer one, a timer fires at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * Returns a delay that every runtime's timers accept. It is at most 24 days, so use it only for a wait that may end
 * early, or that continues afterwards.
 */
export function timerDelay(delayMs: number): number {
  return Math.max(0, Math.min(Math.ceil(delayMs), TIMER_MS_MAX));
}
