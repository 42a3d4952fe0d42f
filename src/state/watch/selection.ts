/**
 * A *selection* is a sum of these flags, and says which events a watcher gets and in what form. Watchers of one range
 * with the same selection share the encoded events.
 */
export const SELECT_PREVIOUS = 1;
export const SELECT_NO_PUTS = 2;
export const SELECT_NO_DELETES = 4;
export const SELECTION_COUNT = 8;
