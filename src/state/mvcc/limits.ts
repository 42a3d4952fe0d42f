/** Limits shared by several files of this folder. */

/** Values of at least this size are *large*: they may leave memory once they are in the database. Smaller ones would save too little. */
export const EVICTABLE_SIZE_MIN = 1024;
