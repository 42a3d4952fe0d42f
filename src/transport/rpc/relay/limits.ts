/** Limits shared by several files of this folder. */

/**
 * While the ring buffer between two threads is full, connections take turns, and each writes at most this many bytes.
 */
export const RELAY_SLICE_SIZE = 16 * 1024;
/**
 * Bytes of a connection's requests that may wait for the core thread. Beyond them the front thread stops reading the
 * socket.
 */
export const RELAY_REQUESTS_SIZE_MAX = 64 * 1024;
/**
 * The core thread reports to the front each time it has handled this many bytes of a connection's requests. The backlog
 * is the bytes sent but not yet reported. From this size on, the front charges the backlog to the client's memory
 * budget, whichever thread holds the bytes. A smaller backlog is charged by the `ByteQueue` that holds it.
 */
export const RELAY_BACKLOG_SIZE_MIN = RELAY_REQUESTS_SIZE_MAX / 4;
/** Bytes of a stream's request messages that may be on their way to its handler. */
export const RELAY_REQUEST_WINDOW_SIZE = 16 * 1024;
/** Bytes of a stream's response messages that may be on their way to its client. */
export const RELAY_RESPONSE_WINDOW_SIZE = 256 * 1024;
/**
 * For streams over HTTP: the flow-control window for responses between the threads, and the bytes of a large response
 * that are fetched at once. Both are small, since thousands of browsers may stop reading.
 */
export const RELAY_NARROW_WINDOW_SIZE = 8 * 1024;
export const RELAY_NARROW_PIECE_SIZE = 16 * 1024;
/** Bytes of large responses that a front fetches at once for one connection. Its open responses share them equally. */
export const RELAY_PIECES_SIZE = 256 * 1024;
/** A response may fetch this many bytes at once, however many others are open and however full the memory budget is. */
export const RELAY_PIECE_SIZE_MIN = 512;
/** Events of this size are passed through the mirror. Below it, three copies cost less than a body's two records. */
export const RELAY_SHARED_SIZE_MIN = 16 * 1024;
/**
 * A front gives a mirrored message of up to this size to an HTTP stream in one piece, as a handler on the same thread would.
 */
export const RELAY_WHOLE_SIZE_MAX = 257 * 1024;
