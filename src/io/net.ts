/**
 * The network as the engine and the services above it see it: ordered byte streams, the listening sockets they come
 * from, and HTTP exchanges (one request with its response). The real ones are in `io/system`; tests and the simulation
 * make their own.
 */

import type { Clock } from "./clock.ts";

/** Events of a byte stream. They come one at a time, never from inside a call to the stream itself. */
export interface ByteStreamListener {
  /** Bytes from the peer. They belong to the listener only until it returns. */
  onData(bytes: Uint8Array): void;
  /** The peer will send no more; it may still read. */
  onEnd(): void;
  /**
   * The bytes of a `write` that returned false have all been accepted. Its buffer is free, and writing may continue.
   */
  onDrain(): void;
  /** Called once, last, when the stream has closed in both directions. `error` is set if the close was not orderly. */
  onClose(error?: Error): void;
}

/** An ordered, reliable, bidirectional stream of bytes. */
export interface ByteStream {
  /** "127.0.0.1:41234", "[::1]:41234", or "@" for a peer on a Unix socket. */
  readonly remoteAddress: string;
  /** The result of the TLS handshake, or undefined for a cleartext stream. */
  readonly security?: StreamSecurity;
  /** Whether the stream has closed in both directions. Only a stream that can use TLS has to provide this. */
  readonly isClosed?: boolean;
  /**
   * Sets the one listener. Nothing is delivered before, and what arrived meanwhile is delivered after. Called again, it
   * hands the stream over to another listener, also from inside a call to the first.
   */
  listen(listener: ByteStreamListener): void;
  /**
   * Sends bytes to the peer. Returns true if they were accepted and the caller may reuse the buffer. After false, the
   * stream keeps the buffer, and nothing more may be written, until `onDrain`.
   */
  write(bytes: Uint8Array): boolean;
  /**
   * Call it after `write` returned false. The stream copies the unsent bytes, releases the caller's buffer, and returns
   * their number. It returns undefined if it cannot do that.
   */
  keepCopy?(): number | undefined;
  /** Sends the end of the stream after everything written; reading continues. */
  end(): void;
  /**
   * Closes the stream and drops unsent data. After `end`, bytes that the socket has accepted are still sent. `onClose`
   * follows.
   */
  destroy(): void;
  /**
   * Makes the peer see a connection reset instead of an orderly end, if the stream can (TCP). Call before `destroy`.
   */
  reset?(): void;
  /**
   * Gives up on an unreachable other side after 20 s of silence instead of 165 s, where the stream can do that (TCP).
   */
  shortenKeepAlive?(): void;
  /** Stops calls of `onData` until `resume`. */
  pause(): void;
  resume(): void;
  /**
   * Returns whether input is being throttled by something other than the listener. If so, the listener must not process
   * its buffered input until `onReleased` is called.
   */
  isHeldUntil?(onReleased: () => void): boolean;
  /** Whether input is being throttled. Unlike `isHeldUntil`, it registers no callback. */
  readonly isHeld?: boolean;
}

/** What a TLS handshake has established about a stream. */
export interface StreamSecurity {
  /** The protocol both sides agreed on (ALPN): "h2", "http/1.1"; empty: none. */
  readonly protocol: string;
  /** The host name that the client asked for; empty: it named none. */
  readonly serverName: string;
  /**
   * The certificates that the other side showed, in DER, its own first, without the root. A trusted CA has signed
   * them, unless the settings said not to verify. Empty: it showed none.
   */
  readonly certificates: readonly Uint8Array[];
  /** On a server, the `issuer` of the settings with which it has made this handshake. */
  readonly ownIssuer?: string | undefined;
}

/** Settings that both sides of a TLS connection have. Texts are PEM; a bundle of CAs is one text. */
export interface TlsSettings {
  /** This side's certificate, and its key. Both or neither. */
  readonly certificate?: string;
  readonly key?: string;
  /** Names the CA of `certificate`, for `StreamSecurity.ownIssuer`. */
  readonly issuer?: string | undefined;
  /**
   * CAs that may have signed the other side's certificate. A client without them trusts those of the system.
   */
  readonly caBundle?: string;
  readonly versionMin: TlsVersion;
  readonly versionMax: TlsVersion;
  /** OpenSSL's names, separated by colons, for TLS 1.2. Undefined: the runtime's choice. */
  readonly ciphers?: string;
  /**
   * Verifies the other side's chain in place of the runtime, and throws a TlsError to refuse it. Without it, and on
   * runtimes other than Bun, the runtime verifies against `caBundle`.
   */
  verify?(request: ChainRequest): void;
}

/** A certificate chain to verify. */
export interface ChainRequest {
  /** DER, the leaf first. */
  readonly certificates: readonly Uint8Array[];
  /** The role of the side that presented it. */
  readonly usage: "server" | "client";
  /** The name or IP address that a server's certificate must be valid for. */
  readonly host?: string;
  /** Whether the runtime's own verification accepted the chain. */
  readonly isTrustedByRuntime: boolean;
}

/** The alerts that tell the other side why its certificate was refused (RFC 8446, section 6.2). */
export type TlsAlert =
  | "handshake_failure"
  | "certificate_required"
  | "bad_certificate"
  | "certificate_revoked"
  | "certificate_expired"
  | "unknown_ca";

export type TlsVersion = "1.2" | "1.3";

/** What a client asks for in its first TLS message. */
export interface ClientHello {
  /** SNI; empty if the client calls an IP address. */
  readonly serverName: string;
  /** The protocols that the client offers by ALPN. */
  readonly protocols: readonly string[];
}

/**
 * The TLS configuration of a listening socket. The network asks for the settings again for each connection (in Deno:
 * each second), since files change; the same object means that nothing has changed.
 */
export interface TlsServer {
  /** The same socket serves clients that speak cleartext. */
  readonly allowsCleartext: boolean;
  /** A client must send a certificate that one of the CAs has signed. */
  readonly requiresCertificate: boolean;
  /** A client may send a certificate, which is then verified like a required one. */
  readonly acceptsCertificate?: boolean;
  /** Protocols offered by ALPN, the best first. */
  readonly protocols: readonly string[];
  /** Returns the current settings. If it throws, the connection is refused for that reason. */
  settings(): TlsSettings;
  /**
   * Present if the server has a second, public certificate. Returns the settings with it, or undefined if this client
   * gets `settings`. With the public settings, `requiresCertificate` still applies, but `acceptsCertificate` does not,
   * because a browser would prompt its user.
   */
  publicSettings?(hello: ClientHello): TlsSettings | undefined;
  /**
   * Offers a TCP connection for another thread, before its handshake. Returns whether it has detached the connection,
   * of which this thread's acceptor then hears no more. Only Bun on Linux can detach one.
   */
  passOn?(hello: ClientHello, detach: Detach): boolean;
  /**
   * Decides whether to admit a client whose certificate a CA has signed. Throws, or rejects, with the reason to refuse
   * it.
   */
  admit(security: StreamSecurity, remoteAddress: string): void | Promise<void>;
  /** The owner of the listener calls this with each admitted stream, which is destroyed if its certificate is revoked. */
  opened?(stream: ByteStream): void;
  /** The owner of the listener calls this when a connection has closed. */
  closed?(remoteAddress: string): void;
  /** Called for every connection that ended before its TLS handshake and `admit` had succeeded. */
  refused(remoteAddress: string, serverName: string, reason: TlsError): void;
}

/** The TLS configuration of an outgoing connection. */
export interface TlsClient {
  /** The name that the server's certificate must hold, if not the host that is connected to. */
  readonly serverName?: string;
  /** The protocols to offer by ALPN. Only Bun offers them. Default: none. */
  readonly protocols?: readonly string[];
  /** Accepts any certificate. */
  readonly skipsVerification: boolean;
  settings(): TlsSettings;
  /** Decides whether to accept the server's certificate. Throws, or rejects, with the reason to refuse it. */
  admit(security: StreamSecurity): void | Promise<void>;
  /** The owner of a lasting stream calls this with it. The stream is destroyed if the server's certificate is revoked. */
  opened?(stream: ByteStream): void;
}

/** A handshake that failed. `code` is OpenSSL's name for the reason, or "ETIMEDOUT", "ECONNRESET", "REFUSED". */
export class TlsError extends Error {
  readonly code: string;
  /** The other side's certificate in DER; undefined if it showed none. */
  readonly certificate: Uint8Array | undefined;
  /** The alert to send, if the handshake failed because this side refused a certificate. */
  readonly alert: TlsAlert | undefined;

  constructor(
    code: string,
    message: string,
    options?: ErrorOptions & Partial<Pick<TlsError, "certificate" | "alert">>,
  ) {
    super(message, options);
    this.name = "TlsError";
    this.code = code;
    this.certificate = options?.certificate;
    this.alert = options?.alert;
  }
}

/** Where a server listens. `host` is a name or an address; port 0 lets the system choose. */
export type ListenAddress =
  /**
   * With `isShared`, other processes that also set it may listen on the same port. `from` is the local address of an
   * outgoing connection; by default the system chooses it.
   */
  | { readonly host: string; readonly port: number; readonly isShared?: boolean; readonly from?: string }
  | { readonly path: string };

/**
 * Starts the server side of a TLS handshake. Calls `onRead` whenever more client bytes arrive after the ClientHello,
 * and `onEnd` on success or failure.
 */
export type Handshake = (onEnd: () => void, onRead?: () => void) => void;

/** An accepted TCP connection that is in no event loop, so that any thread of the process can adopt it. */
export interface DetachedConnection {
  readonly descriptor: number;
  /** It tells this socket from a later one that has the same descriptor. */
  readonly inode: number;
  readonly remoteAddress: string;
  /** The input that was read before the connection was detached. */
  readonly head?: Uint8Array;
}

/** Takes a new connection out of this thread's event loop. Returns undefined, and leaves it there, if it cannot. */
export type Detach = () => DetachedConnection | undefined;

/** Takes the connections of a listening socket. */
export interface StreamAcceptor {
  /**
   * Limits the unsent bytes that the kernel buffers for a TCP connection (only with Bun on Linux). By default it
   * buffers megabytes, and every later write has to wait behind them.
   */
  readonly unsentSizeMax?: number;
  /**
   * Asks whether to take a new connection from `remoteAddress`, before any TLS handshake. False drops it. Without this
   * method every connection is taken.
   */
  admitsConnection?(remoteAddress: string): boolean;
  /**
   * Offers an admitted TCP connection for another thread, before anything is read. Returns whether it has detached the
   * connection, of which the acceptor then hears no more. Only Bun on Linux calls this.
   */
  passOn?(remoteAddress: string, detach: Detach): boolean;
  /**
   * Calls `begin`, now or later, to start a TLS handshake, or returns false to drop the connection. `clock` is the
   * network's. `mayBeBrowser` inspects the ClientHello. Without this method the handshake starts at once.
   */
  scheduleHandshake?(remoteAddress: string, clock: Clock, begin: Handshake, mayBeBrowser: () => boolean): boolean;
  /**
   * Returns the ALPN protocols to offer on one connection, or undefined for those of `TlsServer.protocols`. Only Bun
   * supports this.
   */
  protocolsOf?(remoteAddress: string): readonly string[] | undefined;
  /** Takes a new stream. Listen to it, now or later, or destroy it. */
  onStream(stream: ByteStream): void;
  /** A connection from `remoteAddress` that was taken has closed, whether or not it had become a stream. */
  onStreamClosed(remoteAddress: string): void;
}

/** A listening socket. */
export interface StreamServer {
  /** "127.0.0.1:2379", "[::]:2379", or the path of a Unix socket. */
  readonly address: string;
  /** Accepts no more streams. Existing ones continue. Removes a Unix socket. */
  close(): void;
}

export interface Network {
  /**
   * Rejects with an error that has the system's `code`: "EADDRINUSE", "ENOTFOUND". Without `tls` it serves cleartext.
   */
  listen(at: ListenAddress, acceptor: StreamAcceptor, tls?: TlsServer): Promise<StreamServer>;
  /**
   * Opens a stream to a listening socket, at the first address of the host that responds. Rejects with an error that
   * has the system's `code`: "ECONNREFUSED", "ENOTFOUND", "EHOSTUNREACH"; "ETIMEDOUT" after `timeoutMs` (what connects
   * later is dropped). Nothing is read from the stream before it is listened to. With `tls` the handshake is part of
   * it, and a failed one rejects with a TlsError.
   */
  connect(to: ListenAddress, timeoutMs: number, tls?: TlsClient): Promise<ByteStream>;
  /**
   * Resolves a name to its addresses, IPv4 first; an address stands for itself. Rejects with the system's `code`:
   * "ENOTFOUND", "EAI_AGAIN".
   */
  resolve(host: string): Promise<readonly string[]>;
}

/** One header or trailer field: the name is lower case, the value has one UTF-16 unit per byte. */
export type HttpField = readonly [name: string, value: string];

/**
 * One HTTP request and its response, both streamed. The handler that is given an exchange sets its listeners before it
 * returns, or calls `pause` first.
 */
export interface HttpExchange {
  readonly method: string;
  /** "http" or "https". */
  readonly scheme: string;
  /** Host and port as the client named them; empty where it did not. */
  readonly authority: string;
  /** Path and query, undecoded: "/v3/kv/range?x=1". */
  readonly path: string;
  /** The fields without pseudo header fields, in the order received. */
  readonly headers: readonly HttpField[];
  /** The client's address: "127.0.0.1:41234", "[::1]:41234", or "@" on a Unix socket. */
  readonly remoteAddress: string;
  /** As ByteStream.security. Use this to check for TLS, because `scheme` is only the client's claim. */
  readonly security?: StreamSecurity;
  /** True once the response was sent, or the exchange was reset or lost. Writes to it are then dropped. */
  readonly isClosed: boolean;

  /** Sets the listener for chunks of the request body. `chunk` is valid only until the listener returns. */
  onData(listener: (chunk: Uint8Array) => void): void;
  /** Sets the listener that is called when the request body is complete. */
  onEnd(listener: () => void): void;
  /** Stops the delivery of the request body until `resume`; the client's flow-control window fills meanwhile. */
  pause(): void;
  resume(): void;

  /** Sends the status and the response headers, once, before any `write`. Names must be lower case. */
  respond(status: number, headers: readonly HttpField[]): void;
  /** Queues body bytes, copied before this returns. False: hold back until `onDrain`. */
  write(chunk: Uint8Array): boolean;
  /** Bytes of the response that were written and that the connection has not taken yet. */
  readonly pendingSize: number;
  onDrain(listener: () => void): void;
  /** Completes the response after what is queued. */
  end(trailers?: readonly HttpField[]): void;
  /** Aborts the exchange. The client sees a failure. */
  abort(): void;
  /** Called once if the exchange ends before `end`: the client reset it, or the connection or the server went away. */
  onAbort(listener: () => void): void;
}

/** Whether a URL with this scheme asks for TLS. */
export function isSecureScheme(scheme: string | undefined): boolean {
  return scheme === "https" || scheme === "unixs";
}

/** The address in a stream's `remoteAddress`, without port and brackets; undefined for a Unix socket. */
export function hostOfPeer(remoteAddress: string): string | undefined {
  const colon = remoteAddress.lastIndexOf(":");
  return colon < 0 ? undefined : remoteAddress.slice(0, colon).replace(/^\[|\]$/g, "");
}
