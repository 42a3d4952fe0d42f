/**
 * WebSockets (RFC 6455) on an upgraded HTTP/1.1 connection: for the gateway's streams, and as a tunnel for browsers.
 *
 * Invariants
 * 1. A client's messages count in its connection's budget, and the socket is not read while one waits to be taken. So
 *    code that uses a connection must keep taking messages, or pings and the close frame would go unseen.
 * 2. A tunneled request passes the same checks as any other, with the `Origin` and cookies of the handshake.
 *
 * Read: frames, connection, upgrade, tunnel.
 */

export { WebSocketOutlet } from "./connection.ts";
export { CloseCode, Opcode } from "./frames.ts";
export { tunnel } from "./tunnel.ts";
export { isWebSocket, postOf, upgradeResponse } from "./upgrade.ts";
