/** Wrappers that apply the socket flags to a `Network`. */
import type { Network } from "../io/net.ts";

/** `--socket-reuse-port`: several processes may listen on one port. */
export function withSharedPorts(network: Network): Network {
  return {
    listen: (at, acceptor, tls) => network.listen("path" in at ? at : { ...at, isShared: true }, acceptor, tls),
    connect: (to, timeoutMs, tls) => network.connect(to, timeoutMs, tls),
    resolve: (host) => network.resolve(host),
  };
}

/** The feature SetMemberLocalAddr: connections come from this address of the machine. */
export function withLocalAddress(network: Network, address: string): Network {
  return {
    listen: (at, acceptor, tls) => network.listen(at, acceptor, tls),
    connect: (to, timeoutMs, tls) => network.connect("path" in to ? to : { ...to, from: address }, timeoutMs, tls),
    resolve: (host) => network.resolve(host),
  };
}
