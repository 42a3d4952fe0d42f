/** Watchers that share one stream. If the stream is lost, they resume on a new one at any endpoint that responds. */

import { CLIENT_RETRY_MS } from "../../base/limits.ts";
import { Backoff } from "../../base/time/backoff.ts";
import { ABANDONED, type Endpoints, SUSPICION_MS } from "../failover/mod.ts";
import { EtcdError, isFromLearner, isInterruption, isMomentary, isWrongProtocol } from "../error.ts";
import { isTokenError, type Login, TokenOutage } from "../login/mod.ts";
import { type Headers, REQUIRES_LEADER, type Transport } from "../transport.ts";
import { openWatchStream, type WatchStream, type WatchStreamListener } from "./watch_stream.ts";
import type { Watcher, WatcherOwner } from "./watcher.ts";
import { pause } from "../waiting.ts";

/** Longest pause between attempts to reach a server, in steps of `CLIENT_RETRY_MS`. */
const PAUSE_STEPS_MAX = 20;

export type GroupParent = Pick<WatchStreamListener, "change"> & Pick<WatcherOwner, "follow">;

/** A group closes its stream when its last watcher leaves. */
export class WatchGroup implements WatcherOwner {
  readonly watchers = new Set<Watcher>();
  /** False once the stream has rejected a new watcher, for example for an expired token. Existing watchers continue. */
  takesWatchers = true;
  readonly #endpoints: Endpoints;
  readonly #login: Login;
  readonly #parent: GroupParent;
  readonly #emptied = new AbortController();
  #stream: WatchStream | undefined;
  /**
   * How long a new stream waits for a silent member. It doubles with each abandoned stream, so that a slow cluster gets
   * time to respond.
   */
  #patienceMs = SUSPICION_MS;

  constructor(endpoints: Endpoints, login: Login, parent: GroupParent) {
    this.#endpoints = endpoints;
    this.#login = login;
    this.#parent = parent;
    // `#run` rejects when the group becomes empty, which is its normal end.
    this.#run().catch(() => {});
  }

  follow(watcher: Watcher): void {
    this.watchers.add(watcher);
    this.#stream?.follow(watcher);
  }

  leave(watcher: Watcher): void {
    this.watchers.delete(watcher);
    if (this.watchers.size > 0) return this.#stream?.leave(watcher);
    this.#stream?.cancel();
    this.#emptied.abort();
  }

  requestProgress(): void {
    this.#stream?.requestProgress();
  }

  async #run(): Promise<never> {
    const { signal } = this.#emptied;
    const backoff = new Backoff(CLIENT_RETRY_MS, PAUSE_STEPS_MAX * CLIENT_RETRY_MS);
    let refusals = 0;
    let outage: TokenOutage | undefined;
    while (true) {
      let { transport } = this.#endpoints;
      let headers: Headers = [];
      try {
        headers = await this.#login.headers(signal, 0);
        await this.#endpoints.reach(signal);
        ({ transport } = this.#endpoints);
        signal.throwIfAborted();
        await this.#hold(transport, [...headers, ...REQUIRES_LEADER], () => {
          backoff.reset();
          refusals = 0;
          outage = undefined;
          this.#patienceMs = SUSPICION_MS;
        });
      } catch (reason) {
        signal.throwIfAborted();
        for (const watcher of this.watchers) watcher.onInterrupted();
        const error = reason instanceof EtcdError
          ? reason
          : new EtcdError("INTERNAL", String(reason), { cause: reason });
        if (error.cause === ABANDONED) this.#patienceMs *= 2;
        outage ??= new TokenOutage(this.#login);
        const isTolerated = outage.tolerates(error);
        if (this.#login.renews(error, headers, refusals)) refusals++;
        else if (isTolerated) {
          // The member that has refused the token may be misconfigured.
          if (isTokenError(error)) this.#endpoints.moveOn(transport, error);
          await this.#awaitToken(outage, error);
          continue;
        } else {
          this.#endpoints.moveOn(transport, error);
          for (const watcher of this.watchers) this.#endIfHopeless(watcher, error);
        }
        await pause(Math.max(backoff.next(), error.retryAfterMs ?? 0), signal);
      }
    }
  }

  /**
   * Pauses after the token function has failed. Only established watchers wait. A new one fails as a request does, and
   * must not be delayed by the pause, so it gets another group.
   */
  async #awaitToken(outage: TokenOutage, error: EtcdError): Promise<void> {
    for (const watcher of this.watchers) if (!watcher.isEstablished) watcher.fail(error);
    this.#emptied.signal.throwIfAborted();
    this.takesWatchers = false;
    await outage.pause(this.#emptied.signal);
    this.takesWatchers = true;
  }

  /** Opens a watch stream and puts this group's watchers on it. Rejects with the EtcdError that ends the stream. */
  #hold(transport: Transport, headers: Headers, onAlive: () => void): Promise<never> {
    return new Promise((_, reject) => {
      const stream = this.#stream = openWatchStream(transport, headers, {
        patienceMs: () => this.#patienceMs,
        expectsHeartbeats: this.#endpoints.expectsHeartbeats,
        onAlive,
        change: this.#parent.change,
        onRejected: (watchers) => {
          this.takesWatchers = false;
          for (const watcher of watchers) if (watcher !== undefined) this.#parent.follow(watcher);
        },
        onEnd: (error) => {
          this.#stream = undefined;
          this.takesWatchers = true;
          reject(error);
        },
      });
      for (const watcher of this.watchers) stream.follow(watcher);
    });
  }

  /**
   * Fails a watcher if retrying cannot help. A watcher that has begun waits out any outage, while a new one gives up
   * after the connect timeout.
   */
  #endIfHopeless(watcher: Watcher, error: EtcdError): void {
    const isOfEndpoint = watcher.waitsForReady
      ? isInterruption(error) || !isRefusal(error)
      : isMomentary(error) || isFromLearner(error) || isWrongProtocol(error);
    if (!isOfEndpoint && error.status !== "INTERNAL") watcher.fail(error);
    else if (watcher.requiresLeader && error.reason === "NO_LEADER") watcher.fail(error);
    else if (!watcher.waitsForReady && this.#endpoints.isGivenUp(error, watcher.openedMs)) watcher.fail(error);
  }
}

/**
 * Whether the watch itself was refused. A member's errors have a reason, and count as refusals. A proxy's errors have
 * only a status, and count only if it is UNAUTHENTICATED.
 */
function isRefusal({ status, reason }: EtcdError): boolean {
  return reason !== status || status === "UNAUTHENTICATED";
}
