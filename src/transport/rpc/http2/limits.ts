/** Limits shared by several files of this folder. */

/**
 * Bytes that a client may send on a stream before the handler has taken them; then it waits for WINDOW_UPDATE. They
 * arrive whether or not there is space for their message, so the window is the protocol's default, as in grpc-go.
 */
export const HTTP2_STREAM_WINDOW_SIZE = 65_535;
/** A stream's receive window once memory is reserved for its large request. */
export const HTTP2_WIDE_WINDOW_SIZE = 1024 * 1024;
/** A stream's receive window while its connection buffers much input. */
export const HTTP2_NARROW_WINDOW_SIZE = 1024;
/** The connection's receive window, unless the budget is small. This much may arrive before windows can be narrowed. */
export const HTTP2_CONNECTION_WINDOW_SIZE = 8 * 1024 * 1024;
/** The size of an output buffer. A connection holds one only from its first frame until the next flush. */
export const HTTP2_OUTPUT_BUFFER_SIZE = 64 * 1024;
/** Small messages that wait on a stream, in either direction, share blocks of this size. */
export const HTTP2_BLOCK_SIZE = 4096;
