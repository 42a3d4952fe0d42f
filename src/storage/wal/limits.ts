/** Limits shared by several files of this folder. */

/**
 * The most bytes of one physical write to the WAL. A larger append is split, and each part is durable before the next
 * begins. So a torn tail is never longer than this, and recovery treats a longer one as damage.
 */
export const WAL_WRITE_SIZE_MAX = 8 << 20;
/** Bytes of the WAL that are read at a time, unless a record is larger. The event loop runs between reads. */
export const WAL_READ_BLOCK_SIZE = 4 << 20;
