/** Limits shared by several files of this folder. */

/** The HTTP/2 receive window in bytes, both of a connection and of each stream. */
export const CLIENT_WINDOW_SIZE = 4 * 1024 * 1024;
