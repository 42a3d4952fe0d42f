/** Simple tokens that a member knows; the one that was used least recently is forgotten for one more, and its client logs in again. */
const SIMPLE_TOKENS_MAX = 1_000_000;
/** Milliseconds that may pass between two uses of a token that prolong its life. */
const TOKEN_RENEWAL_MS = 1000;

interface Token {
  readonly username: string;
  renewedMs: number;
}

/** Names for users who have logged in. Every member knows them; each use prolongs a token's life on the member that sees it. */
export class SimpleTokens {
  readonly #ttlMs: number;
  /** The least recently renewed one first. */
  readonly #tokens = new Map<string, Token>();

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  assign(token: string, username: string, nowMs: number): void {
    this.#dropExpired(nowMs);
    this.#tokens.set(token, { username, renewedMs: nowMs });
  }

  has(token: string): boolean {
    return this.#tokens.has(token);
  }

  /** Undefined: unknown or expired. */
  use(token: string, nowMs: number): string | undefined {
    const known = this.#tokens.get(token);
    if (known === undefined) return undefined;
    const ageMs = nowMs - known.renewedMs;
    if (ageMs >= this.#ttlMs) {
      this.#tokens.delete(token);
      return undefined;
    }
    if (ageMs >= TOKEN_RENEWAL_MS) {
      known.renewedMs = nowMs;
      this.#tokens.delete(token);
      this.#tokens.set(token, known);
    }
    return known.username;
  }

  /** The user has to log in again. */
  forgetUser(username: string): void {
    for (const [token, known] of this.#tokens) if (known.username === username) this.#tokens.delete(token);
  }

  clear(): void {
    this.#tokens.clear();
  }

  #dropExpired(nowMs: number): void {
    for (const [token, { renewedMs }] of this.#tokens) {
      if (nowMs - renewedMs < this.#ttlMs && this.#tokens.size < SIMPLE_TOKENS_MAX) return;
      this.#tokens.delete(token);
    }
  }
}
