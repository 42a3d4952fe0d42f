/** The request line, Host and Transfer-Encoding of HTTP/1, read as Go's server reads them. */

import { Buffer } from "node:buffer";
import type { IncomingMessage } from "node:http";
import { concatBytes } from "../base/bytes.ts";

/** The origin of every URL that the application sees. The real host may be missing or fit no URL, so it travels apart. */
const URL_ORIGIN = "http://localhost";

export interface RequestTarget {
  /** Empty if the client named none, which HTTP/1.0 allows. */
  readonly host: string;
  /** Path and query as sent; "*" for the server as a whole. */
  readonly rawPath: string;
}

/** The bytes that Go allows in a Host header. It does not check their order. */
const HOST = /^[\w!$%&'()*+,\-.:;=[\]~]*$/;

/** The absolute form, which proxies send. Its host takes precedence over the header (RFC 9112, section 3.2.2). */
const ABSOLUTE_TARGET = /^[a-z][a-z0-9+.-]*:\/\/(?:[^/?]*@)?([^/?]*)(.*)$/i;

/** A request head that a script writes is shorter than this. */
const SCRIPTED_HEAD_SIZE_MAX = 1024;

/** The target of a request, or Go's reason for status 400. */
export function readTarget({ url = "/", headers, rawHeaders, httpVersion }: IncomingMessage): RequestTarget | string {
  const hostCount = rawHeaders.filter((name, i) => i % 2 === 0 && name.toLowerCase() === "host").length;
  if (hostCount === 0 && httpVersion === "1.1") return "missing required Host header";
  if (hostCount > 1) return "too many Host headers";
  const { host = "" } = headers;
  if (!HOST.test(host)) return "malformed Host header";
  if (url.startsWith("/") || url === "*") return { host, rawPath: url };
  const [, authority, rest] = ABSOLUTE_TARGET.exec(url) ?? [];
  if (rest === undefined) return "malformed request target";
  return { host: authority || host, rawPath: rest.startsWith("/") ? rest : `/${rest}` };
}

/**
 * Whether the body is delimited by its length or by plain chunks. With any other coding the parser may take the body for
 * empty, as it does after an upgrade offer, and no length is announced by which `checkWholeBody` could tell.
 */
export function hasKnownFraming({ headers }: IncomingMessage): boolean {
  return (headers["transfer-encoding"] ?? "chunked").toLowerCase() === "chunked";
}

/** The URL for the application. A URL parser would take a backslash for a slash and cut off a fragment; Go does neither. */
export function applicationUrl(rawPath: string): string {
  const url = URL_ORIGIN + rawPath.replace(/[\\#]/g, encodeURIComponent);
  // Hono's adapter refuses an encoded dot segment without a reason. No route is chosen by this URL.
  return /\/\.?%2e/i.test(rawPath) ? URL.parse(url)?.href ?? url : url;
}

/**
 * The first bytes of a connection, with CRLF at the end of every line of the request head. Go also accepts a line feed
 * alone, as `echo | nc` sends it; our parsers do not. Undefined: more must be read first, as a shell writes line by line.
 */
export function withStrictLineEnds(bytes: Uint8Array): Uint8Array | undefined {
  const text = Buffer.from(bytes.subarray(0, SCRIPTED_HEAD_SIZE_MAX)).toString("latin1");
  const head = /^[A-Z]+ [^]*?\n\r?\n/.exec(text)?.[0];
  if (head === undefined) {
    const isUnfinished = bytes.length < SCRIPTED_HEAD_SIZE_MAX && /^[A-Z]+ .* HTTP\/1\.\d\r?\n(?:.*\r?\n)*$/.test(text);
    return isUnfinished ? undefined : bytes;
  }
  const strict = head.replace(/\r?\n/g, "\r\n");
  return strict === head ? bytes : concatBytes([Buffer.from(strict, "latin1"), bytes.subarray(head.length)]);
}
