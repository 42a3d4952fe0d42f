/** Limits shared by several files of this folder. */

/** Bytes that a thread may hold for one client before the other threads learn of it. */
export const TALLY_UNIT_SIZE = 16 * 1024;
