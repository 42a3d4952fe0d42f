/** Credentials are renewed this long before they expire, and this often if they name no expiry (a file may change). */
const RENEWAL_MS = 300_000;
/** The pause between renewals while the old credentials are still valid. */
const RENEWAL_PAUSE_MS = 15_000;

/** Keeps credentials and renews them. A renewal that fails leaves the old ones in use until they expire. */
export class CredentialCache<Credentials extends { readonly expiration?: Date }> {
  readonly #load: () => Promise<Credentials>;
  readonly #nowMs: () => number;
  #known: Credentials | undefined;
  #renewAtMs = 0;
  #renewal: Promise<Credentials> | undefined;

  constructor(load: () => Promise<Credentials>, nowMs: () => number = Date.now) {
    this.#load = load;
    this.#nowMs = nowMs;
  }

  /**
   * Returns the cached credentials, after renewing them if that is due. Rejects with the error of `load` if loading
   * fails and no valid credentials remain.
   */
  get(): Promise<Credentials> {
    const valid = this.#valid();
    if (valid !== undefined && this.#nowMs() < this.#renewAtMs) return Promise.resolve(valid);
    return this.#renewal ??= this.#renew().finally(() => this.#renewal = undefined);
  }

  /** Makes the next `get` load the credentials again. Called when the object store has rejected them. */
  invalidate(): void {
    this.#renewAtMs = 0;
  }

  #valid(): Credentials | undefined {
    return this.#nowMs() < (this.#known?.expiration?.getTime() ?? Infinity) ? this.#known : undefined;
  }

  async #renew(): Promise<Credentials> {
    try {
      this.#known = await this.#load();
    } catch (error) {
      const valid = this.#valid();
      if (valid === undefined) throw error;
      this.#renewAtMs = this.#nowMs() + RENEWAL_PAUSE_MS;
      return valid;
    }
    const nowMs = this.#nowMs();
    const expiresMs = this.#known.expiration?.getTime();
    this.#renewAtMs = expiresMs === undefined
      ? nowMs + RENEWAL_MS
      : Math.max(expiresMs - RENEWAL_MS, nowMs + RENEWAL_PAUSE_MS);
    return this.#known;
  }
}
