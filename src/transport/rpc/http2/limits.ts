/** Limits shared by several files of this folder. */

/**
 * Bytes that a client may send on a stream before the handler has taken them; then it waits for WINDOW_UPDATE. They arrive
 * whether or not there is space for their message, so the window is the protocol's default, as in grpc-go.
 */
export const HTTP2_STREAM_WINDOW_SIZE = 65_535;
/** The same once a large request has been admitted, and for new streams while many of their connection wait. */
export const HTTP2_WIDE_WINDOW_SIZE = 1024 * 1024;
export const HTTP2_NARROW_WINDOW_SIZE = 1024;
/** The same for all streams of a connection, unless the budget is small: so much may arrive before windows can be narrowed. */
export const HTTP2_CONNECTION_WINDOW_SIZE = 8 * 1024 * 1024;
/** A connection holds an output buffer only from the first byte of a turn to its flush. */
export const HTTP2_OUTPUT_BUFFER_SIZE = 64 * 1024;
/**
 * Frames that cost the server work and serve no call (PING, SETTINGS, PRIORITY, empty DATA, our own errors): a connection
 * starts with this credit, regains so much a second, for each call, and 1 for each DATA frame either way (grpc-go pings
 * while it receives, to measure the line); without credit it ends (ENHANCE_YOUR_CALM).
 */
export const HTTP2_CONTROL_CREDIT_MAX = 10_000;
export const HTTP2_CONTROL_CREDIT_PER_SECOND = 1000;
export const HTTP2_CONTROL_CREDIT_PER_CALL = 4;
/** WINDOW_UPDATEs by less cost credit too; larger ones are bounded by what we sent, as windows end at 2^31 - 1. */
export const HTTP2_WINDOW_UPDATE_FREE_MIN = 1024;
/** Small messages that wait on a stream, in either direction, share blocks of this size. */
export const HTTP2_BLOCK_SIZE = 4096;
