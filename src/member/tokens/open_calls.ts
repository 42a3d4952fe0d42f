import { loginIndexOf } from "./names.ts";

/** Closed calls are pruned when this many calls are tracked, and later at twice the count that the last prune left. */
const PRUNED_AT_MIN = 64;

/**
 * Whether a logout was applied on this member, or is only suspected because an installed snapshot included
 * logouts.
 */
export type LogoutCertainty = "applied" | "possible";

export interface TokenUse {
  readonly token: string;
  /** Ends the call after a logout. If it is absent, the call is allowed to finish. */
  readonly end?: (certainty: LogoutCertainty) => void;
}

/** A call whose end is detected by polling `isClosed`, since calls send no notification. */
export interface Closable {
  readonly isClosed: boolean;
}

/**
 * The open calls that have shown a simple token, by the index of its login. A logout thus finds its calls among
 * thousands. Uses are listed newest first, so that a handler can end its call before an interceptor does.
 */
export class OpenCalls {
  readonly #byLogin = new Map<number, Map<Closable, TokenUse>>();
  #count = 0;
  #pruneAt = PRUNED_AT_MIN;

  /** Tracks a call, unless its token is not a simple token. */
  add(call: Closable, use: TokenUse): void {
    const index = loginIndexOf(use.token);
    if (index === undefined) return;
    if (++this.#count > this.#pruneAt) this.#prune();
    this.#byLogin.set(index, (this.#byLogin.get(index) ?? new Map<Closable, TokenUse>()).set(call, use));
  }

  ofLogin(index: number): TokenUse[] {
    return [...this.#byLogin.get(index) ?? []].flatMap(([call, use]) => call.isClosed ? [] : use).reverse();
  }

  all(): TokenUse[] {
    this.#prune();
    return [...this.#byLogin.values()].flatMap((uses) => [...uses.values()].reverse());
  }

  #prune(): void {
    this.#count = 0;
    for (const [index, uses] of this.#byLogin) {
      for (const call of uses.keys()) if (call.isClosed) uses.delete(call);
      if (uses.size === 0) this.#byLogin.delete(index);
      this.#count += uses.size;
    }
    this.#pruneAt = Math.max(PRUNED_AT_MIN, 2 * this.#count);
  }
}
