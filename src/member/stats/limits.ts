/** Limits shared by several files of this folder. */

/** A member keeps a sample of its statistics every 5 seconds for an hour, and every minute for a day. */
export const SERIES_HOUR_STEP_MS = 5000;
export const SERIES_HOUR_COUNT = 720;
export const SERIES_DAY_STEP_MS = 60_000;
export const SERIES_DAY_COUNT = 1440;
/** The time over which the load of clients and keys is measured. */
export const LOAD_WINDOW_MS = 2000;
