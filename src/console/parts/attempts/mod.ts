/**
 * Writes whose outcome the store's history shows, so that a lost response changes nothing for the user. Each notes the
 * revision before it is sent, and only a later change can be its own.
 *
 * The history does not say who made a change. If another client makes exactly the same change while the request is
 * unconfirmed, that counts as the request's own.
 *
 * Read in this order: `settle` in ../writer.ts; keys, folder, lease.
 */

export { deleteBelow } from "./folder.ts";
export { type KeyChange, readKey, writeKeys } from "./keys.ts";
export { revokeLease } from "./lease.ts";
