import type { Clock, Timer } from "../../io/clock.ts";
import type { Bell } from "../../io/stages/mod.ts";

const CHECK_INTERVAL_MS = 1000;
/**
 * A thread counts as stalled after this many consecutive checks at which it has not answered its bell. Checks are
 * counted instead of time, so a pause of the whole process is one check, however long it lasts.
 */
const STALL_CHECK_COUNT = 2;

/** Rings a thread's bell regularly, and calls `onChange` when the thread stops answering, and when it answers again. */
export function watchForStall(
  clock: Clock,
  bell: Pick<Bell, "ringOther" | "answeredCount">,
  onChange: (isStalled: boolean) => void,
): Timer {
  let { answeredCount } = bell;
  let missedCount = 0;
  bell.ringOther();
  return clock.every(CHECK_INTERVAL_MS, () => {
    if (bell.answeredCount !== answeredCount) {
      if (missedCount >= STALL_CHECK_COUNT) onChange(false);
      answeredCount = bell.answeredCount;
      missedCount = 0;
    } else if (++missedCount === STALL_CHECK_COUNT) onChange(true);
    bell.ringOther();
  });
}
