/**
 * etcd's TCP gateway: passes the connections of clients on to the members of a cluster, byte for byte, so that clients
 * need only one address.
 *
 * Knows nothing of what is said on a connection, nor of flags and names: it is given the endpoints.
 *
 * Invariants
 * 1. Every connection goes to an endpoint that responded when it was opened; one that did not is left alone for a
 *    while.
 * 2. All data from one side reaches the other before the end-of-stream does. Neither side can make the gateway hold
 *    more than one read from a socket.
 *
 * Read in this order: balancer, joined_streams, gateway.
 *
 * With DNS discovery, the gateway uses lower-priority members only while no other responds.
 */

export type { ServiceEndpoint } from "./balancer.ts";
export { TcpGateway, type TcpGatewayOptions } from "./gateway.ts";
