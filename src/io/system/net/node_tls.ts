/** TLS on node's sockets, for runtimes other than Bun. */

import type { Socket } from "node:net";
import { connect, createServer, type Server, type TLSSocket } from "node:tls";
import { TLS_HANDSHAKE_TIMEOUT_MS } from "./limits.ts";
import {
  type ByteStream,
  type ListenAddress,
  type StreamAcceptor,
  type StreamSecurity,
  type TlsClient,
  TlsError,
  type TlsServer,
  type TlsSettings,
} from "../../net.ts";
import { systemClock } from "../clock/mod.ts";
import { type DialTarget, formatAddress, tlsServerName } from "./address.ts";
import { SocketStream, takeConnection } from "./node_stream.ts";
import { shownChain } from "./tls_chain.ts";

/** Milliseconds between two checks for a changed certificate, on runtimes that cannot set it per connection. */
const TLS_REFRESH_MS = 1000;

/** A server whose clients become streams once their handshake is over. It does not listen yet. */
export function createTlsServer(acceptor: StreamAcceptor, tls: TlsServer): Server {
  let settings = tls.settings();
  if (tls.allowsCleartext) throw new Error("this runtime cannot serve TLS and cleartext on one address");
  // node:tls requests a certificate from every client of a server, or from none.
  if (tls.publicSettings !== undefined) {
    throw new Error("this runtime cannot serve --cert-file beside --secret-file: use Bun, or a proxy that ends TLS");
  }
  // Deno accepts the option and ignores it.
  if (settings.ciphers !== undefined && "Deno" in globalThis) {
    throw new Error("this runtime cannot choose cipher suites");
  }
  const server = createServer({
    ...optionsOf(settings),
    requestCert: tls.requiresCertificate || tls.acceptsCertificate === true,
    rejectUnauthorized: tls.requiresCertificate,
    ALPNProtocols: [...tls.protocols],
    handshakeTimeout: TLS_HANDSHAKE_TIMEOUT_MS,
    allowHalfOpen: true,
    pauseOnConnect: true,
    noDelay: true,
  });
  // The settings may change during a handshake, so each connection's issuer is noted at its start.
  const issuers = new Map<string, string | undefined>();
  const addressOf = (socket: Socket): string => formatAddress(socket.remoteAddress, socket.remotePort);
  server.on("connection", (socket: Socket) => {
    const address = addressOf(socket);
    issuers.set(address, settings.issuer);
    socket.once("close", () => issuers.delete(address));
    void takeConnection(socket, acceptor);
  });
  // The settings are polled, because a handshake has already begun with the old ones when "connection" is emitted.
  const refresh = systemClock.every(TLS_REFRESH_MS, () => {
    const newest = tls.settings();
    if (newest === settings) return;
    settings = newest;
    server.setSecureContext(optionsOf(settings));
  });
  server.on("close", () => refresh.cancel());
  server.on(
    "secureConnection",
    (socket: TLSSocket) => void admit(socket, acceptor, tls, issuers.get(addressOf(socket))),
  );
  server.on("tlsClientError", (error: Error, socket: TLSSocket) => {
    tls.refused(addressOf(socket), "", tlsErrorOf(error, shownChain(socket.getPeerCertificate(true))[0]));
    socket.destroy();
  });
  return server;
}

async function admit(socket: TLSSocket, acceptor: StreamAcceptor, tls: TlsServer, ownIssuer?: string): Promise<void> {
  const serverName = (socket as { servername?: string | false }).servername || "";
  const security = { ...securityOf(socket, serverName), ownIssuer };
  const stream = new SocketStream(socket, security);
  try {
    if (tls.requiresCertificate && security.certificates.length === 0) {
      throw new TlsError("PEER_DID_NOT_RETURN_A_CERTIFICATE", "no certificate");
    }
    if (security.certificates.length > 0 && !socket.authorized) {
      const code = String(socket.authorizationError);
      throw new TlsError(code, `the client's certificate is not trusted: ${code}`, {
        certificate: security.certificates[0],
      });
    }
    await tls.admit(security, stream.remoteAddress);
  } catch (reason) {
    tls.refused(stream.remoteAddress, serverName, tlsErrorOf(reason as Error, security.certificates[0]));
    socket.destroy();
    return;
  }
  acceptor.onStream(stream);
}

/** Opens a stream with TLS to `target`, which is one of the addresses of `to`. */
export function dialTls(
  target: DialTarget,
  signal: AbortSignal,
  to: ListenAddress,
  tls: TlsClient,
): Promise<ByteStream> {
  return new Promise((resolve, reject) => {
    const options = {
      ...("path" in target
        ? { path: target.path }
        : { host: target.address, port: target.port, localAddress: target.from }),
      ...optionsOf(tls.settings()),
      servername: tlsServerName(to, tls.serverName),
      rejectUnauthorized: !tls.skipsVerification,
      // The runtime supports this option, although its published types omit it.
      allowHalfOpen: true,
    };
    const socket = connect(options);
    const giveUp = () => socket.destroy();
    signal.addEventListener("abort", giveUp);
    socket.once("error", (error) => reject(tlsErrorOf(error)));
    socket.once("secureConnect", async () => {
      socket.pause();
      const security = securityOf(socket, "");
      try {
        await tls.admit(security);
      } catch (reason) {
        socket.destroy();
        return reject(tlsErrorOf(reason as Error, security.certificates[0]));
      }
      signal.removeEventListener("abort", giveUp);
      resolve(new SocketStream(socket, security));
    });
  });
}

function optionsOf(settings: TlsSettings) {
  const { certificate, key, caBundle, versionMin, versionMax, ciphers } = settings;
  return {
    cert: certificate,
    key,
    ca: caBundle,
    // As in Go, every certificate of the bundle is a trust anchor.
    allowPartialTrustChain: true,
    minVersion: `TLSv${versionMin}` as const,
    maxVersion: `TLSv${versionMax}` as const,
    ciphers,
  };
}

function securityOf(socket: TLSSocket, serverName: string): StreamSecurity {
  return { protocol: socket.alpnProtocol || "", serverName, certificates: shownChain(socket.getPeerCertificate(true)) };
}

function tlsErrorOf(error: Error & { code?: string }, certificate?: Uint8Array): TlsError {
  if (error instanceof TlsError) return error;
  return new TlsError((error.code ?? "REFUSED").replace(/^ERR_SSL_/, ""), error.message, { cause: error, certificate });
}
