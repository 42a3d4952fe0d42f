/** Listening sockets of the client port, and the sniffing that tells HTTP/2 from HTTP/1.1. */

import { rmSync } from "node:fs";
import {
  type ArrivalQueue,
  type ConnectionLimitKind,
  HandshakeQueue,
  HandshakeSource,
} from "../../transport/admission/mod.ts";
import { assert } from "../../base/assert.ts";
import { concatBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { HTTP_HEADER_TIMEOUT_MS } from "../../base/limits.ts";
import type { Clock } from "../../io/clock.ts";
import {
  type ByteStream,
  type ByteStreamListener,
  type Detach,
  type Handshake,
  isSecureScheme,
  type Network,
  type StreamAcceptor,
  type StreamServer,
  type TlsServer,
} from "../../io/net.ts";
import { CLIENT_PREFACE, FRAME_HEADER_SIZE, FrameType, Setting } from "../../transport/rpc/http2/mod.ts";

/** Where to listen. */
export interface ListenUrl {
  readonly scheme: "http" | "https" | "unix" | "unixs";
  /** The URL as the operator wrote it, for messages. */
  readonly text: string;
  readonly host: string;
  readonly port: string;
  /** Path of a Unix socket; empty for others. */
  readonly path: string;
}

/** The protocols that a listener accepts. */
export type Traffic = "grpc+http" | "grpc" | "http";

export type HttpVersion = "http1" | "http2";

/**
 * Takes over connections whose protocol is known. `head` holds the bytes already read, and is valid only during the
 * call.
 */
export interface Acceptor {
  /** The queue that paces new connections. Default: each is handed over at once. */
  readonly arrivals?: ArrivalQueue;
  /** Whether to keep a gRPC client that begins with `head` from connecting (see `Sniffer.onData`). Default: never. */
  readonly turnsAway?: (head: Uint8Array) => boolean;
  serve(version: HttpVersion, stream: ByteStream, head: Uint8Array): void;
  /** Tells an HTTP/1.1 client which connection limit is reached. Default: the connection is just closed. */
  refuse?(stream: ByteStream, head: Uint8Array, limit: ConnectionLimitKind): void;
}

const CLOSES_ALL: Acceptor = { serve: (_, stream) => stream.destroy() };

/** A socket could not be opened. The text is one line with URL and reason. */
export class ListenError extends Error {
  readonly code: string;

  constructor(url: ListenUrl, code: string) {
    super(`cannot listen on ${url.text}: ${REASONS[code] ?? code}`);
    this.name = "ListenError";
    this.code = code;
  }
}

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "address already in use (is another etcd or keelson running?)",
  EACCES: "permission denied",
  EPERM: "permission denied",
  EADDRNOTAVAIL: "this machine has no such address",
  ENOTFOUND: "no such host",
  EAI_AGAIN: "no such host",
  ENOENT: "the socket's directory does not exist",
  EINVAL: "the address or socket path is not valid",
  ENAMETOOLONG: "the socket path is too long",
};

/** Without a host the server listens on all addresses, IPv4 and IPv6. */
const ALL_ADDRESSES = "::";
const DEFAULT_PORTS = { http: 80, https: 443 };

/** Provides a listener's TLS configuration. The listener chooses the ALPN protocols from its `Traffic`. */
export interface ListenerSecurity {
  server(settings: Pick<TlsServer, "protocols" | "allowsCleartext">): TlsServer;
}

/** Limits the connections of all listeners that share it: a Budget, or a ConnectionLimit. */
export interface ConnectionCounter {
  /**
   * Counts a connection until `disconnect`. Returns false if it exceeds the limit; it is then uncounted, and must be
   * closed.
   */
  tryConnect(remoteAddress: string): boolean;
  disconnect(remoteAddress: string): void;
  /** Returns the limit at which a connection was last refused. Default: "total". */
  refusedLimit?(): ConnectionLimitKind;
  /** Connections beyond the limit that a listener may keep for a moment, to tell their clients why. Default: 0. */
  readonly refusedMax?: number;
  /** Called when an admitted connection is ready for use, which with TLS is after its handshake. */
  onStream?(stream: ByteStream): void;
  /**
   * Returns the source (such as one client address) to which the handshake queue attributes an admitted connection's
   * TLS handshake, or undefined to refuse the connection. Default: all connections of a listener share one source.
   */
  handshakesOf?(remoteAddress: string, mayBeBrowser: () => boolean): HandshakeSource | undefined;
}

/** Options of a listener besides its URL. */
export interface ListenerOptions {
  readonly traffic: Traffic;
  readonly limit: ConnectionCounter;
  readonly network: Network;
  /** The TLS configuration. Without one, the listener serves only cleartext. */
  readonly security?: ListenerSecurity;
  /** Whether a listener with TLS (`security`) also accepts cleartext connections. Default: false. */
  readonly allowsCleartext?: boolean;
  /** Offers each admitted connection for another thread. See `StreamAcceptor.passOn`. Default: all are served here. */
  readonly passOn?: (listener: Listener, detach: Detach) => boolean;
}

const PROTOCOLS: Readonly<Record<Traffic, readonly string[]>> = {
  "grpc+http": ["h2", "http/1.1"],
  grpc: ["h2"],
  http: ["http/1.1"],
};

/**
 * Limits a gRPC connection's unsent bytes in the kernel, where a watch event would wait behind a large response.
 * Sending this many takes 2 ms at 1 Gbit/s.
 */
const GRPC_UNSENT_SIZE_MAX = 256 * 1024;

/**
 * A connection whose first read is larger than this skips the `ArrivalQueue`, because its input counts in the memory
 * budget only once an HTTP engine has taken it over.
 */
const QUEUED_INPUT_SIZE_MAX = 8 * 1024;

/** Milliseconds for which a connection waits for its request, if it exceeds the limit or the member does not serve. */
const REFUSED_WAIT_MS = 500;

export class Listener implements StreamAcceptor {
  readonly url: ListenUrl;
  readonly traffic: Traffic;
  readonly isSecure: boolean;
  readonly allowsCleartext: boolean;
  readonly unsentSizeMax: number | undefined;
  readonly #limit: ConnectionCounter;
  readonly #passOn: ListenerOptions["passOn"];
  readonly #handshakes = new HandshakeSource("others");
  readonly #sniffers = new Set<Sniffer>();
  /** The remote addresses of the refused connections, each with the limit that it exceeds. */
  readonly #refused = new Map<string, ConnectionLimitKind>();
  #server: StreamServer | undefined;
  #tls: TlsServer | undefined;
  #acceptor = CLOSES_ALL;
  #isClosed = false;

  private constructor(url: ListenUrl, { traffic, limit, security, allowsCleartext, passOn }: ListenerOptions) {
    this.url = url;
    this.traffic = traffic;
    this.unsentSizeMax = traffic === "http" ? undefined : GRPC_UNSENT_SIZE_MAX;
    this.isSecure = security !== undefined;
    this.allowsCleartext = security === undefined || (allowsCleartext ?? false);
    this.#limit = limit;
    this.#passOn = passOn;
  }

  /** Opens the listening socket. Until `accept` is called, it closes every incoming connection. Throws ListenError. */
  static async open(url: ListenUrl, options: ListenerOptions): Promise<Listener> {
    const { traffic, network, security } = options;
    const listener = new Listener(url, options);
    assert(!isSecureScheme(url.scheme) || listener.isSecure, "no cleartext is served where TLS was asked for");
    // Removes the socket that an earlier process left behind, as etcd does. It would block the path for ever.
    if (url.path !== "") rmSync(url.path, { force: true });
    const at = url.scheme === "http" || url.scheme === "https"
      ? { host: url.host || ALL_ADDRESSES, port: url.port === "" ? DEFAULT_PORTS[url.scheme] : Number(url.port) }
      : { path: url.path };
    try {
      listener.#tls = security?.server({ protocols: PROTOCOLS[traffic], allowsCleartext: listener.allowsCleartext });
      listener.#server = await network.listen(at, listener, listener.#tls);
    } catch (error) {
      const { code, message } = error as Error & { code?: string };
      throw new ListenError(url, code ?? message);
    }
    return listener;
  }

  /** "127.0.0.1:2379", or the path of a Unix socket. */
  get address(): string {
    return this.#server!.address;
  }

  /** Hands connections to `acceptor` from now on. */
  accept(acceptor: Acceptor): void {
    this.#acceptor = acceptor;
  }

  /** Accepts no new connections. Those handed over continue. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#server!.close();
    for (const sniffer of this.#sniffers) sniffer.stream.destroy();
  }

  admitsConnection(remoteAddress: string): boolean {
    return this.#limit.tryConnect(remoteAddress) || this.#tryKeepRefused(remoteAddress);
  }

  passOn(remoteAddress: string, detach: Detach): boolean {
    return !this.#refused.has(remoteAddress) && (this.#passOn?.(this, detach) ?? false);
  }

  /**
   * Tries to keep a connection that exceeds the connection limit, so that its client can be told why it is refused.
   * Returns whether the connection is kept.
   */
  #tryKeepRefused(remoteAddress: string): boolean {
    // Kept connections are tracked by remote address. A Unix socket keeps none, since its clients cannot be told apart.
    const isTold = this.traffic !== "grpc" && this.url.path === "" && !this.#refused.has(remoteAddress) &&
      this.#refused.size < (this.#limit.refusedMax ?? 0);
    if (isTold) this.#refused.set(remoteAddress, this.#limit.refusedLimit?.() ?? "total");
    return isTold;
  }

  /**
   * Queues a TLS handshake. A signature takes 0.5 ms with P-256 and 9 ms with RSA-4096, and all clients of a failed
   * member arrive at once.
   */
  scheduleHandshake(remoteAddress: string, clock: Clock, begin: Handshake, mayBeBrowser: () => boolean): boolean {
    let own: HandshakeSource | undefined;
    if (this.#limit.handshakesOf !== undefined && !this.#refused.has(remoteAddress)) {
      own = this.#limit.handshakesOf(remoteAddress, mayBeBrowser);
      if (own === undefined) {
        if (!this.#tryKeepRefused(remoteAddress)) return false;
        this.#limit.disconnect(remoteAddress);
      }
    }
    HandshakeQueue.of(clock).add(own ?? this.#handshakes, begin);
    return true;
  }

  /**
   * Returns an ALPN list that prefers HTTP/1.1 if the connection exceeds the connection limit, or else undefined. Over
   * HTTP/1.1, a browser can be told why it is refused. A gRPC client offers only HTTP/2.
   */
  protocolsOf(remoteAddress: string): readonly string[] | undefined {
    return this.#refused.has(remoteAddress) ? PROTOCOLS[this.traffic].toReversed() : undefined;
  }

  onStream(stream: ByteStream): void {
    const exceeded = this.#refused.get(stream.remoteAddress);
    if (this.#isClosed) {
      // The TLS handshake finished after the listener was closed, and its owner expects no more connections.
      stream.destroy();
    } else if (exceeded !== undefined) {
      setTimeout(() => stream.destroy(), REFUSED_WAIT_MS).unref();
      // HTTP/2 is closed without a response: a gRPC client tries another member only if it has not seen our SETTINGS.
      this.#sniff(stream, () => ({
        serve: (version, _, head) =>
          version === "http1" && this.#acceptor.refuse
            ? this.#acceptor.refuse(stream, head, exceeded)
            : stream.destroy(),
      }));
    } else {
      this.#tls?.opened?.(stream);
      this.#limit.onStream?.(stream);
      this.#sniff(stream, () => this.#acceptor);
    }
  }

  onStreamClosed(remoteAddress: string): void {
    this.#tls?.closed?.(remoteAddress);
    if (!this.#refused.delete(remoteAddress)) this.#limit.disconnect(remoteAddress);
  }

  #sniff(stream: ByteStream, acceptor: () => Acceptor): void {
    const sniffer = new Sniffer(stream, this.traffic, acceptor, () => this.#sniffers.delete(sniffer));
    this.#sniffers.add(sniffer);
    stream.listen(sniffer);
    if (!this.isSecure) sniffer.paceFirstRead();
  }
}

/**
 * Detects a connection's HTTP version from its first bytes, and hands the connection to the acceptor. Ends it instead
 * if the listener does not serve that protocol.
 */
class Sniffer implements ByteStreamListener {
  readonly stream: ByteStream;
  readonly #traffic: Traffic;
  /** A function, because the acceptor changes if the member starts before the first bytes arrive. */
  readonly #acceptor: () => Acceptor;
  readonly #onDone: () => void;
  #timer: ReturnType<typeof setTimeout>;
  #head: Uint8Array = EMPTY_BYTES;
  #leaveQueue: (() => void) | undefined = undefined;

  constructor(stream: ByteStream, traffic: Traffic, acceptor: () => Acceptor, onDone: () => void) {
    this.stream = stream;
    this.#traffic = traffic;
    this.#acceptor = acceptor;
    this.#onDone = onDone;
    this.#timer = setTimeout(() => stream.destroy(), HTTP_HEADER_TIMEOUT_MS);
  }

  /**
   * Delays the first read during a burst of new connections. The runtime would otherwise read thousands of uploads in
   * one iteration, and serve no other client for seconds. TLS connections are paced by the `HandshakeQueue` instead.
   */
  paceFirstRead(): void {
    const { arrivals } = this.#acceptor();
    if (arrivals === undefined || arrivals.isOpen) return arrivals?.noteReading();
    this.#wait(arrivals, () => {
      arrivals.noteReading();
      this.#timer = setTimeout(() => this.stream.destroy(), HTTP_HEADER_TIMEOUT_MS);
    });
  }

  onData(bytes: Uint8Array): void {
    const head = this.#head.length === 0 ? bytes : concatBytes([this.#head, bytes]);
    const isHttp2 = isPreface(head);
    if (isHttp2 && head.length < CLIENT_PREFACE.length) {
      this.#head = head.slice();
      return;
    }
    const { arrivals, turnsAway } = this.#acceptor();
    if (isHttp2 && turnsAway?.(head) && head.length <= QUEUED_INPUT_SIZE_MAX && !hasRequest(head)) {
      // A gRPC client sends no request before it has our SETTINGS, and until then it uses other members. Browsers and
      // probes send theirs at once.
      if (this.#head.length < CLIENT_PREFACE.length) {
        clearTimeout(this.#timer);
        this.#timer = setTimeout(() => this.stream.destroy(), REFUSED_WAIT_MS);
      }
      this.#head = head.slice();
      return;
    }
    const mayWait = this.#leaveQueue === undefined && head.length <= QUEUED_INPUT_SIZE_MAX;
    if (arrivals === undefined || arrivals.isOpen || !mayWait) return this.#handOver(head, isHttp2);
    this.#head = head.slice();
    this.#wait(arrivals, () => this.#handOver(this.#head, isHttp2));
  }

  /** Pauses the connection until the arrival queue lets it proceed. A connection is queued at most once. */
  #wait(arrivals: ArrivalQueue, proceed: () => void): void {
    clearTimeout(this.#timer);
    this.stream.pause();
    this.#leaveQueue = arrivals.add(this.stream.remoteAddress, () => {
      this.stream.resume();
      proceed();
    });
  }

  onEnd(): void {
    this.stream.destroy();
  }

  onDrain(): void {}

  onClose(): void {
    this.#done();
  }

  #handOver(head: Uint8Array, isHttp2: boolean): void {
    this.#done();
    if (this.#traffic === (isHttp2 ? "http" : "grpc")) this.stream.destroy();
    else this.#acceptor().serve(isHttp2 ? "http2" : "http1", this.stream, head);
  }

  #done(): void {
    this.#leaveQueue?.();
    clearTimeout(this.#timer);
    this.#onDone();
  }
}

/** Whether the frames that follow HTTP/2's preface in `head` include the beginning of a request. */
function hasRequest(head: Uint8Array): boolean {
  for (let at = CLIENT_PREFACE.length; at + FRAME_HEADER_SIZE <= head.length;) {
    if (head[at + 3] === FrameType.HEADERS) return true;
    at += FRAME_HEADER_SIZE + (head[at] << 16 | head[at + 1] << 8 | head[at + 2]);
  }
  return false;
}

/** Whether the SETTINGS frame that follows HTTP/2's preface in `head` begins with `Setting.SOLE_ENDPOINT`. */
export function isFromCommand(head: Uint8Array): boolean {
  const at = CLIENT_PREFACE.length + FRAME_HEADER_SIZE;
  return (head[at] << 8 | head[at + 1]) === Setting.SOLE_ENDPOINT;
}

/** Whether `head` is the beginning of HTTP/2's preface, or starts with it. */
function isPreface(head: Uint8Array): boolean {
  const size = Math.min(head.length, CLIENT_PREFACE.length);
  for (let i = 0; i < size; i++) if (head[i] !== CLIENT_PREFACE[i]) return false;
  return true;
}
