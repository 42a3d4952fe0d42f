import { clientAddress } from "../../transport/admission/mod.ts";

/** The call for which a password is hashed. */
export interface PasswordClient {
  /** Address and port of its connection. */
  readonly peer: string;
  readonly isClosed: boolean;
  onCancel(listener: () => void): void;
}

/** Ends a wait: true if it is the waiter's turn, false if its call was canceled. */
type Waiter = (isDue: boolean) => void;

/**
 * Limits how many passwords are hashed at once. The others wait: client addresses take turns, and so do the connections
 * of one address, which may be a proxy. The queue needs no limit of its own, since each waiter is an open call that
 * counts in its client's budget.
 */
export class PasswordQueue {
  /** The waiters by address and connection, in round-robin order. No nested map or set is empty. */
  readonly #waiters = new Map<string, Map<string, Set<Waiter>>>();
  #freeCount: number;

  constructor(concurrency: number) {
    this.#freeCount = concurrency;
  }

  /** Waits for a free hashing slot, and runs `work` in it. Returns undefined if the call was canceled before that. */
  async run<Result>(client: PasswordClient, work: () => Promise<Result>): Promise<Result | undefined> {
    if (client.isClosed) return undefined;
    if (this.#freeCount > 0) this.#freeCount--;
    else if (!await this.#wait(client)) return undefined;
    try {
      return await work();
    } finally {
      this.#passOn();
    }
  }

  #wait(client: PasswordClient): Promise<boolean> {
    const { peer } = client;
    const address = clientAddress(peer);
    const connections = this.#waiters.get(address) ?? new Map<string, Set<Waiter>>();
    const waiters = connections.get(peer) ?? new Set<Waiter>();
    this.#waiters.set(address, connections.set(peer, waiters));
    return new Promise((resolve) => {
      const waiter: Waiter = (isDue) => {
        if (!waiters.delete(waiter)) return;
        if (waiters.size === 0) connections.delete(peer);
        if (connections.size === 0) this.#waiters.delete(address);
        resolve(isDue);
      };
      waiters.add(waiter);
      client.onCancel(() => waiter(false));
    });
  }

  #passOn(): void {
    if (this.#waiters.size === 0) return void this.#freeCount++;
    const [waiter] = rotate(rotate(this.#waiters));
    waiter(true);
  }
}

/** Moves the first entry to the end, and returns its value. */
function rotate<Value>(map: Map<string, Value>): Value {
  const [[key, value]] = map;
  map.delete(key);
  map.set(key, value);
  return value;
}
