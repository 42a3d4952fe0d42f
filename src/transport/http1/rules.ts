import { HTTP_HEADER_TIMEOUT_MS } from "../../base/limits.ts";

/** A server's parsing rules, limits and timeouts. When a timeout expires, the connection is dropped. */
export interface Http1Rules {
  /**
   * Whether to accept, as Go's server does, header lines without a carriage return and empty lines before a request.
   * Scripts send both. The framing of a body is always strict. In the first head of a connection the carriage return is
   * always optional, since health checks omit it on every port.
   */
  readonly isLenient: boolean;
  /** How long a connection may stay open without a request. */
  readonly idleMs: number;
  /**
   * The timeout for a request's head, from its first byte, and for the rest of a body whose response was sent early.
   */
  readonly headMs: number;
  /** The longest pause between two reads of a request body. */
  readonly bodyMs: number;
  /** How long one write to the socket may take. Clients have no such timeout: see `admission/stall.ts`. */
  readonly writeMs: number;
  /** How soon a response must begin after the client has half-closed. With 0, a half-close counts as a disconnect. */
  readonly halfCloseMs: number;
  /** How much of a request body is read and discarded after an early response. A longer body ends the connection. */
  readonly discardSizeMax: number;
  /**
   * How long a closing connection keeps discarding input. Many clients read the response only after their whole upload.
   */
  readonly lingerMs: number;
}

/** The HTTP/1.1 limits and timeouts for peer connections. The idle and write timeouts are the same as etcd's. */
export const PEER_RULES: Http1Rules = {
  isLenient: false,
  idleMs: 5 * 60 * 1000,
  headMs: 30_000,
  bodyMs: 60_000,
  writeMs: 5000,
  halfCloseMs: 0,
  discardSizeMax: 256 * 1024,
  lingerMs: 1000,
};

/**
 * The HTTP/1.1 limits and timeouts for client connections. As in etcd, a client may be idle or pause in a stream
 * indefinitely.
 */
export const CLIENT_RULES: Http1Rules = {
  isLenient: true,
  idleMs: Infinity,
  headMs: HTTP_HEADER_TIMEOUT_MS,
  bodyMs: Infinity,
  writeMs: Infinity,
  // `nc` half-closes the connection after its request, and still reads the response.
  halfCloseMs: 100,
  discardSizeMax: Infinity,
  lingerMs: HTTP_HEADER_TIMEOUT_MS,
};
