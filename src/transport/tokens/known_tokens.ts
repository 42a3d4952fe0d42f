/** How many verified tokens are cached, and the longest that is cached. Other tokens are verified at each use. */
const JWT_KNOWN_MAX = 10_000;
const JWT_KNOWN_SIZE_MAX = 4096;

/**
 * Caches the claims of verified tokens, since most calls reuse a token. The `keys` argument is the current set of
 * verification keys, compared by identity. When it changes, the cache is cleared.
 */
export class KnownTokens<Claims extends { readonly untilMs: number }> {
  /** The claims by token, oldest first. */
  readonly #claims = new Map<string, Claims>();
  #keys: unknown;

  get(token: string, keys: unknown, nowMs: number): Claims | undefined {
    this.#follow(keys);
    const claims = this.#claims.get(token);
    if (claims === undefined || nowMs < claims.untilMs) return claims;
    this.#claims.delete(token);
    return undefined;
  }

  add(token: string, keys: unknown, claims: Claims): void {
    this.#follow(keys);
    if (token.length > JWT_KNOWN_SIZE_MAX) return;
    if (this.#claims.size >= JWT_KNOWN_MAX) this.#claims.delete(this.#claims.keys().next().value!);
    this.#claims.set(token, claims);
  }

  #follow(keys: unknown): void {
    if (keys === this.#keys) return;
    this.#claims.clear();
    this.#keys = keys;
  }
}
