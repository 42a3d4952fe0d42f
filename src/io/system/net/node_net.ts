/** Listening sockets and connections of node:net. */

import { connect, createServer, type ListenOptions, type Server } from "node:net";
import type { ByteStream, ListenAddress, Network, StreamAcceptor, StreamServer, TlsServer } from "../../net.ts";
import { connectTo, type DialTarget, formatAddress, listenOn, resolveAll } from "./address.ts";
import { LISTEN_BACKLOG } from "./limits.ts";
import { SocketStream, takeConnection } from "./node_stream.ts";
import { createTlsServer, dialTls } from "./node_tls.ts";

export const nodeNetwork: Network = {
  listen(at: ListenAddress, acceptor: StreamAcceptor, tls?: TlsServer): Promise<StreamServer> {
    const open = (options: ListenOptions): Promise<StreamServer> =>
      new Promise((resolve, reject) => {
        const server = tls === undefined ? createCleartextServer(acceptor) : createTlsServer(acceptor, tls);
        server.once("error", (error) => {
          server.close();
          reject(error);
        });
        server.once("listening", () => {
          const bound = server.address();
          const address = typeof bound === "string" ? bound : formatAddress(bound?.address, bound?.port);
          resolve({ address, close: () => server.close() });
        });
        server.listen({ ...options, backlog: LISTEN_BACKLOG });
      });
    if ("path" in at) return open({ path: at.path });
    return listenOn(at.host, (host) => open({ port: at.port, host, reusePort: at.isShared ?? false }));
  },

  connect: (to, timeoutMs, tls) =>
    connectTo(to, timeoutMs, tls === undefined ? dial : (target, signal) => dialTls(target, signal, to, tls)),
  resolve: resolveAll,
};

function createCleartextServer(acceptor: StreamAcceptor): Server {
  return createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, (socket) => {
    if (takeConnection(socket, acceptor)) acceptor.onStream(new SocketStream(socket));
  });
}

export function dial(to: DialTarget, signal: AbortSignal): Promise<ByteStream> {
  const target = "path" in to ? { path: to.path } : { host: to.address, port: to.port, localAddress: to.from };
  return new Promise((resolve, reject) => {
    const socket = connect({ ...target, allowHalfOpen: true, noDelay: true });
    // Paused before any byte can arrive, so that input stays with the system until the stream has a listener.
    socket.pause();
    const giveUp = () => socket.destroy();
    signal.addEventListener("abort", giveUp);
    socket.once("error", reject);
    socket.once("connect", () => {
      signal.removeEventListener("abort", giveUp);
      socket.off("error", reject);
      resolve(new SocketStream(socket));
    });
  });
}
