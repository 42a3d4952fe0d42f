/** Requests remembered by the key that their clients gave them, so that none is executed twice. */
export const SEEN_REQUESTS_MAX = 16_384;

/**
 * Tells requests that have come before, by their `idempotency-key`. When a connection is lost before the response, browsers
 * (and Deno) send a request again by themselves, also one that writes, and tell no page. So pages name those requests that
 * must not be executed twice.
 */
export class SeenRequests {
  readonly #keys = new Set<string>();

  /** Records `key`. False: an earlier request has claimed it. */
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
