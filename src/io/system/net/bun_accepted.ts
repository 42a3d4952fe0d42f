/** Serves a connection that Bun has accepted, on this thread or on another. */

import type { DetachedConnection, StreamAcceptor, TlsServer } from "../../net.ts";
import { interruptConnection } from "./bun_detached.ts";
import { BunStream, HANDLER, type Socket, type SocketOwner } from "./bun_stream.ts";
import { acceptTls } from "./bun_tls.ts";

/** Bun's published types declare these options, but no overload of `connect` that takes them. */
type ConnectToDescriptor = (options: Bun.FdSocketOptions<SocketOwner>) => Promise<Socket>;

export function serve(socket: Socket, remoteAddress: string, acceptor: StreamAcceptor, tls?: TlsServer): void {
  if (tls !== undefined) return acceptTls(socket, acceptor, tls, remoteAddress);
  const stream = new BunStream(socket, acceptor, undefined, remoteAddress);
  socket.data = stream;
  stream.open();
}

/**
 * Serves a detached connection as if a listener with `acceptor` and `tls` had admitted it. Call `loadSocketOptions`
 * first.
 */
export function adoptConnection(connection: DetachedConnection, acceptor: StreamAcceptor, tls?: TlsServer): void {
  const { descriptor: fd, remoteAddress, head } = connection;
  const socket: Bun.SocketHandler<SocketOwner> = {
    ...HANDLER,
    open(socket) {
      serve(socket, remoteAddress, acceptor, tls);
      if (head !== undefined) socket.data.receive(head);
    },
  };
  const connect = Bun.connect as unknown as ConnectToDescriptor;
  connect({ fd, allowHalfOpen: true, socket }).catch(() => {
    interruptConnection(connection);
    acceptor.onStreamClosed(remoteAddress);
  });
}
