/** What the product prints or logs when something has happened that no fault of its environment excuses. */

/** A broken invariant or a programming error, also where the product catches it and continues. */
export const FAULT_TEXT =
  /a fault in this program|assertion failed: | is not an object \(evaluating| is not a function\b/;

export const QUARANTINE_TEXT = /\b(?:is|was) in quarantine\b/;
