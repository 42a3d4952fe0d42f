/** The client port: listeners in front, native gRPC and the HTTP application behind. */

import { type Condition } from "../base/conditions/condition.ts";
import { ArrivalQueue, Budget, type BudgetShare, Scheduler } from "../transport/admission/mod.ts";
import type { ByteStream, Network } from "../io/net.ts";
import type { Logger } from "../io/log.ts";
import { Code, RpcError } from "../transport/rpc/call/mod.ts";
import { GrpcRouter } from "../transport/rpc/grpc/mod.ts";
import { Http2Server, type Http2ServerOptions } from "../transport/rpc/http2/mod.ts";
import { createHttpApp, type HttpApp, type HttpAppOptions } from "./app.ts";
import { Availability, type Outage } from "./availability.ts";
import { serveExchange } from "./exchange.ts";
import { Http1Server } from "./http1.ts";
import type { Listener, ListenerSecurity, ListenUrl } from "./listener.ts";
import { openListeners } from "./listeners.ts";

/** Opens sockets early, so that a port in use is found before the data directory is touched. */
export interface ClientUrls {
  readonly network: Network;
  /** `--listen-client-urls` */
  readonly urls: readonly ListenUrl[];
  /** `--listen-client-http-urls` */
  readonly httpUrls: readonly ListenUrl[];
  /** `urls` serve gRPC only. Default: where there are `httpUrls`. */
  readonly isGrpcApart?: boolean;
  /** For `https` and `unixs`. */
  readonly security?: ListenerSecurity;
  /** What clients may take; connections beyond it are refused. Default: one with nothing but a limit on bytes. */
  readonly budget?: Budget;
  /** Called when a connection was closed because there were too many. */
  readonly onConnectionRefused?: () => void;
}

export interface ClientServerOptions extends Omit<HttpAppOptions, "stopSignal" | "availability"> {
  readonly http2?: Omit<Http2ServerOptions, "application" | "clock" | "budget">;
  /**
   * While it is false, native gRPC is not served: an error would fail its clients' writes, which they do not repeat. So calls
   * are refused unseen. Cleartext connections of HTTP/2, which only gRPC clients make, are closed as they come: clients then keep to
   * other members, as when this process had ended. Default: always true.
   */
  readonly isServing?: () => boolean;
  /** Sees each connection before it is served, and returns the stream to serve in its place. Default: the same one. */
  readonly adopt?: (stream: ByteStream, share: BudgetShare) => ByteStream;
  /** On a front thread: as `FrontRelay.afterCoreTurn`. */
  readonly afterCoreTurn?: (share: BudgetShare, onDone: () => void) => void;
}

export type ClientAddress = Pick<Listener, "url" | "address" | "traffic" | "isSecure" | "allowsCleartext">;

const STOPPED = new RpcError(Code.UNAVAILABLE, "etcdserver: server stopped");

export function logRefusedBytes(budget: Budget, log: Logger): void {
  budget.onBytesRefused = (address) =>
    log.warn("refused a client, since it or all clients hold too much memory; see --max-buffered-bytes", {
      "remote-addr": address,
      "buffered-bytes": budget.used,
      "max-buffered-bytes": budget.limit,
    });
}

export class ClientServer {
  /** Shared by all transports. */
  readonly budget: Budget;
  readonly #listeners: readonly Listener[];
  readonly #stop = new AbortController();
  #availability: Availability | undefined;
  #http1: Http1Server | undefined;
  #http2: Http2Server | undefined;

  private constructor(listeners: readonly Listener[], budget: Budget) {
    this.#listeners = listeners;
    this.budget = budget;
  }

  /** Opens every socket; connections wait until `start`. Throws ListenError, with nothing left open. */
  static async open(options: ClientUrls): Promise<ClientServer> {
    const { urls, httpUrls, network, security, isGrpcApart = httpUrls.length > 0 } = options;
    const budget = options.budget ?? new Budget();
    const limit = {
      tryConnect: (remoteAddress: string) => {
        const isTaken = budget.tryConnect(remoteAddress);
        if (!isTaken) options.onConnectionRefused?.();
        return isTaken;
      },
      disconnect: (remoteAddress: string) => budget.disconnect(remoteAddress),
      // Well within the descriptors that the limit leaves for the member's own use.
      refusedMax: Math.min(Math.max(4, budget.connections.limit / 200), 256),
      handshakesOf: budget.handshakesOf.bind(budget),
    };
    const listeners = await openListeners(
      [[urls, isGrpcApart ? "grpc" : "grpc+http"], [httpUrls, "http"]],
      { network, limit, security },
    );
    return new ClientServer(listeners, budget);
  }

  /** All listeners, with the ports that the system chose. */
  get addresses(): ClientAddress[] {
    return this.#listeners.map(({ url, address, traffic, isSecure, allowsCleartext }) => {
      return { url, address, traffic, isSecure, allowsCleartext };
    });
  }

  start(options: ClientServerOptions): void {
    const { budget } = this;
    logRefusedBytes(budget, options.log);
    const { isServing = () => true, adopt = (stream) => stream } = options;
    const availability = this.#availability = new Availability(this.#stop.signal, options.clock);
    const app: HttpApp = createHttpApp({ ...options, stopSignal: this.#stop.signal, availability });
    const router = new GrpcRouter(options.methods, {
      clock: options.clock,
      receiveMessageSizeMax: options.maxRequestSize,
      isServing,
      onRequest: (exchange, share) => void serveExchange(app, exchange, share),
    });
    const http2 = new Http2Server({ ...options.http2, application: router, clock: options.clock, budget });
    const http1 = new Http1Server(app, budget, options.clock);
    this.#http1 = http1;
    this.#http2 = http2;
    const arrivals = new ArrivalQueue(Scheduler.of(options.clock));
    const serve = (server: Http1Server | Http2Server, stream: ByteStream, head: Uint8Array): void => {
      const share = budget.share(stream.remoteAddress);
      server.serve(adopt(stream, share), head, share);
      arrivals.noteBegun(share.time, options.afterCoreTurn?.bind(undefined, share));
    };
    for (const listener of this.#listeners) {
      listener.accept({
        arrivals,
        access: app.access,
        http1: (stream, head) => serve(http1, stream, head),
        http2: (stream, head) => {
          if (isServing() || stream.security !== undefined) serve(http2, stream, head);
          else stream.destroy();
        },
      });
    }
  }

  /** See `Listener.reportWaiting`. */
  reportWaiting(conditions: readonly Condition[], metrics?: string): void {
    for (const listener of this.#listeners) listener.reportWaiting(conditions, metrics);
  }

  /** Clients of native gRPC that are connected go elsewhere, once what is in progress is done. */
  sendAway(): void {
    this.#http2?.sendAway();
  }

  /** See `Availability`. Undefined: the member serves again. */
  setOutage(outage: Outage | undefined): void {
    // Connections first, so that a client does not open its next watch on the same one.
    if (outage !== undefined) {
      const isRetired = (share: BudgetShare): boolean => this.#availability!.isRetiredBy(outage, share);
      this.#http1?.retire(isRetired);
      this.#http2?.retire(isRetired);
    }
    this.#availability?.setOutage(outage);
  }

  /** Takes no more connections, ends open streams, and gives calls in progress `deadlineMs` to complete. */
  async stop(deadlineMs: number): Promise<void> {
    for (const listener of this.#listeners) listener.close();
    this.#stop.abort(STOPPED);
    await Promise.all([this.#http1?.stop(deadlineMs), this.#http2?.drain(deadlineMs)]);
  }
}
