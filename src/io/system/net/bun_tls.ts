/** Performs server and client TLS handshakes on Bun's sockets. A successful one yields a `BunStream`. */

import { writeSync } from "node:fs";
import { concatBytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { HTTP_HEADER_TIMEOUT_MS } from "../../../base/limits.ts";
import { TLS_HANDSHAKE_TIMEOUT_MS } from "./limits.ts";
import type { Timer } from "../../clock.ts";
import {
  type ByteStream,
  type ChainRequest,
  type Handshake,
  type ListenAddress,
  type StreamAcceptor,
  type StreamSecurity,
  type TlsAlert,
  type TlsClient,
  TlsError,
  type TlsServer,
  type TlsSettings,
} from "../../net.ts";
import { detach } from "./bun_detached.ts";
import { descriptorOf, hasUnreadInput } from "./bun_options.ts";
import { BunStream, HANDLER, NO_OWNER, type Socket, type SocketOwner } from "./bun_stream.ts";
import { contextOf, optionsOf, protocolList } from "./bun_tls_settings.ts";
import { systemClock } from "../clock/mod.ts";
import { type DialTarget, hostOptions, tlsServerName } from "./address.ts";
import { readClientHello } from "./client_hello.ts";
import { cleartextAlert, sealedAlert, secretIn } from "./tls_alert.ts";
import { type ShownCertificate, shownChain } from "./tls_chain.ts";

/** The first byte of a TLS connection: a record that carries a handshake. No HTTP request begins with it. */
const HANDSHAKE_RECORD = 0x16;

/** The size of a TLS record's header (type, version, length), and the largest size of a record with its header. */
const RECORD_HEADER_SIZE = 5;
const RECORD_SIZE_MAX = RECORD_HEADER_SIZE + 2 ** 14 + 256;

/**
 * Time for the other side to read an alert and close. A reset before that could reach its next write first and hide the
 * alert.
 */
const ALERT_LINGER_MS = 1000;

/** The options of `upgradeTLS` for a server. The published types know only its use for clients. */
interface ServerUpgrade {
  readonly isServer: true;
  /** The first bytes of the handshake, which were read from the socket before its upgrade to TLS. */
  readonly initialData: Uint8Array;
  readonly data: SocketOwner;
  readonly tls: Record<string, unknown>;
  readonly socket: Bun.SocketHandler<SocketOwner>;
}

/** Takes over a connection that a listening socket for TLS has accepted. */
export function acceptTls(socket: Socket, acceptor: StreamAcceptor, tls: TlsServer, remoteAddress: string): void {
  socket.data = new ServerHandshake(socket, acceptor, tls, remoteAddress);
}

/**
 * Owns an accepted connection until it becomes a stream or is refused. TLS is set up only once the client's first
 * record has arrived, so a silent connection costs no more than a socket. After that the runtime reads and writes the
 * underlying socket, and this object still reports when it closes.
 */
class ServerHandshake implements SocketOwner {
  readonly #socket: Socket;
  readonly #acceptor: StreamAcceptor;
  readonly #tls: TlsServer;
  readonly #remoteAddress: string;
  #timer: Timer | undefined;
  /** The bytes received before TLS was set up. */
  #head = EMPTY_BYTES;
  #isQueued = false;
  #hasBegun = false;
  /** The TLS socket that wraps `#socket`. */
  #secured: Socket | undefined;
  /** The TLS 1.3 secret with which an alert would be encrypted, kept until the client is accepted. */
  #secret: Uint8Array | undefined;
  /** The connection has become a stream, or was refused. */
  #isOver = false;
  #onEnd: (() => void) | undefined;
  #onRead: (() => void) | undefined;

  constructor(socket: Socket, acceptor: StreamAcceptor, tls: TlsServer, remoteAddress: string) {
    this.#socket = socket;
    this.#acceptor = acceptor;
    this.#tls = tls;
    this.#remoteAddress = remoteAddress;
    // If cleartext is allowed, the HTTP timeout applies, since such a client may wait before its first request.
    this.#timer = this.#limit(tls.allowsCleartext ? HTTP_HEADER_TIMEOUT_MS : TLS_HANDSHAKE_TIMEOUT_MS);
  }

  receive(bytes: Uint8Array): void {
    // After TLS is set up, Bun still passes the encrypted input to this method.
    if (this.#hasBegun || this.#isOver) return this.#onRead?.();
    if (this.#head.length > 0) return this.#gather(bytes);
    this.#timer?.cancel();
    if (this.#tls.allowsCleartext && bytes[0] !== HANDSHAKE_RECORD) {
      const stream = new BunStream(this.#socket, this.#acceptor, undefined, this.#remoteAddress);
      this.#socket.data = stream;
      stream.open();
      stream.receive(bytes);
      return;
    }
    this.#timer = this.#limit(TLS_HANDSHAKE_TIMEOUT_MS);
    this.#gather(bytes);
  }

  /**
   * Buffers the client's first record, and schedules the handshake once it is whole. Only then has the runtime work to
   * do.
   */
  #gather(bytes: Uint8Array): void {
    this.#head = concatBytes([this.#head, bytes]);
    // Limit the buffered input. A well-behaved client waits for a response after its ClientHello.
    if (this.#head.length > 2 * RECORD_SIZE_MAX) return this.#refuse("", excessiveInput());
    if (this.#isQueued || !hasWholeRecord(this.#head)) return;
    this.#isQueued = true;
    // The timeout pauses while the handshake is queued. The client is not at fault, and if dropped would only queue
    // again.
    this.#timer?.cancel();
    const begin: Handshake = (onEnd, onRead) => {
      if (this.#isOver) return onEnd();
      this.#onEnd = onEnd;
      this.#timer = this.#limit(TLS_HANDSHAKE_TIMEOUT_MS);
      this.#hasBegun = true;
      this.#begin();
      if (!this.#isOver) this.#onRead = onRead;
      this.#head = EMPTY_BYTES;
    };
    if (this.#acceptor.scheduleHandshake === undefined) return begin(() => {});
    if (this.#acceptor.scheduleHandshake(this.#remoteAddress, systemClock, begin, () => this.#mayBeBrowser())) return;
    this.#end();
    this.#socket.terminate();
  }

  /**
   * Guesses whether the client is a browser. With two certificates, a browser selects the public one. Otherwise it is
   * recognized by offering HTTP/1.1, which gRPC clients do not.
   */
  #mayBeBrowser(): boolean {
    try {
      const hello = readClientHello(this.#head);
      if (this.#tls.publicSettings === undefined) return hello.protocols.includes("http/1.1");
      return this.#tls.publicSettings(hello) !== undefined;
    } catch {
      // The TLS settings cannot be loaded. `#begin` will report that.
      return true;
    }
  }

  receiveEnd(): void {
    if (!this.#hasBegun) this.#refuse("", closedEarly());
  }

  drain(): void {}

  closed(): void {
    if (!this.#isOver) this.#refuse("", closedEarly());
    this.#acceptor.onStreamClosed(this.#remoteAddress);
  }

  #limit(ms: number): Timer {
    return systemClock.after(ms, () => {
      // Unread input means that the client is waiting for the runtime, which advances only a few handshakes per
      // event-loop iteration. The timeout then restarts.
      if (this.#onRead !== undefined && hasUnreadInput(this.#secured ?? this.#socket)) this.#timer = this.#limit(ms);
      else this.#refuse("", new TlsError("ETIMEDOUT", "the client did not finish its handshake in time"));
    });
  }

  /**
   * Starts TLS on the socket. The handlers created here live as long as the connection, so they must not capture the
   * client's first record, which would then stay in memory.
   */
  #begin(): void {
    const { requiresCertificate, acceptsCertificate = false } = this.#tls;
    const protocols = this.#acceptor.protocolsOf?.(this.#remoteAddress) ?? this.#tls.protocols;
    const upgrade = (settings: TlsSettings, requestCert: boolean): ServerUpgrade => ({
      isServer: true,
      initialData: this.#head,
      data: NO_OWNER,
      tls: {
        secureContext: contextOf(settings),
        requestCert,
        // `#finish` checks the certificate. The runtime would close the connection before we could send an alert.
        rejectUnauthorized: false,
        ALPNProtocols: protocolList(protocols),
      },
      socket: secureHandler({
        onHandshake: (socket, isComplete, error) => this.#finish(socket, settings, isComplete, error),
        onKey: (_socket, line) => this.#secret ??= secretIn(line, "SERVER_TRAFFIC_SECRET_0"),
        // Another member refuses our certificate only after the handshake: see `dialTls`.
        onAlert: (socket, alert) => this.#tls.refused(this.#remoteAddress, socket.getServername() ?? "", alert),
      }),
    });
    try {
      if (this.#isPassedOn()) return this.#end();
      const publicSettings = this.#tls.publicSettings?.(readClientHello(this.#head));
      const options = publicSettings === undefined
        ? upgrade(this.#tls.settings(), requiresCertificate || acceptsCertificate)
        : upgrade(publicSettings, requiresCertificate);
      [, this.#secured] = this.#socket.upgradeTLS(options as unknown as Bun.TLSUpgradeOptions<SocketOwner>);
    } catch (error) {
      // The TLS settings cannot be loaded or used. If this error were not caught, any client could end the process.
      this.#refuse("", new TlsError("REFUSED", (error as Error).message, { cause: error }));
    }
  }

  #isPassedOn(): boolean {
    const head = this.#head;
    return this.#tls.passOn?.(readClientHello(head), () => detach(this.#socket, this.#remoteAddress, head)) ?? false;
  }

  #finish(socket: Socket, settings: TlsSettings, isComplete: boolean, error: Error | null | undefined): void {
    // Store the socket here too, since the runtime may call this method before `upgradeTLS` has returned.
    this.#secured = socket;
    this.#onRead = undefined;
    const serverName = socket.getServername() ?? "";
    if (!isComplete) return this.#refuse(serverName, tlsErrorOf(error, socket));
    const security = securityOf(socket, serverName, settings.issuer);
    if (this.#tls.requiresCertificate || security.certificates.length > 0) {
      const failure = security.certificates.length === 0
        ? missingCertificate(socket)
        : verificationFailure(socket, security, settings, error, { usage: "client" });
      if (failure !== undefined) return this.#refuse(serverName, failure);
    }
    const stream = new BunStream(
      socket,
      { onStream: this.#admitted, onStreamClosed() {} },
      security,
      this.#remoteAddress,
    );
    socket.data = stream;
    let policyCheck: void | Promise<void>;
    try {
      policyCheck = this.#tls.admit(security, this.#remoteAddress);
    } catch (reason) {
      return this.#refuse(serverName, refusal(reason, security));
    }
    if (policyCheck === undefined) return stream.open();
    stream.pause();
    policyCheck.then(
      () => this.#isOver || stream.open(),
      (reason) => this.#refuse(serverName, refusal(reason, security), "after the handshake"),
    );
  }

  readonly #admitted = (stream: ByteStream): void => {
    this.#secret = undefined;
    this.#end();
    this.#acceptor.onStream(stream);
  };

  #end(): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#onEnd?.();
    this.#timer = this.#onEnd = this.#onRead = undefined;
  }

  #refuse(serverName: string, reason: TlsError, when: AlertTime = "in the handshake"): void {
    if (this.#isOver) return;
    this.#end();
    const socket = this.#secured ?? this.#socket;
    if (reason.alert !== undefined && this.#secret !== undefined) {
      linger(socket);
      sendSealedAlert(socket, reason.alert, this.#secret);
    } else {
      if (reason.alert !== undefined && when === "in the handshake") sendRecord(socket, cleartextAlert(reason.alert));
      // Use `terminate`, because after `end` the refused client's data would still be delivered.
      socket.terminate();
    }
    this.#tls.refused(this.#remoteAddress, serverName, reason);
  }
}

/**
 * When a TLS alert is sent. The runtime holds its last handshake messages back until the handshake callback returns,
 * and `terminate` discards them. Until then an alert can take their place.
 */
type AlertTime = "in the handshake" | "after the handshake";

/** Opens a stream with TLS to `target`, which is one of the addresses of `to`. */
export function dialTls(
  target: DialTarget,
  signal: AbortSignal,
  to: ListenAddress,
  tls: TlsClient,
): Promise<ByteStream> {
  const { promise, resolve, reject } = Promise.withResolvers<ByteStream>();
  const settings = tls.settings();
  let isAlertDue = false;
  // Encrypting an alert needs a secret from the TLS key log. A client gets that log only after the handshake callback,
  // so its alert is sent from here.
  const onKey = (socket: Socket, line: Uint8Array): void => {
    const secret = isAlertDue ? secretIn(line, "CLIENT_TRAFFIC_SECRET_0") : undefined;
    // Go's clients send this one alert for every reason, and operators search the server's log for it.
    if (secret !== undefined) sendSealedAlert(socket, "bad_certificate", secret);
  };
  const fail = (socket: Socket, reason: unknown): void => {
    // Reject first, because `terminate` would reject with a generic close error.
    reject(reason);
    socket.terminate();
  };
  const finish = (socket: Socket, isComplete: boolean, error: Error | null | undefined): void => {
    // A handshake with a certificate for another name is reported as incomplete, though it is not.
    const broken = isComplete ? undefined : tlsErrorOf(error, socket);
    if (broken !== undefined && !isAboutTrust(broken)) return fail(socket, broken);
    const security = securityOf(socket, "");
    const host = tls.serverName ?? ("path" in to ? "localhost" : to.host);
    const failure = tls.skipsVerification
      ? undefined
      : verificationFailure(socket, security, settings, error, { usage: "server", host });
    if (failure !== undefined) {
      if (socket.getTLSVersion() !== "TLSv1.3") return fail(socket, failure);
      isAlertDue = true;
      reject(failure);
      return linger(socket);
    }
    const stream = new BunStream(socket, { onStream: resolve, onStreamClosed() {} }, security);
    socket.data = stream;
    stream.pause();
    Promise.try(() => tls.admit(security)).then(
      () => signal.aborted ? stream.destroy() : stream.open(),
      (reason) => fail(socket, refusal(reason, security)),
    );
  };
  const options = {
    allowHalfOpen: true,
    data: { receive() {}, receiveEnd() {}, drain() {}, closed: () => reject(closedEarly()) },
    tls: {
      ...optionsOf(settings),
      serverName: tlsServerName(to, tls.serverName),
      ...tls.protocols && { ALPNProtocols: protocolList(tls.protocols) },
      // `finish` checks the certificate instead of the runtime.
      rejectUnauthorized: false,
    },
    socket: {
      ...secureHandler({ onHandshake: finish, onKey }),
      open(socket: Socket) {
        if (signal.aborted) socket.terminate();
        else signal.addEventListener("abort", () => socket.data instanceof BunStream || socket.terminate());
      },
      connectError: (_socket: Socket, error: Error) => reject(error),
    },
  };
  const connected = "path" in target
    ? Bun.connect<SocketOwner>({ ...options, unix: target.path })
    : Bun.connect<SocketOwner>({ ...options, ...hostOptions(target) });
  connected.catch(reject);
  return promise;
}

/** Returns whether the error concerns the certificate's issuer or name, rather than a broken handshake. */
function isAboutTrust({ code, cause }: TlsError): boolean {
  return code !== "ECONNRESET" && (cause as { code?: string }).code !== "EPROTO";
}

/** Why the other side's chain is refused; undefined if it is trusted. `error` is the runtime's verdict on it. */
function verificationFailure(
  socket: Socket,
  security: StreamSecurity,
  { verify }: TlsSettings,
  error: Error | null | undefined,
  expected: Pick<ChainRequest, "usage" | "host">,
): TlsError | undefined {
  if (verify === undefined) return error ? tlsErrorOf(error, socket) : undefined;
  try {
    verify({ ...expected, certificates: security.certificates, isTrustedByRuntime: !error });
    return undefined;
  } catch (reason) {
    return refusal(reason, security);
  }
}

function missingCertificate(socket: Socket): TlsError {
  const alert = socket.getTLSVersion() === "TLSv1.3" ? "certificate_required" : "handshake_failure";
  return new TlsError("PEER_DID_NOT_RETURN_A_CERTIFICATE", "no certificate", { alert });
}

/** Discards a refused TLS 1.3 peer's data until it closes or times out. The peer believes the handshake is complete. */
function linger(socket: Socket): void {
  const timer = systemClock.after(ALERT_LINGER_MS, () => socket.terminate());
  socket.data = { ...NO_OWNER, receiveEnd: () => socket.terminate(), closed: () => timer.cancel() };
  socket.resume();
}

function sendSealedAlert(socket: Socket, alert: TlsAlert, secret: Uint8Array): void {
  const record = sealedAlert(alert, socket.getCipher().name, secret);
  if (record !== undefined) sendRecord(socket, record);
}

/** Writes below the runtime's TLS layer. */
function sendRecord(socket: Socket, record: Uint8Array): void {
  try {
    writeSync(descriptorOf(socket), record);
  } catch {
    // The other side has gone, or does not read. It is refused either way.
  }
}

interface SecureEvents {
  onHandshake(socket: Socket, isComplete: boolean, error: Error | null | undefined): void;
  /** Called with each line of the TLS key log, which contains the connection's traffic secrets. */
  onKey(socket: Socket, line: Uint8Array): void;
  /** Called if the other side refuses our certificate with an alert after the handshake has completed here. */
  onAlert?(socket: Socket, alert: TlsError): void;
}

function secureHandler({ onHandshake, onKey, onAlert }: SecureEvents): Bun.SocketHandler<SocketOwner> {
  return {
    ...HANDLER,
    // Bun's published types omit `keylog`.
    ...{ keylog: onKey },
    handshake: onHandshake,
    error(socket, error) {
      // EPROTO means that the peer sent an alert or a damaged record. Any other error is a bug in Keelson.
      if ((error as { code?: string }).code !== "EPROTO") return HANDLER.error!(socket, error);
      if (!(socket.data instanceof BunStream)) return socket.terminate();
      const reason = tlsErrorOf(error, socket);
      if (reason.code === "SSLV3_ALERT_BAD_CERTIFICATE") onAlert?.(socket, reason);
      socket.data.fail(reason);
    },
  };
}

function securityOf(socket: Socket, serverName: string, ownIssuer?: string): StreamSecurity {
  const own = (socket.getPeerCertificate as (isAlone: boolean) => ShownCertificate | undefined)(false);
  const session = own?.raw && (socket.getSession as () => Uint8Array | undefined)();
  return { protocol: socket.alpnProtocol || "", serverName, certificates: shownChain(own, session), ownIssuer };
}

/**
 * OpenSSL hides its name for the reason at the end of a line: "error:100000c0:SSL
 * routines:OPENSSL_internal:NO_SHARED_CIPHER".
 */
function tlsErrorOf(error: Error | null | undefined, socket: Socket): TlsError {
  if (!error) return closedEarly();
  const { code, message } = error as Error & { code?: string };
  if (code === "ECONNRESET") return closedEarly();
  const isHidden = code === undefined || code === "EPROTO";
  return new TlsError(isHidden ? message.slice(message.lastIndexOf(":") + 1) : code, message, {
    cause: error,
    certificate: securityOf(socket, "").certificates[0],
  });
}

/**
 * Returns whether the first TLS record is complete. Invalid input also counts, so that the runtime reports the error.
 */
function hasWholeRecord(bytes: Uint8Array): boolean {
  if (bytes[0] !== HANDSHAKE_RECORD) return true;
  if (bytes.length < RECORD_HEADER_SIZE) return false;
  const size = RECORD_HEADER_SIZE + bytes[3] * 256 + bytes[4];
  return bytes.length >= size || size > RECORD_SIZE_MAX;
}

function excessiveInput(): TlsError {
  return new TlsError(
    "EXCESSIVE_MESSAGE_SIZE",
    "the client sent more than its first message before the response to it",
  );
}

function closedEarly(): TlsError {
  return new TlsError("ECONNRESET", "the other side closed the connection during the handshake");
}

/** Wraps what `verify` or `admit` has thrown. */
function refusal(reason: unknown, { certificates: [certificate] }: StreamSecurity): TlsError {
  if (reason instanceof TlsError) return reason;
  return new TlsError("REFUSED", (reason as Error).message, { cause: reason, certificate, alert: "bad_certificate" });
}
