import { refusalOf } from "../error.ts";
import { isTokenError } from "../login.ts";
import type { WatchResponse } from "../messages/mod.ts";
import type { Watcher } from "./watcher.ts";

/** Which watcher has which id on one stream. */
export class WatchRoutes {
  readonly #watchers = new Map<bigint, Watcher>();
  readonly #ids = new Map<Watcher, bigint>();
  /** Requested and not yet confirmed, in the order in which servers respond. Undefined if it has been closed. */
  readonly #asked: (Watcher | undefined)[] = [];
  readonly #onRejected: (watcher: Watcher) => void;
  readonly #keepsToken: boolean;

  /**
   * `onRejected` gets a watcher that needs another stream while others are running: the member is full, or the stream's token
   * is old. `keepsToken`: the stream cannot use a newer one.
   */
  constructor(onRejected: (watcher: Watcher) => void, keepsToken: boolean) {
    this.#onRejected = onRejected;
    this.#keepsToken = keepsToken;
  }

  get isWaiting(): boolean {
    return this.#asked.length > 0;
  }

  ask(watcher: Watcher): void {
    this.#asked.push(watcher);
  }

  /** Stops waiting for the watchers that were asked for, and returns them. No further one may be asked for. */
  giveUp(): (Watcher | undefined)[] {
    return this.#asked.splice(0);
  }

  /** Returns the id that the server should forget. Undefined: it has given none yet. */
  remove(watcher: Watcher): bigint | undefined {
    const id = this.#ids.get(watcher);
    if (id === undefined) {
      const index = this.#asked.indexOf(watcher);
      if (index >= 0) this.#asked[index] = undefined;
      return undefined;
    }
    this.#ids.delete(watcher);
    this.#watchers.delete(id);
    return id;
  }

  /**
   * Passes a response on, whose message had `size` bytes. Returns an id that the server should forget. Throws an EtcdError
   * where the stream needs another token.
   */
  receive(response: WatchResponse, size: number): bigint | undefined {
    const { watch_id: id, created, canceled } = response;
    const refusal = canceled && refusalOf(response.cancel_reason);
    const isOldToken = refusal && isTokenError(refusal), isFull = refusal && refusal.reason === "TOO_MANY_STREAMS";
    if (created && this.#ids.size > 0 && (isFull || isOldToken && this.#keepsToken)) {
      const watcher = this.#asked.shift();
      if (watcher !== undefined) this.#onRejected(watcher);
      return undefined;
    }
    if (isOldToken) throw refusal;
    if (created) {
      const watcher = this.#asked.shift();
      if (canceled) watcher?.onCanceled(response);
      else if (watcher === undefined) return id;
      else {
        this.#watchers.set(id, watcher);
        this.#ids.set(watcher, id);
        watcher.onCreated(this, response);
      }
      return undefined;
    }
    // The response to a request about progress is for all.
    if (id === -1n) {
      for (const watcher of this.#ids.keys()) watcher.onResponse(this, response, 0);
      return undefined;
    }
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return undefined;
    if (!canceled) {
      watcher.onResponse(this, response, size);
    } else {
      this.remove(watcher);
      watcher.onCanceled(response);
    }
    return undefined;
  }

  /** Everything up to `revision` has been sent to all watchers. */
  progress(revision: bigint): void {
    for (const watcher of this.#ids.keys()) watcher.onProgress(this, revision);
  }
}
