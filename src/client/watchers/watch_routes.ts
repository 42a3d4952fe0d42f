import { cancellationOf } from "../error.ts";
import { isTokenError } from "../login/mod.ts";
import type { WatchResponse } from "../messages/mod.ts";
import type { Watcher } from "./watcher.ts";

/** Maps the watch IDs of one stream to their watchers. */
export class WatchRoutes {
  /** The marks of the stream's cluster (base/history/marks.ts). etcd sends none. */
  marks = "";
  readonly #watchers = new Map<bigint, Watcher>();
  readonly #ids = new Map<Watcher, bigint>();
  /**
   * The watchers whose creation is not confirmed yet, in request order. An entry is undefined if its watcher has left.
   */
  readonly #asked: (Watcher | undefined)[] = [];
  readonly #onRejected: (watcher: Watcher) => void;
  readonly #keepsToken: boolean;

  /**
   * `onRejected` gets a watcher that needs another stream while others are running: the member has refused it with
   * TOO_MANY_STREAMS, or no longer accepts the stream's auth token. `keepsToken` means that the stream cannot switch to
   * a newer token.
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

  /** Stops waiting for the unconfirmed watchers, and returns them. `ask` must not be called afterwards. */
  giveUp(): (Watcher | undefined)[] {
    return this.#asked.splice(0);
  }

  /** Removes a watcher. Returns the watch ID to cancel on the server, or undefined if it has none yet. */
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
   * Routes a response of `size` bytes to its watcher. Returns a watch ID to cancel on the server, if any. Throws an
   * EtcdError if the stream needs a new token.
   */
  receive(response: WatchResponse, size: number): bigint | undefined {
    const { watch_id: id, created, canceled } = response;
    const refusal = canceled && cancellationOf(response.cancel_reason);
    const isOldToken = refusal && isTokenError(refusal);
    const isFull = refusal && refusal.reason === "TOO_MANY_STREAMS";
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
        watcher.onCreated(this, response, this.marks);
      }
      return undefined;
    }
    // The response to a progress request has the ID -1, and applies to all watchers.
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

  /** Tells each watcher on the stream that the server has sent all its events up to `revision`. */
  progress(revision: bigint): void {
    for (const watcher of this.#ids.keys()) watcher.onProgress(this, revision);
  }
}
