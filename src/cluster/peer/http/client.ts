import { concatBytes } from "../../../base/bytes.ts";
import { PEER_HTTP_IDLE_CONNECTIONS_MAX } from "./limits.ts";
import type { Clock } from "../../../io/clock.ts";
import type { ByteStream, HttpField, Network, TlsClient } from "../../../io/net.ts";
import { dialErrorText } from "../../../io/net_error_text.ts";
import { OutputGroup } from "../../../transport/http1/mod.ts";
import { type HttpCall, type HttpCallListener, HttpError, type HttpRequest, type HttpResponse } from "./call.ts";
import { ClientCall } from "./client_call.ts";
import { ClientConnection, type ConnectionClient } from "./client_connection.ts";
import type { PeerUrl } from "./peer_url.ts";

/** How long a connection that may lead to the wrong member is still reused, which spares TLS handshakes. */
const MISDIRECTED_REUSE_MS = 5000;

export interface HttpClientOptions {
  readonly network: Network;
  readonly clock: Clock;
  /** The TLS client for "https" URLs. Without it, calls to them fail with "EPROTONOSUPPORT". */
  readonly tls?: TlsClient;
}

/** Calls HTTP/1.1 servers over connections that it keeps and uses again. */
export class HttpClient {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #outputs: OutputGroup;
  readonly #tls: TlsClient | undefined;
  /** Calls whose connection is being opened. */
  readonly #connecting = new Set<ClientCall>();
  readonly #connections = new Set<ClientConnection>();
  /** Idle connections by address, the one used last at the end. */
  readonly #idle = new Map<string, ClientConnection[]>();
  #isClosed = false;

  constructor({ network, clock, tls }: HttpClientOptions) {
    this.#network = network;
    this.#clock = clock;
    this.#outputs = new OutputGroup(clock);
    this.#tls = tls;
  }

  /** Begins a call. It never throws, and reports all results to `listener` asynchronously. */
  request(to: PeerUrl, request: HttpRequest, listener: HttpCallListener): HttpCall {
    const call = new ClientCall(to, request, listener);
    if (this.#isClosed) {
      queueMicrotask(() => call.fail("EABORTED", "the client is closed", true));
    } else if (to.scheme === "https" && this.#tls === undefined) {
      queueMicrotask(() => call.fail("EPROTONOSUPPORT", "no TLS is set up for calls to peers", true));
    } else {
      if (request.mayBeMisdirected) this.dropIdle(to, MISDIRECTED_REUSE_MS);
      const connection = request.needsNewConnection ? undefined : this.#idle.get(keyOf(to))?.pop();
      if (connection === undefined) void this.#connect(call);
      else connection.begin(call);
    }
    return call;
  }

  /**
   * Makes a call whose response is taken as a whole. Rejects with HttpError, also ("EMSGSIZE") if its body has more
   * than `sizeMax` bytes.
   */
  collect(to: PeerUrl, request: HttpRequest, sizeMax: number): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      const collector = new Collector(sizeMax, resolve, reject);
      collector.call = this.request(to, request, collector);
    });
  }

  dropIdle(to: PeerUrl, ageMsMin: number): void {
    const latestMs = this.#clock.monotonicMs() - ageMsMin;
    for (const connection of [...this.#idle.get(keyOf(to)) ?? []]) {
      if (connection.openedMs <= latestMs) connection.drop();
    }
  }

  /** Drops all connections. Calls in progress and all later calls fail with "EABORTED". */
  close(): void {
    this.#isClosed = true;
    for (const connection of [...this.#connections]) connection.fail("EABORTED", "the client is closed");
    for (const call of [...this.#connecting]) call.fail("EABORTED", "the client is closed", true);
  }

  async #connect(call: ClientCall): Promise<void> {
    const { to: { address, scheme }, request: { patience } } = call;
    this.#connecting.add(call);
    let stream: ByteStream;
    try {
      stream = await this.#network.connect(address, patience.connectMs, scheme === "https" ? this.#tls : undefined);
      stream.shortenKeepAlive?.();
      this.#tls?.opened?.(stream);
    } catch (error) {
      const reason = error as Error & { code?: string };
      call.fail(reason.code ?? "EIO", dialErrorText(address, reason), true, error);
      return;
    } finally {
      this.#connecting.delete(call);
    }
    if (call.isOver) {
      stream.destroy();
      return;
    }
    const connection = new ClientConnection(this.#forConnection(call.to), stream);
    this.#connections.add(connection);
    connection.begin(call);
  }

  #forConnection(to: PeerUrl): ConnectionClient {
    const key = keyOf(to);
    return {
      clock: this.#clock,
      outputs: this.#outputs,
      keep: (connection) => this.#keep(key, connection),
      connectionClosed: (connection) => {
        this.#connections.delete(connection);
        this.#forget(key, connection);
      },
      dropIdle: () => this.dropIdle(to, 0),
      repeat: (call) => void this.#connect(call),
    };
  }

  #keep(key: string, connection: ClientConnection): boolean {
    if (this.#isClosed) return false;
    let idle = this.#idle.get(key);
    if (idle === undefined) this.#idle.set(key, idle = []);
    if (idle.length >= PEER_HTTP_IDLE_CONNECTIONS_MAX) return false;
    idle.push(connection);
    return true;
  }

  #forget(key: string, connection: ClientConnection): void {
    const idle = this.#idle.get(key);
    const position = idle?.indexOf(connection) ?? -1;
    if (position >= 0) idle!.splice(position, 1);
    if (idle?.length === 0) this.#idle.delete(key);
  }
}

function keyOf({ scheme, address }: PeerUrl): string {
  return `${scheme} ${"path" in address ? address.path : `${address.host} ${address.port}`}`;
}

class Collector implements HttpCallListener {
  call: HttpCall | undefined;
  readonly #sizeMax: number;
  readonly #resolve: (response: HttpResponse) => void;
  readonly #reject: (error: HttpError) => void;
  readonly #chunks: Uint8Array[] = [];
  #size = 0;
  #status = 0;
  #headers: readonly HttpField[] = [];

  constructor(sizeMax: number, resolve: (response: HttpResponse) => void, reject: (error: HttpError) => void) {
    this.#sizeMax = sizeMax;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  onHead(status: number, headers: readonly HttpField[]): void {
    this.#status = status;
    this.#headers = headers;
  }

  onData(chunk: Uint8Array): void {
    this.#size += chunk.length;
    if (this.#size <= this.#sizeMax) {
      this.#chunks.push(chunk.slice());
      return;
    }
    this.call!.abort();
    this.#reject(new HttpError("EMSGSIZE", `a response of more than ${this.#sizeMax} bytes`, false));
  }

  onEnd(): void {
    this.#resolve({ status: this.#status, headers: this.#headers, body: concatBytes(this.#chunks) });
  }

  onFail(error: HttpError): void {
    this.#reject(error);
  }
}
