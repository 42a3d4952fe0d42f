/**
 * The rollback of one prefix, which the Keys and Namespaces screens both offer.
 *
 * Read in this order: preview, run, rollback.
 */

export { Rollback } from "./rollback.tsx";
