/**
 * HTTP/1.1 (RFC 9112) on any ordered byte stream: the server of every port, and the parts that the peers' client shares
 * with it. It knows nothing of what requests mean, of sockets, or of TLS.
 *
 * Invariants
 * 1. No input throws out of a connection. A body whose end two programs might find in different places is refused, so
 *    no client hides one request inside another.
 * 2. A server responds to a connection's requests in order, and reads the next when the socket has taken the last
 *    response.
 * 3. What a connection writes in one turn of the event loop leaves in one write, up to the size of a buffer.
 * 4. A response is complete or visibly truncated. If only closing the connection delimits it, an abort sends a TCP
 *    reset.
 * 5. An object never calls its listener from within one of the listener's own calls to it, or after the final event.
 * 6. If a connection has a share of the budget, reading it is charged to its client's CPU time.
 *
 * The ports differ only in their `Http1Rules`.
 *
 * Read: head_reader, head (line_cache), body, watchdog, output, input; rules, exchange (status_text),
 * server_connection, server.
 */

export { BodyReader } from "./body.ts";
export type { Http1Exchange } from "./exchange.ts";
export { parseResponseHead } from "./head.ts";
export { HeadReader, MalformedError } from "./head_reader.ts";
export { Input, type InputReader } from "./input.ts";
export { Output, OutputGroup, type OutputListener } from "./output.ts";
export { CLIENT_RULES, type Http1Rules, PEER_RULES } from "./rules.ts";
export { Http1Server } from "./server.ts";
export { statusText } from "./status_text.ts";
export { Watchdog } from "./watchdog.ts";
