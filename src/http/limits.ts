/** Limits shared by several files of this folder. */

/** Bytes of an HTTP/1.1 connection that are parsed at once; a request after the one being served is the last for now. */
export const HTTP_READ_SIZE = 1024;
/** What each request of such a connection that is served, or waits behind another, counts in its share of the budget. */
export const HTTP_REQUEST_COST = 4 * 1024;
/** The same for a request on HTTP/2 that is no native gRPC: each has a fetch request, and streams of its own, while it lasts. */
export const HTTP2_EXCHANGE_COST = 12 * 1024;

/** What the transport keeps instead, once the response is a stream: see `Outlet.cost`. */
export const HTTP1_STREAM_COST = 2 * 1024;
export const WEBSOCKET_STREAM_COST = 3 * 1024;
export const HTTP2_STREAM_COST = 512;
/** Added for a stream that has its connection to itself, as a browser's has. A proxy's streams share one. */
export const HTTP2_CONNECTION_COST = 2560;

/** Size of one message in a stream of JSON requests, which only names keys and leases. A larger one ends the client's half. */
export const STREAMED_JSON_SIZE_MAX = 16 * 1024 * 1024;

/** Header fields of a request; more get 431. Deno takes a second to iterate over 2,000 of them, and quadratically more. */
export const HTTP_FIELDS_MAX: number = "Deno" in globalThis ? 128 : Infinity;
export const TOO_MANY_FIELDS = "431 Request Header Fields Too Large";
