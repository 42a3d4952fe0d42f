/** Limits shared by several files of this folder. */

/**
 * Operations of a transaction that are read, checked or executed in one step. Each takes up to 2 us, so a step takes
 * about a millisecond.
 */
export const TXN_STEP_OPERATIONS = 512;
/**
 * A result of up to this many bytes is copied into its response at once. A larger one stays in the MVCC store until it
 * can be sent.
 */
export const RESPONSE_COPY_SIZE_MAX = 64 * 1024;
