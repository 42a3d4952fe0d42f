import { latin1 } from "../../base/bytes.ts";

/** One call's claim to a key in the queue of a lock or an election. */
export interface QueueClaim extends Disposable {
  /** The call has made or found the key: all earlier calls lose their claims. */
  confirm(): void;
  /**
   * Runs `remove` unless a later call has taken over the key. While a later call's transaction is in flight, it waits for the
   * outcome: that transaction would find the key and report the lock as held just before the key is deleted.
   */
  giveUp(remove: () => Promise<unknown>): Promise<void>;
}

/** Resolves when its call has confirmed the claim or ended. */
type Decision = PromiseWithResolvers<void>;

/**
 * A client that loses its connection asks again with the same lease, and takes over the key of its first call. This member
 * may notice the loss only afterwards. If the first call then deleted the key, two clients would hold the lock.
 */
export class QueueClaims {
  /** By key, in the order in which the calls came. */
  readonly #claims = new Map<string, Set<Decision>>();
  readonly #removals = new Map<string, Promise<void>>();

  /** Resolves when the deletion of the key that is in flight has ended, also with an error. */
  removalOf(key: Uint8Array): Promise<void> | undefined {
    return this.#removals.get(latin1(key));
  }

  async #remove(name: string, remove: () => Promise<unknown>): Promise<void> {
    const removal = remove();
    this.#removals.set(name, Promise.allSettled([removal]).then(() => void this.#removals.delete(name)));
    await removal;
  }

  add(key: Uint8Array): QueueClaim {
    const name = latin1(key), claims = this.#claims.get(name) ?? new Set();
    const own: Decision = Promise.withResolvers();
    this.#claims.set(name, claims.add(own));
    return {
      confirm() {
        own.resolve();
        if (!claims.has(own)) return;
        for (const earlier of claims) {
          if (earlier === own) return;
          claims.delete(earlier);
        }
      },
      giveUp: async (remove) => {
        while (claims.has(own)) {
          // A later claim that was confirmed would have removed this one, so the last one is still undecided.
          const last = [...claims].at(-1)!;
          if (last === own) return await this.#remove(name, remove);
          await last.promise;
        }
      },
      [Symbol.dispose]: () => {
        own.resolve();
        if (claims.delete(own) && claims.size === 0) this.#claims.delete(name);
      },
    };
  }
}
