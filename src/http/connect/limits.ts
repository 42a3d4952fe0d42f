/** Limits shared by several files of this folder. */

/** A response up to this size is converted in one step, and a larger one piece by piece. */
export const AT_ONCE_SIZE_MAX = 16 * 1024;
/** Bytes of a unary response that are converted in one step. */
export const UNARY_PIECE_SIZE = 64 * 1024;
/** A unary response up to this size is converted before it is sent, and a larger one while the client reads. */
export const WHOLE_RESPONSE_SIZE_MAX = 256 * 1024;
/** Smaller messages are not compressed. */
export const COMPRESSED_SIZE_MIN = 1024;
