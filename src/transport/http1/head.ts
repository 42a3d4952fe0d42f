/**
 * Parses header blocks (RFC 9112, sections 3 to 6) as a `HeadReader` has found them. If two programs could understand a
 * block differently, one request could be hidden inside another, so such blocks are refused.
 *
 * Each line is decoded by itself. A slice of the block's text would keep all of that in memory, for as long as a
 * stream or a cache keeps one token.
 */

import { hasToken } from "../../base/text/header_values.ts";
import { parseNatural } from "../../base/text/scalars.ts";
import type { HttpField } from "../../io/net.ts";
import { CR, LF, MalformedError } from "./head_reader.ts";
import { LineCache } from "./line_cache.ts";

/** How the end of a body is recognized. */
export type Framing = "none" | "length" | "chunked" | "until close";

interface Head {
  readonly headers: readonly HttpField[];
  readonly isKeptAlive: boolean;
  readonly framing: Framing;
  /** The body's size, if its framing is "length". */
  readonly size: number;
}

export interface RequestHead extends Head {
  readonly method: string;
  /** Path and query as sent, or "*". */
  readonly path: string;
  /** The host of an absolute request target, or else the Host field. */
  readonly authority: string;
  /** True for an HTTP/1.0 request, whose response must not be chunked. */
  readonly isVersion10: boolean;
  readonly isContinueExpected: boolean;
}

export interface ResponseHead extends Head {
  readonly status: number;
}

const TOKEN = /[!#$%&'*+\-.^_`|~0-9A-Za-z]/;
/** Rejects leading whitespace (obs-fold), and whitespace before the colon, which programs interpret differently. */
const FIELD_LINE = new RegExp(`^(${TOKEN.source}+):[ \\t]*(?![ \\t])(.*[^ \\t])?`);
const REQUEST_LINE = new RegExp(`^(${TOKEN.source}+) ([^ \\t]+) HTTP/1\\.([01])$`);
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: .*)?$/;
/** The absolute form, which proxies send. Its host takes precedence over the Host field (RFC 9112, section 3.2.2). */
const ABSOLUTE_TARGET = /^[a-z][a-z0-9+.-]*:\/\/(?:[^/?#]*@)?([^/?#@]*)([/?].*)?$/i;
/** The bytes that Go allows in a Host field. It does not check their order. */
const HOST = /^[\w!$%&'()*+,\-.:;=[\]~]*$/;

/** Parses a request line and its header fields. Throws MalformedError. */
export function parseRequestHead(block: Uint8Array): RequestHead {
  const lines = new Lines(block);
  const { method, target, isVersion10 } = lines.next(requestLines);
  const headers = lines.fields();
  const { path, authority } = splitTarget(target, hostOf(headers, isVersion10));
  const expectation = isVersion10 ? "" : onlyValue(headers, "expect")?.toLowerCase() ?? "";
  if (expectation !== "" && expectation !== "100-continue") throw new MalformedError("unknown expectation", 417);
  const { framing, size } = framingOf(headers, isVersion10);
  const isKeptAlive = !isVersion10 && !isClosing(headers);
  const isContinueExpected = expectation !== "" && framing !== "none";
  return { method, path, authority, headers, isVersion10, isKeptAlive, isContinueExpected, framing, size };
}

/** Validates the first line of a header block that may be incomplete. Throws MalformedError. */
export function checkRequestLine(block: Uint8Array): void {
  new Lines(block).next(requestLines);
}

/** Parses the status line and header fields of a response to a GET or a POST. Throws MalformedError. */
export function parseResponseHead(block: Uint8Array): ResponseHead {
  const lines = new Lines(block);
  const { status, isVersion10 } = lines.next(statusLines);
  const headers = lines.fields();
  const isBodiless = status < 200 || status === 204 || status === 304;
  const told = isBodiless ? NO_BODY : framingOf(headers, isVersion10);
  const isUntilClose = !isBodiless && told.framing === "none";
  return {
    status,
    headers,
    isKeptAlive: !isVersion10 && !isUntilClose && !isClosing(headers),
    framing: isUntilClose ? "until close" : told.framing,
    size: told.size,
  };
}

/** Parses the trailer fields that follow a chunked body. Throws MalformedError. */
export function parseTrailers(block: Uint8Array): HttpField[] {
  return new Lines(block).fields();
}

const requestLines = new LineCache((line) => {
  const [, method, target, minor] = REQUEST_LINE.exec(line) ?? refuse("malformed request line");
  return { method, target, isVersion10: minor === "0" };
});

const statusLines = new LineCache((line) => {
  const [, minor, status] = STATUS_LINE.exec(line) ?? refuse("malformed status line");
  return { status: Number(status), isVersion10: minor === "0" };
});

function parseField(line: string): HttpField {
  const [, name, value = ""] = FIELD_LINE.exec(line) ?? refuse("malformed header field");
  return [name.toLowerCase(), value];
}

/** Interning a new name is slow, so only this many field names of a block are interned. */
const INTERNED_FIELDS_MAX = 64;
const laterFieldLines = new LineCache(parseField);
const fieldLines = new LineCache((line): HttpField => {
  const [name, value] = parseField(line);
  // Using the name as a property key makes the runtime intern it, so that later comparisons are by address.
  return [Object.keys({ [name]: 0 })[0], value];
});

function refuse(message: string): never {
  throw new MalformedError(message);
}

/** Reads the lines of a block in order. Each ends with a line feed. */
class Lines {
  readonly #bytes: Uint8Array;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  next<Meaning>(cache: LineCache<Meaning>): Meaning {
    const bytes = this.#bytes;
    const start = this.#position;
    let end = start;
    while (bytes[end] !== CR && bytes[end] !== LF) end++;
    this.#position = end + (bytes[end] === CR ? 2 : 1);
    return cache.get(bytes, start, end);
  }

  /** Parses the remaining lines as header fields, up to the empty line that ends the block. */
  fields(): HttpField[] {
    const bytes = this.#bytes;
    const fields: HttpField[] = [];
    while (bytes[this.#position] !== CR && bytes[this.#position] !== LF) {
      fields.push(this.next(fields.length < INTERNED_FIELDS_MAX ? fieldLines : laterFieldLines));
    }
    return fields;
  }
}

/** Returns the value of the header `name`, if present. Throws MalformedError if the header is repeated. */
function onlyValue(headers: readonly HttpField[], name: string): string | undefined {
  let value: string | undefined;
  for (const field of headers) {
    if (field[0] !== name) continue;
    if (value !== undefined) throw new MalformedError(`too many ${name} headers`);
    value = field[1];
  }
  return value;
}

function hostOf(headers: readonly HttpField[], isVersion10: boolean): string {
  const host = onlyValue(headers, "host");
  if (host === undefined && !isVersion10) throw new MalformedError("missing required Host header");
  if (host !== undefined && !HOST.test(host)) throw new MalformedError("malformed Host header");
  return host ?? "";
}

function splitTarget(target: string, host: string): { path: string; authority: string } {
  if (target.startsWith("/") || target === "*") return { path: target, authority: host };
  const [, authority, rest = ""] = ABSOLUTE_TARGET.exec(target) ?? [];
  if (authority === undefined || !HOST.test(authority)) throw new MalformedError("malformed request target");
  return { path: rest.startsWith("/") ? rest : `/${rest}`, authority: authority || host };
}

const NO_BODY = { framing: "none", size: 0 } as const;

function framingOf(headers: readonly HttpField[], isVersion10: boolean): { framing: Framing; size: number } {
  const length = onlyValue(headers, "content-length");
  const codings = headers.filter((field) => field[0] === "transfer-encoding");
  if (codings.length > 0) {
    if (isVersion10 || length !== undefined || codings.length > 1) throw new MalformedError("ambiguous length of body");
    if (codings[0][1].toLowerCase() !== "chunked") throw new MalformedError("unsupported transfer encoding", 501);
    return { framing: "chunked", size: 0 };
  }
  if (length === undefined) return NO_BODY;
  return { framing: "length", size: parseNatural(length) ?? refuse("malformed length of body") };
}

function isClosing(headers: readonly HttpField[]): boolean {
  return headers.some((field) => field[0] === "connection" && hasToken(field[1], "close"));
}
