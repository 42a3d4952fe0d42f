/** Limits shared by several files of this folder. */

/**
 * Operations of a transaction that are read, checked or executed in one step. Each takes up to 2 us, so a step takes
 * about a millisecond.
 */
export const TXN_STEP_OPERATIONS = 512;
/**
 * Up to this many bytes of records are copied into a response at once; more stay in the store until they can be sent.
 */
export const RESPONSE_COPY_SIZE_MAX = 64 * 1024;
