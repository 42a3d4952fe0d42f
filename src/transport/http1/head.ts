/**
 * Parses header blocks (RFC 9112, sections 3 to 6) as a `HeadReader` has found them. If two programs could understand a block
 * differently, one request could be hidden inside another, so such blocks are refused.
 *
 * Each name and value is decoded by itself. A slice of the block's text would keep all of that in memory, for as long as a
 * stream or a cache keeps one token.
 */

import { Buffer } from "node:buffer";
import type { HttpField } from "../../io/net.ts";
import { CR, LF, MalformedError, SPACE, TAB } from "./head_reader.ts";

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
  /** The Host field, or the target's own. */
  readonly authority: string;
  /** HTTP/1.0: its response may not be chunked. */
  readonly isVersion10: boolean;
  readonly isContinueExpected: boolean;
}

export interface ResponseHead extends Head {
  readonly status: number;
}

const TOKEN = /[!#$%&'*+\-.^_`|~0-9A-Za-z]/;
const IS_TOKEN_BYTE = Uint8Array.from({ length: 256 }, (_, byte) => Number(TOKEN.test(String.fromCharCode(byte))));
const COLON = 58;

const REQUEST_LINE = new RegExp(`^(${TOKEN.source}+) ([^ \\t]+) HTTP/1\\.([01])$`);
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: .*)?$/;
/** The absolute form, which proxies send. Its host takes precedence over the Host field (RFC 9112, section 3.2.2). */
const ABSOLUTE_TARGET = /^[a-z][a-z0-9+.-]*:\/\/(?:[^/?#]*@)?([^/?#@]*)([/?].*)?$/i;
/** The bytes that Go allows in a Host field. It does not check their order. */
const HOST = /^[\w!$%&'()*+,\-.:;=[\]~]*$/;

/** Throws MalformedError. */
export function parseRequestHead(block: Uint8Array): RequestHead {
  const lines = new Lines(block), [, method, target, minor] = requestLineOf(lines);
  const headers = lines.fields(), isVersion10 = minor === "0";
  const { path, authority } = splitTarget(target, hostOf(headers, isVersion10));
  const expectation = isVersion10 ? undefined : onlyValue(headers, "expect")?.toLowerCase();
  if (expectation !== undefined && expectation !== "100-continue") throw new MalformedError("unknown expectation", 417);
  const { framing, size } = framingOf(headers, isVersion10);
  const isKeptAlive = !isVersion10 && !isClosing(headers);
  const isContinueExpected = expectation !== undefined && framing !== "none";
  return { method, path, authority, headers, isVersion10, isKeptAlive, isContinueExpected, framing, size };
}

/** For a block of which only the first line has to be complete. Throws MalformedError. */
export function checkRequestLine(block: Uint8Array): void {
  requestLineOf(new Lines(block));
}

/** The head of a response to a GET or a POST. Throws MalformedError. */
export function parseResponseHead(block: Uint8Array): ResponseHead {
  const lines = new Lines(block), match = STATUS_LINE.exec(lines.text());
  if (match === null) throw new MalformedError("malformed status line");
  const isVersion10 = match[1] === "0", status = Number(match[2]), headers = lines.fields();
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

/** Throws MalformedError. */
export function parseTrailers(block: Uint8Array): HttpField[] {
  return new Lines(block).fields();
}

/** Reads the lines of a block in order. Each ends with a line feed. */
class Lines {
  readonly #bytes: Buffer;
  #position = 0;

  constructor({ buffer, byteOffset, length }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, length);
  }

  text(): string {
    const start = this.#position;
    return this.#bytes.toString("latin1", start, this.#endLine(start));
  }

  /** All lines up to the empty one. */
  fields(): HttpField[] {
    const bytes = this.#bytes, fields: HttpField[] = [];
    for (let start = this.#position; bytes[start] !== CR && bytes[start] !== LF; start = this.#position) {
      let colon = start;
      while (IS_TOKEN_BYTE[bytes[colon]] === 1) colon++;
      // A name that begins with a space would continue the line before (obs-fold). One that ends with a space means
      // different things to different programs.
      if (colon === start || bytes[colon] !== COLON) throw new MalformedError("malformed header field");
      let from = colon + 1, to = this.#endLine(from);
      while (from < to && isBlank(bytes[from])) from++;
      while (from < to && isBlank(bytes[to - 1])) to--;
      fields.push([bytes.toString("latin1", start, colon).toLowerCase(), bytes.toString("latin1", from, to)]);
    }
    return fields;
  }

  /** Moves to the next line, and returns where the text of this one ends. */
  #endLine(from: number): number {
    const bytes = this.#bytes;
    let end = from;
    while (bytes[end] !== CR && bytes[end] !== LF) end++;
    this.#position = end + (bytes[end] === CR ? 2 : 1);
    return end;
  }
}

function isBlank(byte: number): boolean {
  return byte === SPACE || byte === TAB;
}

function requestLineOf(lines: Lines): RegExpExecArray {
  const match = REQUEST_LINE.exec(lines.text());
  if (match === null) throw new MalformedError("malformed request line");
  return match;
}

/** Throws MalformedError if the field is repeated. */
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
  const codings = headers.filter(([name]) => name === "transfer-encoding");
  if (codings.length > 0) {
    if (isVersion10 || length !== undefined || codings.length > 1) throw new MalformedError("ambiguous length of body");
    if (codings[0][1].toLowerCase() !== "chunked") throw new MalformedError("unsupported transfer encoding", 501);
    return { framing: "chunked", size: 0 };
  }
  if (length === undefined) return NO_BODY;
  // Fifteen digits are a safe integer.
  if (!/^0*\d{1,15}$/.test(length)) throw new MalformedError("malformed length of body");
  return { framing: "length", size: Number(length) };
}

function isClosing(headers: readonly HttpField[]): boolean {
  return headers.some(([name, value]) => name === "connection" && /(?:^|,)[ \t]*close[ \t]*(?:,|$)/i.test(value));
}
