/** `--listen-metrics-urls`: metrics and health on addresses of their own. */

import { Budget } from "../transport/admission/mod.ts";
import type { Network } from "../io/net.ts";
import { notFound } from "./responses.ts";
import { ConnectionLimit } from "./connection_limit.ts";
import { Http1Server } from "./http1.ts";
import type { Listener, ListenerSecurity, ListenUrl } from "./listener.ts";
import { openListeners } from "./listeners.ts";
import { type OperationsOptions, operationsResponse } from "./operations.ts";

/** Connections to `--listen-metrics-urls`; one more is closed as it comes. */
const METRICS_CONNECTIONS_MAX = 32;

export interface OperationsUrls {
  readonly network: Network;
  readonly urls: readonly ListenUrl[];
  /** For `https` and `unixs`. */
  readonly security?: ListenerSecurity;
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
  static async open({ network, urls, security }: OperationsUrls): Promise<OperationsServer> {
    const limit = new ConnectionLimit(METRICS_CONNECTIONS_MAX);
    return new OperationsServer(await openListeners([[urls, "http"]], { network, limit, security }));
  }

  /** With the ports that the system chose. */
  get addresses(): readonly string[] {
    return this.#listeners.map(({ address }) => address);
  }

  /** Until `start`, tells probes that the member is alive and not ready, and serves `metrics`. */
  reportWaiting(reason: string, metrics: string): void {
    for (const listener of this.#listeners) listener.reportWaiting(reason, metrics);
  }

  start(options: OperationsOptions): void {
    const pages = { ...options, metrics: options.operatorMetrics ?? options.metrics };
    const http1 = new Http1Server(
      {
        admits: () => false,
        fetch: async (request) => await operationsResponse(new URL(request.url).pathname, request, pages) ?? notFound(),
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
