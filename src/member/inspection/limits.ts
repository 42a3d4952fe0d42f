/** Limits shared by several files of this folder. */

/** A page of results ends early once its names, keys and values exceed this many bytes. */
export const INSPECTION_RESPONSE_SIZE_MAX = 1024 * 1024;
/** The number of index lookups in one step, which take about half a millisecond. */
export const INSPECTION_LOOKUPS_PER_STEP = 100;
