import { type Condition, conditionOf } from "../../base/conditions/condition.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { readKeySet } from "./key_set.ts";
import type { VerificationKey } from "./keys.ts";

/** The age at which the provider's keys are reloaded, and the minimum interval between two attempts. */
export const PROVIDER_KEYS_AGE_MS = 300_000;
export const PROVIDER_PAUSE_MS = 5000;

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
  #loading: Promise<readonly VerificationKey[]> | undefined;
  #endedMs = -Infinity;
  #hasFailed = false;
  #reload: Timer | undefined;

  /** Starts loading the identity provider's keys at once, so that the server log soon shows whether it is reachable. */
  constructor(parts: ProviderKeysParts) {
    this.#parts = parts;
    void this.refresh();
  }

  /** The last attempt to read the keys has failed. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  get conditions(): Condition[] {
    if (!this.#hasFailed) return [];
    return [conditionOf(this.current.length === 0 ? "OIDC_KEYS_MISSING" : "OIDC_KEYS_STALE")];
  }

  /** The current keys. It returns the same array until they change. */
  get current(): readonly VerificationKey[] {
    return this.#keys;
  }

  /**
   * Reloads the keys. Within PROVIDER_PAUSE_MS of the last attempt it returns the cached keys instead, since any client
   * can forge tokens that seem to need new keys.
   */
  refresh(): Promise<readonly VerificationKey[]> {
    if (this.#loading !== undefined) return this.#loading;
    if (this.#parts.clock.monotonicMs() - this.#endedMs < PROVIDER_PAUSE_MS) return Promise.resolve(this.#keys);
    return this.#loading = this.#load();
  }

  async #load(): Promise<readonly VerificationKey[]> {
    const { clock, log, load } = this.#parts;
    this.#reload?.cancel();
    try {
      const text = await load();
      if (text !== this.#text) {
        this.#keys = readKeySet(text);
        this.#text = text;
        log.info("loaded the OIDC signing keys", { "key-ids": this.#keys.map(({ id }) => id) });
      }
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      log.warn("cannot load the OIDC signing keys; keeping the previous keys", {
        "keys-in-force": this.#keys.length,
        error,
      });
    }
    this.#endedMs = clock.monotonicMs();
    this.#loading = undefined;
    this.#reload = clock.after(this.#hasFailed ? PROVIDER_PAUSE_MS : PROVIDER_KEYS_AGE_MS, () => {
      this.#loading = this.#load();
    });
    return this.#keys;
  }
}
