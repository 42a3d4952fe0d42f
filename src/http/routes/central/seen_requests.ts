/** How many of the most recent idempotency keys are remembered. */
export const SEEN_REQUESTS_MAX = 16_384;

/**
 * Detects repeated requests by their `idempotency-key`. When a connection is lost before the response, browsers (and
 * Deno) silently resend the request, even a write. So pages set this header on requests that must not execute twice.
 */
export class SeenRequests {
  readonly #keys = new Set<string>();

  /** Records `key`. Returns false if an earlier request had the same key. */
  claim(key: string): boolean {
    if (this.#keys.has(key)) return false;
    this.#keys.add(key);
    if (this.#keys.size > SEEN_REQUESTS_MAX) {
      const [oldest] = this.#keys;
      this.#keys.delete(oldest);
    }
    return true;
  }
}
