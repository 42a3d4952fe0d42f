/**
 * The Keys screen: a tree of all keys, and the selected key beside it.
 *
 * Read in this order: pages, tree, key_tree, found, key_view, key_editor, search_command, keys.
 */

export { searchAgain } from "./found.tsx";
export { Keys } from "./keys.tsx";
