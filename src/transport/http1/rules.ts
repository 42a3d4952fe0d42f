import { HTTP_HEADER_TIMEOUT_MS } from "../../base/limits.ts";

/** What a server accepts, and how long it waits. Times are milliseconds; after each, the connection is dropped. */
export interface Http1Rules {
  /**
   * Accepts what scripts send and Go's server accepts: lines of a head that end without a carriage return, and empty lines
   * before a request. The framing of a body is always strict. Such lines are always accepted in the first head of a
   * connection, since health checks send them to every port.
   */
  readonly isLenient: boolean;
  /** One more connection is dropped as it comes. */
  readonly connectionsMax: number;
  /** Without a request. */
  readonly idleMs: number;
  /** For a request's head from its first byte on, and for the rest of a body that got its response early. */
  readonly headMs: number;
  /** Between two reads of a body. */
  readonly bodyMs: number;
  /** In which the client takes nothing of a response that has a length, or is complete. */
  readonly stallMs: number;
  /** The same for any other response. */
  readonly streamStallMs: number;
  /** For a response to begin after the client has closed its half of the connection. 0: such a client counts as gone. */
  readonly halfCloseMs: number;
  /** Bytes that are read and dropped of a body that got its response early. Beyond them, the connection ends. */
  readonly discardSizeMax: number;
  /** For a client that is still sending when its connection ends. Many read the last response only after their whole upload. */
  readonly lingerMs: number;
}

/** The idle and stall times are etcd's. */
export const PEER_RULES: Http1Rules = {
  isLenient: false,
  connectionsMax: 1024,
  idleMs: 5 * 60 * 1000,
  headMs: 30_000,
  bodyMs: 60_000,
  stallMs: 5000,
  streamStallMs: 5000,
  halfCloseMs: 0,
  discardSizeMax: 256 * 1024,
  lingerMs: 1000,
};

/** As in etcd, a client may be idle or pause in a stream for as long as it likes. The listener limits the connections. */
export const CLIENT_RULES: Http1Rules = {
  isLenient: true,
  connectionsMax: Infinity,
  idleMs: Infinity,
  headMs: HTTP_HEADER_TIMEOUT_MS,
  bodyMs: Infinity,
  stallMs: 60_000,
  streamStallMs: Infinity,
  // `nc` closes its half after the request, and still reads.
  halfCloseMs: 100,
  discardSizeMax: Infinity,
  lingerMs: HTTP_HEADER_TIMEOUT_MS,
};
