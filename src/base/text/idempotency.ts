/** The headers by which a request that `fetch` resends is executed only once (frozen: on the wire). */

export const IDEMPOTENCY_KEY = "idempotency-key";

/**
 * A member's response to a request with a key has this header. A later key that begins with its value is checked by
 * that member's process, whichever member the request reaches.
 */
export const IDEMPOTENCY_PREFIX = "idempotency-prefix";

/**
 * A client uses a prefix for this long after its response. A write whose prefix names a process that has ended fails
 * with an unknown outcome, so a stopping member outlives its prefixes.
 */
export const PREFIX_AGE_MS_MAX = 2000;
