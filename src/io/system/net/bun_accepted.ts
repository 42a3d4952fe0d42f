/** Serves a connection that Bun has accepted, on this thread or on another. */

import { closeSync, fstatSync } from "node:fs";
import type { DetachedConnection, StreamAcceptor, TlsServer } from "../../net.ts";
import { descriptorOf, duplicate, shutDown } from "./bun_options.ts";
import { BunStream, HANDLER, NO_OWNER, type Socket, type SocketOwner } from "./bun_stream.ts";
import { acceptTls } from "./bun_tls.ts";

/** Bun's published types declare these options, but no overload of `connect` that takes them. */
type ConnectToDescriptor = (options: Bun.FdSocketOptions<SocketOwner>) => Promise<Socket>;

export function serve(socket: Socket, remoteAddress: string, acceptor: StreamAcceptor, tls?: TlsServer): void {
  if (tls !== undefined) return acceptTls(socket, acceptor, tls, remoteAddress);
  const stream = new BunStream(socket, acceptor, undefined, remoteAddress);
  socket.data = stream;
  stream.open();
}

/** Implements `Detach`. The client notices nothing, since the connection stays open through a second descriptor. */
export function detach(socket: Socket, remoteAddress: string): DetachedConnection | undefined {
  const descriptor = duplicate(descriptorOf(socket));
  if (descriptor === undefined) return undefined;
  socket.data = NO_OWNER;
  socket.close();
  return { descriptor, inode: fstatSync(descriptor).ino, remoteAddress };
}

/**
 * Serves a detached connection as if a listener with `acceptor` and `tls` had admitted it. Call `loadSocketOptions`
 * first.
 */
export function adoptConnection(connection: DetachedConnection, acceptor: StreamAcceptor, tls?: TlsServer): void {
  const { descriptor: fd, remoteAddress } = connection;
  const socket: Bun.SocketHandler<SocketOwner> = {
    ...HANDLER,
    open: (socket) => serve(socket, remoteAddress, acceptor, tls),
  };
  const connect = Bun.connect as unknown as ConnectToDescriptor;
  connect({ fd, allowHalfOpen: true, socket }).catch(() => {
    interruptConnection(connection);
    acceptor.onStreamClosed(remoteAddress);
  });
}

/**
 * Ends a connection that another thread has adopted, without that thread's help. The thread may close the descriptor at
 * any moment, and the system may reuse it. So this function first takes a copy, and checks that it is the same socket.
 */
export function interruptConnection({ descriptor, inode }: DetachedConnection): void {
  const copy = duplicate(descriptor);
  if (copy === undefined) return;
  const found = fstatSync(copy);
  if (found.isSocket() && found.ino === inode) shutDown(copy);
  closeSync(copy);
}
