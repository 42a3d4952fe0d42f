/** `--listen-metrics-urls`: metrics and health on addresses of their own. */

import type { Condition } from "../../base/conditions/condition.ts";
import type { Logger } from "../../io/log.ts";
import type { ByteStream, Network } from "../../io/net.ts";
import { systemClock } from "../../io/system/mod.ts";
import { Budget } from "../../transport/admission/mod.ts";
import type { Http1Server } from "../../transport/http1/mod.ts";
import { createMetricsApp } from "../app/mod.ts";
import type { OperationsOptions } from "../routes/mod.ts";
import { EarlyConnections } from "./early_connections.ts";
import { createHttp1Server } from "./engines.ts";
import type { Acceptor, ConnectionCounter, Listener, ListenerSecurity, ListenUrl } from "./listener.ts";
import { openListeners } from "./listeners.ts";

/** The limit on connections to `--listen-metrics-urls`. */
const METRICS_CONNECTIONS_MAX = 32;

export interface OperationsUrls {
  readonly network: Network;
  readonly urls: readonly ListenUrl[];
  /** The TLS configuration for `https` and `unixs` URLs. */
  readonly security?: ListenerSecurity;
  readonly log?: Logger;
}

/**
 * Returns the connection limiter of the metrics port. At the limit, a new connection replaces the oldest, since idle
 * connections would otherwise make the liveness probe fail. With TLS, a connection cannot be closed before its
 * handshake has ended or timed out.
 */
function newestConnections(log: Logger | undefined): ConnectionCounter {
  const streams = new Map<string, ByteStream>();
  let count = 0;
  return {
    tryConnect() {
      if (count >= METRICS_CONNECTIONS_MAX) {
        log?.warn("too many connections to the metrics port; closing one", { "limit": METRICS_CONNECTIONS_MAX });
        const [oldest] = streams.values();
        if (oldest === undefined) return false;
        streams.delete(oldest.remoteAddress);
        oldest.destroy();
      }
      count++;
      return true;
    },
    onStream: (stream) => void streams.set(stream.remoteAddress, stream),
    disconnect(remoteAddress) {
      streams.delete(remoteAddress);
      count--;
    },
  };
}

/**
 * The server of the metrics port. It starts before the member joins its cluster, so that operators can see what the
 * member waits for. It has its own connection limit and memory budget, so monitoring works even when clients exhaust
 * theirs. As in etcd, it speaks only HTTP/1.1.
 */
export class OperationsServer {
  readonly #listeners: readonly Listener[];
  readonly #early: EarlyConnections;
  #http1: Http1Server | undefined;

  private constructor(listeners: readonly Listener[], early: EarlyConnections) {
    this.#early = early;
    this.#listeners = listeners;
  }

  /** Opens every socket; connections wait until `start`. Throws ListenError, with nothing left open. */
  static async open({ network, urls, security, log }: OperationsUrls): Promise<OperationsServer> {
    const limit = newestConnections(log);
    const early = new EarlyConnections(systemClock);
    return new OperationsServer(await openListeners([[urls, "http"]], { network, limit, security }, early), early);
  }

  /** The listening addresses, with the ports that the system chose. */
  get addresses(): readonly string[] {
    return this.#listeners.map(({ address }) => address);
  }

  /**
   * Sets what probes are told until `start`: the conditions that delay the member's start, and the body of /metrics.
   */
  reportWaiting(conditions: readonly Condition[], metrics?: string): void {
    this.#early.report({ conditions, metrics });
  }

  start(options: OperationsOptions): void {
    if (this.#listeners.length === 0) return;
    const app = createMetricsApp(options);
    const http1 = this.#http1 = createHttp1Server(() => app, new Budget(), options.clock);
    const acceptor: Acceptor = { serve: (_, stream, head) => http1.serve(stream, head) };
    for (const listener of this.#listeners) listener.accept(acceptor);
    this.#early.release(acceptor);
  }

  /** Takes no more connections, and gives requests in progress `deadlineMs` to complete. */
  async stop(deadlineMs: number): Promise<void> {
    for (const listener of this.#listeners) listener.close();
    this.#early.close();
    await this.#http1?.stop(deadlineMs);
  }
}
