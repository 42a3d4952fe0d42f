/** The client port: it passes the listeners' connections to native gRPC or to the HTTP application. */

import type { Condition } from "../../base/conditions/condition.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { ByteStream, Detach, Network } from "../../io/net.ts";
import { systemClock } from "../../io/system/mod.ts";
import {
  ArrivalQueue,
  Budget,
  type BudgetShare,
  type ConnectionLimitKind,
  type MemoryLimit,
} from "../../transport/admission/mod.ts";
import type { Http1Server } from "../../transport/http1/mod.ts";
import { Code, logFaultsTo, memoryErrors, RpcError, tryLater } from "../../transport/rpc/call/mod.ts";
import { GrpcRouter } from "../../transport/rpc/grpc/mod.ts";
import { Http2Server, type Http2ServerOptions } from "../../transport/rpc/http2/mod.ts";
import {
  AccessControl,
  Availability,
  type ClientAppParts,
  type ClientAppSettings,
  createClientApp,
  createRefusalApp,
  type Outage,
} from "../app/mod.ts";
import type { HttpApp } from "../exchange/mod.ts";
import { EarlyConnections } from "./early_connections.ts";
import { type AppOf, createHttp1Server, http2Handler } from "./engines.ts";
import { type Acceptor, isFromCommand, type Listener, type ListenerSecurity, type ListenUrl } from "./listener.ts";
import { openListeners } from "./listeners.ts";
import { OpenConnections } from "./open_connections.ts";
import { UnusedCertificates } from "./unused_certificates.ts";

/**
 * Options for `ClientServer.open`, which runs early, so that a port in use is found before the data directory is
 * touched.
 */
export interface ClientUrls {
  readonly network: Network;
  /** The URLs on which to listen for clients (`--listen-client-urls`). */
  readonly urls: readonly ListenUrl[];
  /** Further URLs to listen on, which serve HTTP but not native gRPC (`--listen-client-http-urls`). */
  readonly httpUrls: readonly ListenUrl[];
  /** Whether `urls` serve only gRPC. Default: true if there are `httpUrls`. */
  readonly isGrpcApart?: boolean;
  /** The TLS configuration for `https` and `unixs` URLs. */
  readonly security?: ListenerSecurity;
  /**
   * Whether a client certificate names a user, so that its client may expect to be authenticated by it: see
   * `UnusedCertificates`. Default: always false.
   */
  readonly namesUser?: (certificate: Uint8Array) => boolean;
  /** The limits on clients, including their connections. Default: a budget that limits only memory. */
  readonly budget?: Budget;
  /** Called when a connection was closed because there were too many. */
  readonly onConnectionRefused?: (remoteAddress: string) => void;
  /** On a front thread, called when a connection has closed. The core thread has admitted it, and counts it. */
  readonly onAdoptedClosed?: (remoteAddress: string) => void;
  /** Offers each admitted connection for a front thread. See `StreamAcceptor.passOn`. */
  readonly passOn?: (listener: OfferingListener, detach: Detach) => boolean;
}

/** The listener that has accepted a connection which is offered for a front thread. */
export interface OfferingListener {
  /** Its position among the listeners for TCP, in the order in which they were opened. */
  readonly position: number;
  readonly isSecure: boolean;
}

/** The settings are plain data, so they can be sent to a front thread. */
export interface ClientSettings extends ClientAppSettings {
  readonly http2?: Omit<Http2ServerOptions, "application" | "clock" | "budget">;
}

export interface ClientServerOptions extends ClientAppParts {
  readonly settings: ClientSettings;
  readonly clock: Clock;
  /** Wraps each connection before it is served. Default: the stream is served as it is. */
  readonly adopt?: (stream: ByteStream, share: BudgetShare) => ByteStream;
  /**
   * Calls `onDone` once the core thread has handled all that was relayed for this connection so far. It is set only on
   * a front thread.
   */
  readonly afterCoreTurn?: (share: BudgetShare, onDone: () => void) => void;
}

export type ClientAddress = Pick<Listener, "url" | "address" | "traffic" | "isSecure" | "allowsCleartext">;

/**
 * A stopping server keeps idle HTTP/1.1 connections open this long. A busy client may already have sent its next
 * request, and could not tell from a reset whether its write was applied. It gets a response with `Connection: close`
 * instead.
 */
const IDLE_AT_STOP_MS = 100;

const STOPPED = new RpcError(Code.UNAVAILABLE, "etcdserver: server stopped");

/** Makes this thread log memory refusals and the unexpected exceptions of its calls. */
export function logProblems(budget: Budget, log: Logger): void {
  logFaultsTo(log);
  budget.onBytesRefused = (address) =>
    log.warn("refused a client, since it or all clients hold too much memory; see --max-buffered-bytes", {
      "remote-addr": address,
      "buffered-bytes": budget.used,
      "max-buffered-bytes": budget.limit,
    });
}

export class ClientServer {
  /** The clients' budget for memory, connections and calls, which all transports share. */
  readonly budget: Budget;
  readonly connections: OpenConnections = new OpenConnections();
  readonly #early: EarlyConnections;
  readonly #stop = new AbortController();
  readonly #certificates: UnusedCertificates;
  #listeners: readonly Listener[] = [];
  #outage: Outage | undefined;
  #availability: Availability | undefined;
  #http1: Http1Server | undefined;
  #http2: Http2Server | undefined;

  private constructor(budget: Budget, certificates: UnusedCertificates) {
    this.#certificates = certificates;
    this.budget = budget;
    this.#early = new EarlyConnections(systemClock, budget);
  }

  /** Opens every socket; connections wait until `start`. Throws ListenError, with nothing left open. */
  static async open(options: ClientUrls): Promise<ClientServer> {
    const { urls, httpUrls, network, security, isGrpcApart = httpUrls.length > 0, budget = new Budget() } = options;
    const limit = {
      tryConnect: (remoteAddress: string) => {
        const isTaken = budget.tryConnect(remoteAddress);
        if (!isTaken) options.onConnectionRefused?.(remoteAddress);
        return isTaken;
      },
      disconnect: options.onAdoptedClosed ?? ((remoteAddress: string) => budget.disconnect(remoteAddress)),
      refusedLimit: () => budget.refusedConnectionLimit,
      // Refused connections use file descriptors while they are sent their error. So their number stays well below the
      // number of descriptors that the member reserves for itself.
      refusedMax: Math.min(Math.max(4, budget.connections.limit / 200), 256),
      handshakesOf: budget.handshakesOf.bind(budget),
    };
    const server = new ClientServer(budget, new UnusedCertificates(options.namesUser));
    const early = server.#early;
    const passOn = (listener: Listener, detach: Detach): boolean => {
      const position = server.#listeners.filter(({ url }) => url.path === "").indexOf(listener);
      return position >= 0 && options.passOn!({ position, isSecure: listener.isSecure }, detach);
    };
    server.#listeners = await openListeners(
      [[urls, isGrpcApart ? "grpc" : "grpc+http"], [httpUrls, "http"]],
      { network, limit, security, passOn: options.passOn && passOn },
      { serve: early.serve.bind(early), refuse: connectionRefuser(undefined, systemClock) },
    );
    return server;
  }

  /** All listeners, with the ports that the system chose. */
  get addresses(): ClientAddress[] {
    return this.#listeners.map(({ url, address, traffic, isSecure, allowsCleartext }) => {
      return { url, address, traffic, isSecure, allowsCleartext };
    });
  }

  start(options: ClientServerOptions): void {
    const { budget } = this;
    const { settings, clock, adopt = (stream) => stream } = options;
    const admitted = new WeakSet<BudgetShare>();
    const isTurningAway = (): boolean => this.#outage?.turnsAway === true;
    const turnsAway = (head: Uint8Array) => isTurningAway() && !(this.#outage!.admitsCommands && isFromCommand(head));
    logProblems(budget, options.log);
    const stopSignal = this.#stop.signal;
    const access = new AccessControl(settings);
    for (const origin of access.unusablePatterns) {
      options.log.warn('ignored an origin of --cors; "*" may only begin a host, as in https://*.example.com', {
        origin,
      });
    }
    const availability = this.#availability = new Availability(stopSignal, clock);
    availability.setOutage(this.#outage);
    const certificates = this.#certificates;
    const methods = options.methods.map((method) => certificates.explaining(method));
    const app = createClientApp({ ...settings, ...options, methods, stopSignal, access, availability });
    const refusals: Partial<Record<MemoryLimit, HttpApp>> = {};
    const appOf: AppOf = (request) => {
      request.outlet.isTurningAway = isTurningAway;
      if (request.tryAdmit()) return app;
      const { refusedLimit = "server" } = request.budget;
      return refusals[refusedLimit] ??= createRefusalApp(TOO_MANY_REQUESTS[refusedLimit], access);
    };
    const application = new GrpcRouter(options.methods, {
      clock,
      receiveMessageSizeMax: settings.maxRequestSize,
      isServing: ({ budget }) => !isTurningAway() || admitted.has(budget),
      onRequest: http2Handler(appOf, clock),
    });
    const engines = {
      http1: this.#http1 = createHttp1Server(appOf, budget, clock),
      http2: this.#http2 = new Http2Server({ ...settings.http2, application, clock, budget }),
    };
    const arrivals = new ArrivalQueue(clock);
    const acceptor: Acceptor = {
      arrivals,
      turnsAway,
      refuse: connectionRefuser(access, clock),
      serve: (version, stream, head) => {
        if (version === "http2" && stream.security === undefined && turnsAway(head)) return stream.destroy();
        const share = budget.share(stream.remoteAddress);
        if (isTurningAway() && !turnsAway(head)) admitted.add(share);
        this.connections.add(share, stream, version);
        certificates.note(share, stream.security?.certificates[0]);
        engines[version].serve(adopt(stream, share), head, share);
        arrivals.noteBegun(share.time, options.afterCoreTurn?.bind(undefined, share));
      },
    };
    for (const listener of this.#listeners) listener.accept(acceptor);
    this.#early.release(acceptor);
  }

  /**
   * Sets what probes are told until `start`: the conditions that delay the member's start, and the body of /metrics.
   */
  reportWaiting(conditions: readonly Condition[], metrics?: string): void {
    this.#early.report({ conditions, metrics });
  }

  /** Begins an outage or, with undefined, ends it. See `Availability`. It may be called before `start`. */
  setOutage(outage: Outage | undefined): void {
    this.#outage = outage;
    if (outage?.turnsAway) this.#http2?.sendAway();
    // Retire connections before ending watches, so that a client does not open its next watch on the same connection.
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
    this.#early.close();
    this.#stop.abort(STOPPED);
    await Promise.all([this.#http1?.stop(deadlineMs, IDLE_AT_STOP_MS), this.#http2?.drain(deadlineMs)]);
  }
}

const TOO_MANY_REQUESTS = memoryErrors("TOO_MANY_HTTP_REQUESTS");

const CONNECTION_LIMITS: Readonly<Record<ConnectionLimitKind, string>> = {
  total: "--max-connections, ulimit -n",
  address: "this address's share of --max-connections",
  guests: "the guests' part of --max-connections",
};

/**
 * Sends an error to connections beyond the limit. They are outside the clients' budget; the listener limits their
 * number.
 */
function connectionRefuser(access: AccessControl | undefined, clock: Clock): NonNullable<Acceptor["refuse"]> {
  const servers = new Map<ConnectionLimitKind, Http1Server>();
  return (stream, head, limit) => {
    if (!servers.has(limit)) {
      const app = createRefusalApp(tryLater("TOO_MANY_CONNECTIONS", { detail: CONNECTION_LIMITS[limit] }), access);
      servers.set(limit, createHttp1Server(() => app, new Budget(), clock));
    }
    servers.get(limit)!.serve(stream, head);
  };
}
