/**
 * One POST request with a streamed response, through a WebSocket to the request's URL (client/tunnel,
 * http/websocket/tunnel):
 *
 *     client: the headers as JSON, [[name, value], ...] | the body | any message: an acknowledgement
 *     server: the status code as text | the body in binary messages | close
 *
 * Browsers read a WebSocket without backpressure. So the server pauses after the message that brings the bytes sent
 * since the last acknowledgement to a window or more, and the client acknowledges once its reader has taken them.
 */

/** The subprotocol (frozen: on the wire). */
export const TUNNEL_PROTOCOL = "keelson.tunnel.v1";
/** The flow-control window in bytes. It must not change, because client and server both rely on it. */
export const TUNNEL_WINDOW_SIZE = 1024 * 1024;
