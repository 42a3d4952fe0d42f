import { type Condition, conditionOf } from "../../base/conditions/condition.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { ProviderUnavailableError } from "../../io/tokens.ts";
import { readKeySet } from "./key_set.ts";
import type { VerificationKey } from "./keys.ts";

/** The age at which the provider's keys are reloaded, and the minimum interval between two attempts. */
export const PROVIDER_KEYS_AGE_MS = 300_000;
export const PROVIDER_PAUSE_MS = 5000;
/** How long, and how many, tokens wait for the next load. Any client can forge a token with an unknown key ID. */
export const PROVIDER_WAIT_MS = 5000;
export const PROVIDER_WAITERS_MAX = 256;
/** The pause ends this much earlier if a token waits, so that the load fits into PROVIDER_WAIT_MS. */
export const PROVIDER_LOAD_MS = 2000;
/** While the provider keeps failing, the server log reports that at this interval. */
export const PROVIDER_WARNING_MS = 300_000;

export interface ProviderKeysParts {
  /** A timer is always pending on this clock, so the clock must cancel its timers when the member stops. */
  readonly clock: Clock;
  readonly log: Logger;
  /** Reads the JSON Web Key Set that the provider has now. */
  readonly load: () => Promise<string>;
}

/**
 * An identity provider's keys. A timer reloads them, so that a withdrawn key stops working even on an idle member.
 * While the provider is unreachable, its previous keys stay valid.
 */
export class ProviderKeys {
  readonly #parts: ProviderKeysParts;
  #text = "";
  #keys: readonly VerificationKey[] = [];
  /** The keys before the last change. */
  #previous: readonly VerificationKey[] = [];
  #isLoading = false;
  /** Each function resumes one call of `refresh`. */
  readonly #waiters = new Set<() => void>();
  /** The tokens that wait for the end of the pause. Many calls may have the same one. */
  readonly #newTokens = new Set<string>();
  #warnedMs = -Infinity;
  #endedMs = -Infinity;
  #hasFailed = false;
  #reload: Timer | undefined;

  /** Starts loading the identity provider's keys at once, so that the server log soon shows whether it is reachable. */
  constructor(parts: ProviderKeysParts) {
    this.#parts = parts;
    void this.#load();
  }

  /** The last attempt to read the keys has failed. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  get conditions(): Condition[] {
    if (!this.#hasFailed) return this.#isEmpty ? [conditionOf("OIDC_KEYS_EMPTY")] : [];
    return [conditionOf(this.current.length === 0 ? "OIDC_KEYS_MISSING" : "OIDC_KEYS_STALE")];
  }

  /** The provider has published a set without a usable key. */
  get #isEmpty(): boolean {
    return this.#text !== "" && this.#keys.length === 0;
  }

  /** The current keys. It returns the same array until they change. */
  get current(): readonly VerificationKey[] {
    return this.#keys;
  }

  /** Whether a key ID is neither current nor withdrawn. */
  isNew(keyId: string): boolean {
    return ![...this.#keys, ...this.#previous].some(({ id }) => id === keyId);
  }

  /**
   * Reloads the keys. Within PROVIDER_PAUSE_MS of the last attempt it returns the cached keys instead, since any client
   * can forge tokens that seem to need new keys. With `newToken`, whose key ID is unknown, it waits for the next load,
   * unless the provider is failing. Rejects with a ProviderUnavailableError if the wait exceeds one of its limits.
   */
  async refresh(newToken?: string): Promise<readonly VerificationKey[]> {
    const { clock } = this.#parts;
    const pauseMs = this.#endedMs + PROVIDER_PAUSE_MS - clock.monotonicMs();
    if (!this.#isLoading && pauseMs > 0) {
      if (newToken === undefined || this.#hasFailed) return this.#keys;
      if (this.#newTokens.size < PROVIDER_WAITERS_MAX) this.#newTokens.add(newToken);
      if (!this.#newTokens.has(newToken)) throw new ProviderUnavailableError();
      if (this.#waiters.size === 0) this.#loadAfter(Math.max(0, pauseMs - PROVIDER_LOAD_MS));
    } else if (!this.#isLoading) void this.#load();
    return await new Promise((resolve, reject) => {
      const resume = () => {
        timer.cancel();
        resolve(this.#keys);
      };
      const timer = clock.after(PROVIDER_WAIT_MS, () => {
        this.#waiters.delete(resume);
        reject(new ProviderUnavailableError());
      });
      this.#waiters.add(resume);
    });
  }

  #loadAfter(delayMs: number): void {
    this.#reload?.cancel();
    this.#reload = this.#parts.clock.after(delayMs, () => void this.#load());
  }

  async #load(): Promise<void> {
    const { clock, log, load } = this.#parts;
    this.#isLoading = true;
    this.#reload?.cancel();
    try {
      const text = await load();
      if (text !== this.#text || this.#hasFailed) {
        if (text !== this.#text) {
          const keys = readKeySet(text);
          this.#previous = this.#keys;
          this.#keys = keys;
        }
        this.#text = text;
        if (this.#keys.length === 0) log.warn("the OIDC key set has no usable signing key; refusing every OIDC token");
        else log.info("loaded the OIDC signing keys", { "key-ids": this.#keys.map(({ id }) => id) });
      }
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed || clock.monotonicMs() - this.#warnedMs >= PROVIDER_WARNING_MS) {
        this.#warnedMs = clock.monotonicMs();
        log.warn("cannot load the OIDC signing keys; keeping the previous keys, even if withdrawn", {
          "keys-in-force": this.#keys.length,
          error,
        });
      }
      this.#hasFailed = true;
    }
    this.#endedMs = clock.monotonicMs();
    this.#isLoading = false;
    this.#loadAfter(this.#hasFailed || this.#isEmpty ? PROVIDER_PAUSE_MS : PROVIDER_KEYS_AGE_MS);
    for (const resume of this.#waiters) resume();
    this.#waiters.clear();
    this.#newTokens.clear();
  }
}
