/** What the product prints or logs when something has happened that no fault of its environment excuses. */

/** The messages of JavaScriptCore's own errors. A log field or a response has only the message, without the type. */
const ENGINE_TEXTS = [
  / is not (?:an object \(evaluating|a function\b|a constructor\b|defined\b)/,
  /Cannot destructure|Spread syntax requires|' before initialization|Maximum call stack size/,
  /[Oo]ut of bounds|out of range of buffer|outside buffer bounds|length cannot be negative|Array length must be/,
  /Invalid mix of BigInt|in ToBigInt operation|Not an integer|Invalid Date/,
];

/** A broken invariant or a programming error, also where the product catches it and continues. */
export const FAULT_TEXT = new RegExp(
  ["a fault in this program", "assertion failed: ", "Bun has crashed", ...ENGINE_TEXTS.map(({ source }) => source)]
    .join("|"),
);

export const QUARANTINE_TEXT = /\b(?:is|was) in quarantine\b/;
