/** Listening sockets and connections of Bun, without node's streams around them. */

import type {
  ByteStream,
  ListenAddress,
  Network,
  StreamAcceptor,
  StreamServer,
  TlsClient,
  TlsServer,
} from "../../net.ts";
import { withDialLimit } from "./bun_dial_limit.ts";
import { loadSocketOptions, setListenerOptions } from "./bun_options.ts";
import { serve } from "./bun_accepted.ts";
import { detach } from "./bun_detached.ts";
import { BunStream, HANDLER, NO_OWNER, type SocketOwner } from "./bun_stream.ts";
import { dialTls } from "./bun_tls.ts";
import { connectTo, type DialTarget, formatAddress, hostOptions, listenOn, resolveAll } from "./address.ts";

export const bunNetwork: Network = {
  async listen(at: ListenAddress, acceptor: StreamAcceptor, tls?: TlsServer): Promise<StreamServer> {
    const socket: Bun.SocketHandler<SocketOwner> = {
      ...HANDLER,
      open(socket) {
        const remoteAddress = formatAddress(socket.remoteAddress, socket.remotePort);
        const isTaken = acceptor.admitsConnection?.(remoteAddress) ?? true;
        if (!isTaken) {
          socket.data = NO_OWNER;
          socket.terminate();
        } else if ("path" in at || !acceptor.passOn?.(remoteAddress, () => detach(socket, remoteAddress))) {
          serve(socket, remoteAddress, acceptor, tls);
        }
      },
    };
    await loadSocketOptions();
    if ("path" in at) {
      const server = Bun.listen<SocketOwner>({ unix: at.path, allowHalfOpen: true, socket });
      setListenerOptions(server);
      return { address: at.path, close: () => server.stop() };
    }
    const sharing = at.isShared ? { reusePort: true } : { exclusive: true };
    return await listenOn(at.host, (hostname) => {
      const server = Bun.listen<SocketOwner>({ hostname, port: at.port, ...sharing, allowHalfOpen: true, socket });
      setListenerOptions(server, acceptor.unsentSizeMax);
      return { address: formatAddress(hostname, server.port), close: () => server.stop() };
    });
  },

  async connect(to: ListenAddress, timeoutMs: number, tls?: TlsClient): Promise<ByteStream> {
    await loadSocketOptions();
    const dialOne = withDialLimit(tls === undefined ? dial : (at, signal) => dialTls(at, signal, to, tls));
    return await connectTo(to, timeoutMs, dialOne);
  },

  resolve: resolveAll,
};

function dial(to: DialTarget, signal: AbortSignal): Promise<ByteStream> {
  return new Promise((resolve, reject) => {
    const socket: Bun.SocketHandler<SocketOwner> = {
      ...HANDLER,
      open(socket) {
        // Under Wine, Bun reports a refused connection as open.
        if (process.platform === "win32" && "port" in to && socket.remotePort === undefined) {
          socket.data = NO_OWNER;
          socket.terminate();
          return reject(Object.assign(new Error("connection refused"), { code: "ECONNREFUSED" }));
        }
        const stream = new BunStream(socket, { onStream: resolve, onStreamClosed() {} });
        socket.data = stream;
        if (signal.aborted) stream.destroy();
        else stream.open();
      },
      connectError: (_socket, error) => reject(error),
    };
    // The callbacks `open` and `connectError` report the outcome earlier than the returned promise does.
    const connected = "path" in to
      ? Bun.connect<SocketOwner>({ unix: to.path, allowHalfOpen: true, socket })
      : Bun.connect<SocketOwner>({ ...hostOptions(to), allowHalfOpen: true, socket });
    connected.catch(reject);
  });
}
