/** Limits shared by several files of this folder. */

/** The most bytes of events that are encoded at once. A larger response is encoded while it is sent. */
export const WATCH_BLOCK_SIZE_MAX = 256 << 10;
/** The most watched keys and ranges that one lookup of a key returns. Further lookups return the rest. */
export const WATCH_FOUND_MAX = 1024;
/** The number of watchers that one step visits, for example to remove them or to send progress notifications. */
export const WATCH_CHORE_WATCHERS = 1024;
/** Encoded bytes that cost as much of a step's budget as a visited row. */
export const BYTES_PER_UNIT = 1024;
