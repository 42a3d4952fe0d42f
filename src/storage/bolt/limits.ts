/** Limits shared by several files of this folder. */

/** A tree with more levels than this is damaged. Even at a fan-out of ten, a billion rows need only nine. */
export const BOLT_DEPTH_MAX = 64;
/** The largest node that is read, in bytes. A whole node has to fit in memory. */
export const BOLT_NODE_SIZE_MAX = 1 << 30;
