/** Limits shared by several files of this folder. */

/** Watch: bytes of events encoded at once. A larger response is encoded while the client takes it. */
export const WATCH_BLOCK_SIZE_MAX = 256 << 10;
/** Watch: keys and ranges around one key that are looked at in one step; the others follow in the next one. */
export const WATCH_FOUND_MAX = 1024;
/** Watch: watchers of one client that are forgotten, or told of progress, in one step. */
export const WATCH_CHORE_WATCHERS = 1024;
