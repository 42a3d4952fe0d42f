/** Limits shared by several files of this folder. */

/** Bytes of names, keys and values at which a page of an inspection ends before its limit. */
export const INSPECTION_RESPONSE_SIZE_MAX = 1024 * 1024;
/** The number of index lookups in one step, which take about half a millisecond. */
export const INSPECTION_LOOKUPS_PER_STEP = 100;
