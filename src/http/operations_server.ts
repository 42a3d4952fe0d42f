/** `--listen-metrics-urls`: metrics and health on addresses of their own. */

import { type Condition } from "../base/conditions/condition.ts";
import { Budget } from "../transport/admission/mod.ts";
import type { Logger } from "../io/log.ts";
import type { ByteStream, Network } from "../io/net.ts";
import { notFound, redirectToClean } from "./responses.ts";
import { Http1Server } from "./http1.ts";
import type { ConnectionCounter, Listener, ListenerSecurity, ListenUrl } from "./listener.ts";
import { openListeners } from "./listeners.ts";
import { type OperationsOptions, operationsResponse } from "./operations.ts";

/** Connections to `--listen-metrics-urls`. */
const METRICS_CONNECTIONS_MAX = 32;

export interface OperationsUrls {
  readonly network: Network;
  readonly urls: readonly ListenUrl[];
  /** For `https` and `unixs`. */
  readonly security?: ListenerSecurity;
  readonly log?: Logger;
}

/**
 * At the limit a new connection replaces the oldest. Otherwise idle ones would fail the liveness probe. With TLS, a
 * connection cannot be closed before its handshake has ended or timed out.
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
 * Serves before the member takes part in its cluster, so that operators can see why it does not. Its connections and its
 * memory are not the clients': monitoring continues while those use up theirs. As in etcd it speaks HTTP/1.1 only, and to
 * any client that can reach it.
 */
export class OperationsServer {
  readonly #listeners: readonly Listener[];
  #http1: Http1Server | undefined;

  private constructor(listeners: readonly Listener[]) {
    this.#listeners = listeners;
  }

  /** Opens every socket; connections wait until `start`. Throws ListenError, with nothing left open. */
  static async open({ network, urls, security, log }: OperationsUrls): Promise<OperationsServer> {
    const limit = newestConnections(log);
    return new OperationsServer(await openListeners([[urls, "http"]], { network, limit, security }));
  }

  /** With the ports that the system chose. */
  get addresses(): readonly string[] {
    return this.#listeners.map(({ address }) => address);
  }

  /** See `Listener.reportWaiting`. */
  reportWaiting(conditions: readonly Condition[], metrics?: string): void {
    for (const listener of this.#listeners) listener.reportWaiting(conditions, metrics);
  }

  start(options: OperationsOptions): void {
    const pages = { ...options, metrics: options.operatorMetrics ?? options.metrics };
    const http1 = new Http1Server(
      {
        admits: () => false,
        fetch: async (request, { rawPath }) =>
          redirectToClean(request.method, rawPath) ??
            await operationsResponse(rawPath.split("?", 1)[0], request, pages) ?? notFound(),
      },
      new Budget(),
      options.clock,
    );
    this.#http1 = http1;
    for (const listener of this.#listeners) {
      listener.accept({
        http1: (stream, head) => http1.serve(stream, head),
        http2: (stream) => stream.destroy(),
      });
    }
  }

  /** Takes no more connections, and gives requests in progress `deadlineMs` to complete. */
  async stop(deadlineMs: number): Promise<void> {
    for (const listener of this.#listeners) listener.close();
    await this.#http1?.stop(deadlineMs);
  }
}
