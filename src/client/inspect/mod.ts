/**
 * What the console and the command line both tell an operator about keys: a value's readable form, the difference of two
 * values, the times of changes, the queue of a lock, the keys of a lease, and clients and their load.
 *
 * It knows nothing of screens or terminals, and changes nothing in a cluster.
 *
 * Read in this order: decode_value, value_difference, leases, lock_queue, change_times, load_text, client_listing.
 */

export { timesOf } from "./change_times.ts";
export { clientFilter, type ClientListing, clientListing, type ClientTable, clientTables } from "./client_listing.ts";
export {
  excerptOf,
  type Format,
  formatsOf,
  HEX_SIZE_MAX,
  isSecret,
  isSecretKey,
  SHOWN_SIZE_MAX,
  shownAs,
  shownPart,
} from "./decode_value.ts";
export { keysText, type Reader, readLease } from "./leases.ts";
export { LOAD_KINDS, LOAD_TITLES, loadCells, loadName, loadScope } from "./load_text.ts";
export { lockNamesOf, type QueueEntry, readLock, readQueue, searchedText, unlessDenied } from "./lock_queue.ts";
export { differenceOf, type Line, withChangedParts, withContext } from "./value_difference.ts";
