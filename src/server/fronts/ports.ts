/**
 * Several threads listen on one port, each with a socket of its own, and the system spreads the connections over them.
 */
import type { ClientAddress, ListenUrl } from "../../http/mod.ts";
import { hostOfPeer, type Network, type StreamAcceptor } from "../../io/net.ts";
import { withSharedPorts } from "../networks.ts";
import type { FrontUrls, PortSharing } from "./messages.ts";

const REFUSING_ACCEPTOR: StreamAcceptor = { admitsConnection: () => false, onStream() {}, onStreamClosed() {} };

export function frontNetwork(network: Network, sharing: PortSharing): Network {
  if (sharing === "none") return network;
  const shared = withSharedPorts(network);
  if (sharing === "any") return shared;
  return {
    ...shared,
    // The first front thread briefly binds the port exclusively. Otherwise a second member that was given the same port
    // by mistake would start, and get half of this one's clients.
    async listen(at, acceptor, tls) {
      if ("path" in at) return await shared.listen(at, acceptor, tls);
      const alone = await network.listen(at, REFUSING_ACCEPTOR);
      alone.close();
      return await shared.listen({ ...at, port: Number(portOf(alone.address)) }, acceptor, tls);
    },
  };
}

/**
 * Returns the URLs for the other front threads: the addresses that the first thread has bound. Unix sockets cannot be
 * shared, so only the first thread serves them.
 */
export function urlsAfterFirst({ urls, httpUrls }: FrontUrls, addresses: readonly ClientAddress[]): FrontUrls {
  const bound = (list: readonly ListenUrl[], isHttp: boolean) =>
    list.filter(({ path }) => path === "").map((wanted) => {
      const { address } = addresses.find(({ url, traffic }) =>
        url.path === "" && url.host === wanted.host && url.port === wanted.port && (traffic === "http") === isHttp
      )!;
      return { ...wanted, host: hostOfPeer(address)!, port: portOf(address) };
    });
  return { urls: bound(urls, false), httpUrls: bound(httpUrls, true), isGrpcApart: httpUrls.length > 0 };
}

function portOf(address: string): string {
  return address.slice(address.lastIndexOf(":") + 1);
}
