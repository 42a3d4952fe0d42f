/** Signed tokens that were verified and are remembered, and their length; of more, and of longer ones, each use is verified again. */
const JWT_KNOWN_MAX = 10_000;
const JWT_KNOWN_SIZE_MAX = 4096;

/**
 * What verified tokens say, since most calls come with one that was seen before. `keys` are those that verify tokens now, the
 * same object while they are the same: with others every token has to be verified again.
 */
export class KnownTokens<Claims extends { readonly untilMs: number }> {
  /** The oldest first. */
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
