/**
 * Converts a JSON value to a protobuf message with the rules and error messages of Go's protojson, which etcd's gateway
 * uses. Unknown fields are discarded. protojson varies the whitespace after "proto:" between builds; here it is a
 * space.
 *
 * `JsonValues` has already checked the syntax. This reader adds protojson's own checks: UTF-8 and surrogates in
 * strings, the types and ranges of values, and duplicate fields.
 */

import { Buffer } from "node:buffer";
import { create, type DescField, type DescMessage, type Message, ScalarType } from "@bufbuild/protobuf";
import { base64Decode } from "@bufbuild/protobuf/wire";
import { latin1, utf8Text } from "../../../base/bytes.ts";
import { goQuoted } from "../../../base/text/go_syntax.ts";
import { strictText } from "../../../base/text/strict_utf8.ts";

/** An error message quotes at most this many bytes of a token. */
const QUOTED_SIZE_MAX = 2048;
/** Up to this size, copying an ASCII string is faster than making a view of it and calling the decoder. */
const SHORT_STRING_SIZE_MAX = 64;
/**
 * The encoder copies a message once per enclosing message, so in a request that is nested deeper than FREE_DEPTH_MAX,
 * the depth times the request's size must not exceed MOVED_SIZE_MAX.
 */
const FREE_DEPTH_MAX = 16;
const MOVED_SIZE_MAX = 2 ** 30;

/** Thrown for JSON that does not match the message type, with protojson's error message. */
export class JsonMessageError extends Error {
  constructor(message: string) {
    super(`proto: ${message}`);
    this.name = "JsonMessageError";
  }
}

/** Reads a whole value. Throws JsonMessageError. */
export function messageFromJson(descriptor: DescMessage, json: Uint8Array): Message {
  return new Reader(json).message(descriptor, 0);
}

interface Token {
  readonly start: number;
  readonly end: number;
  /** The content of a string; undefined for everything else. */
  readonly text: string | undefined;
}

/** Fields by JSON name and by proto name. */
const fieldsOf = new WeakMap<DescMessage, Map<string, DescField>>();

function fieldNames(descriptor: DescMessage): Map<string, DescField> {
  let names = fieldsOf.get(descriptor);
  if (names === undefined) {
    names = new Map();
    for (const field of descriptor.fields) names.set(field.name, field);
    for (const field of descriptor.fields) names.set(field.jsonName, field);
    fieldsOf.set(descriptor, names);
  }
  return names;
}

const INVALID = Symbol("invalid");
const ABSENT = Symbol("absent");

class Reader {
  readonly #bytes: Uint8Array;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  message(descriptor: DescMessage, depth: number): Message {
    if (depth > FREE_DEPTH_MAX && depth * this.#bytes.length > MOVED_SIZE_MAX) {
      throw new JsonMessageError("exceeded max recursion depth");
    }
    if (this.#peek() !== 0x7b) throw this.#unexpected();
    this.#position++;
    const names = fieldNames(descriptor);
    const message = create(descriptor) as Message & Record<string, unknown>;
    const seen = new Set<number>();
    let oneofs: Set<string> | undefined;
    for (;;) {
      const next = this.#peek();
      if (next === 0x7d) {
        this.#position++;
        return message;
      }
      if (next === 0x2c) {
        this.#position++;
        continue;
      }
      const name = this.#token();
      this.#peek();
      this.#position++; // the colon
      const field = names.get(name.text!);
      if (field === undefined) {
        this.#skip();
        continue;
      }
      if (seen.has(field.number)) throw this.#error(name, `duplicate field ${this.#raw(name)}`);
      seen.add(field.number);
      if (this.#peek() === 0x6e) {
        this.#token(); // null leaves a field unset
        continue;
      }
      if (field.fieldKind === "list") {
        this.#list(field, message[field.localName] as unknown[], depth);
        continue;
      }
      if (field.fieldKind === "map") throw new Error(`${field}: maps are in no request of the gateway`);
      const { oneof } = field;
      if (oneof !== undefined) {
        oneofs ??= new Set();
        if (oneofs.has(oneof.name)) {
          const full = `${descriptor.typeName}.${oneof.name}`;
          throw this.#error(name, `error parsing ${this.#raw(name)}, oneof ${full} is already set`);
        }
        oneofs.add(oneof.name);
      }
      const value = field.fieldKind === "message" ? this.message(field.message, depth + 1) : this.#scalar(field);
      if (value === ABSENT) continue;
      if (oneof !== undefined) message[oneof.localName] = { case: field.localName, value };
      else message[field.localName] = value;
    }
  }

  #list(field: DescField & { fieldKind: "list" }, list: unknown[], depth: number): void {
    if (this.#peek() !== 0x5b) throw this.#unexpected();
    this.#position++;
    for (;;) {
      const next = this.#peek();
      if (next === 0x5d) {
        this.#position++;
        return;
      }
      if (next === 0x2c) {
        this.#position++;
        continue;
      }
      const value = field.listKind === "message" ? this.message(field.message, depth + 1) : this.#scalar(field);
      if (value !== ABSENT) list.push(value);
    }
  }

  #scalar(field: DescField): unknown {
    const token = this.#token();
    const value = field.enum !== undefined ? this.#enumValue(field, token) : this.#scalarValue(field, token);
    if (value !== INVALID) return value;
    const kind = field.enum !== undefined ? "enum" : ScalarType[field.scalar!].toLowerCase();
    throw this.#error(token, `invalid value for ${kind} field ${field.jsonName}: ${this.#raw(token)}`);
  }

  #scalarValue(field: DescField, token: Token): unknown {
    const { text } = token;
    switch (field.scalar) {
      case ScalarType.BOOL: {
        const raw = this.#raw(token);
        return raw === "true" ? true : raw === "false" ? false : INVALID;
      }
      case ScalarType.STRING:
        return text ?? INVALID;
      case ScalarType.BYTES:
        return text === undefined ? INVALID : base64Bytes(text) ?? INVALID;
      case ScalarType.INT32:
        return this.#integer(token, -0x8000_0000n, 0x7fff_ffffn, Number);
      case ScalarType.UINT32:
        return this.#integer(token, 0n, 0xffff_ffffn, Number);
      case ScalarType.INT64:
        return this.#integer(token, -0x8000_0000_0000_0000n, 0x7fff_ffff_ffff_ffffn, BigInt);
      case ScalarType.UINT64:
        return this.#integer(token, 0n, 0xffff_ffff_ffff_ffffn, BigInt);
      default:
        throw new Error(`${field}: this kind of number is in no request of the gateway`);
    }
  }

  #enumValue(field: DescField, token: Token): unknown {
    if (token.text !== undefined) {
      const value = field.enum!.values.find((candidate) => candidate.name === token.text);
      return value === undefined ? ABSENT : value.number;
    }
    const integer = isNumberStart(this.#bytes[token.start]) ? integerOf(this.#raw(token, Infinity)) : undefined;
    return integer === undefined || integer < -0x8000_0000n || integer > 0x7fff_ffffn ? INVALID : Number(integer);
  }

  #integer(token: Token, min: bigint, max: bigint, convert: (value: bigint) => number | bigint): unknown {
    let text: string;
    if (token.text === undefined) {
      if (!isNumberStart(this.#bytes[token.start])) return INVALID;
      text = this.#raw(token, Infinity);
    } else {
      const number = numberAtStart(token.text);
      if (number === undefined) return INVALID;
      text = number;
    }
    const value = integerOf(text);
    return value === undefined || value < min || value > max ? INVALID : convert(value);
  }

  /** Skips the value of an unknown field, but checks its strings. */
  #skip(): void {
    let depth = 0;
    do {
      const next = this.#peek();
      if (next === 0x7b || next === 0x5b) depth++;
      else if (next === 0x7d || next === 0x5d) depth--;
      else if (next !== 0x2c && next !== 0x3a) {
        this.#token();
        continue;
      }
      this.#position++;
    } while (depth > 0);
  }

  /** Skips whitespace, and returns the first byte of the next token. */
  #peek(): number {
    const bytes = this.#bytes;
    let i = this.#position;
    while (bytes[i] <= 0x20) i++;
    return bytes[this.#position = i];
  }

  /** Reads a field name, a scalar, or the opening bracket of an object or array. */
  #token(): Token {
    const first = this.#peek();
    const start = this.#position;
    if (first === 0x22) {
      const text = this.#string();
      return { start, end: this.#position, text };
    }
    let end = start + 1;
    if (first !== 0x7b && first !== 0x5b) {
      while (end < this.#bytes.length && isWordByte(this.#bytes[end])) end++;
    }
    this.#position = end;
    return { start, end, text: undefined };
  }

  #string(): string {
    const bytes = this.#bytes;
    const start = this.#position;
    let i = start + 1;
    let hasEscapes = false;
    let bits = 0;
    for (; bytes[i] !== 0x22; i++) {
      bits |= bytes[i];
      if (bytes[i] !== 0x5c) continue;
      hasEscapes = true;
      const half = surrogateAt(bytes, i);
      if (half === undefined) i++;
      else if (half === "high" && surrogateAt(bytes, i + 6) === "low") i += 11;
      else {
        // Decode the text before the invalid escape, so that invalid UTF-8 in it is reported first.
        this.#text(start, bytes.subarray(start, i));
        if (i + 12 > bytes.length) throw new JsonMessageError("unexpected EOF");
        throw this.#syntaxError(start, `invalid escape code ${goQuoted(bytes.subarray(i + 6, i + 12))} in string`);
      }
    }
    this.#position = i + 1;
    if (hasEscapes) return JSON.parse(this.#text(start, bytes.subarray(start, i + 1)));
    if (bits < 0x80 && i - start <= SHORT_STRING_SIZE_MAX) return latin1(bytes.slice(start + 1, i));
    return this.#text(start, bytes.subarray(start + 1, i));
  }

  #text(start: number, content: Uint8Array): string {
    const text = strictText(content);
    if (text === undefined) throw this.#syntaxError(start, "invalid UTF-8 in string");
    return text;
  }

  #raw({ start, end }: Token, sizeMax = QUOTED_SIZE_MAX): string {
    return utf8Text(this.#bytes.subarray(start, Math.min(end, start + sizeMax)));
  }

  #unexpected(): JsonMessageError {
    const token = this.#token();
    return this.#syntaxError(token.start, `unexpected token ${this.#raw(token)}`);
  }

  #syntaxError(position: number, message: string): JsonMessageError {
    return new JsonMessageError(`syntax error ${this.#place(position)}: ${message}`);
  }

  #error(token: Token, message: string): JsonMessageError {
    return new JsonMessageError(`${this.#place(token.start)}: ${message}`);
  }

  /** The column counts code points. The text before `position` has been read, so it is valid UTF-8. */
  #place(position: number): string {
    let line = 1;
    let column = 1;
    for (let i = 0; i < position; i++) {
      if (this.#bytes[i] === 0x0a) {
        line++;
        column = 1;
      } else if ((this.#bytes[i] & 0xc0) !== 0x80) column++;
    }
    return `(line ${line}:${column})`;
  }
}

/** Returns which half of a surrogate pair is escaped at `offset`: high (D800 to DBFF) or low (DC00 to DFFF). */
function surrogateAt(bytes: Uint8Array, offset: number): "high" | "low" | undefined {
  if (bytes[offset] !== 0x5c || bytes[offset + 1] !== 0x75 || (bytes[offset + 2] | 0x20) !== 0x64) return undefined;
  const digit = bytes[offset + 3] | 0x20;
  return digit < 0x38 ? undefined : digit < 0x63 ? "high" : "low";
}

function isNumberStart(byte: number): boolean {
  return byte === 0x2d || byte >= 0x30 && byte <= 0x39;
}

/** Whether the byte continues an unquoted token, such as a number or `true`. */
function isWordByte(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39 || byte >= 0x61 && byte <= 0x7a || byte >= 0x41 && byte <= 0x5a ||
    byte === 0x2d || byte === 0x2b || byte === 0x2e || byte === 0x5f;
}

/**
 * Returns the number at the start of a string. Like protojson, it ignores the rest of the string if a delimiter follows
 * the number, and refuses leading or trailing whitespace.
 */
function numberAtStart(text: string): string | undefined {
  if (text.trim() !== text) return undefined;
  const match = /^-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE](?:[+-](?=[^])|(?![+-])(?=[^]))[0-9]*)?/.exec(text);
  if (match === null) return undefined;
  const rest = text[match[0].length];
  return rest !== undefined && /[-+._a-zA-Z0-9]/.test(rest) ? undefined : match[0];
}

/** Parses a JSON number such as "1e2" or "1.50e1". Returns undefined if it is fractional or far out of range. */
function integerOf(number: string): bigint | undefined {
  const match = /^(-?)(?:0|([1-9][0-9]*))(?:\.([0-9]+))?(?:[eE]([+-]?[0-9]*))?$/.exec(number);
  if (match === null) return undefined;
  const integer = match[2] ?? "";
  const fraction = (match[3] ?? "").replace(/(?<!0)0+$/, "");
  if (integer === "" && fraction === "") return 0n;
  const exponent = match[4] === undefined || match[4] === "" ? 0 : Number(match[4]);
  if (!Number.isInteger(exponent) || Math.abs(exponent) > 0x7fff_ffff) return undefined;
  let digits: string;
  if (exponent >= 0) {
    if (fraction.length > exponent || integer.length + exponent > 20) return undefined;
    digits = integer + fraction + "0".repeat(exponent - fraction.length);
  } else {
    const point = integer.length + exponent;
    if (fraction !== "" || point < 0 || point > 20 || /[^0]/.test(integer.slice(point))) return undefined;
    digits = integer.slice(0, point);
  }
  const value = BigInt(digits);
  return match[1] === "-" ? -value : value;
}

/** Uses a loop, because `replace` would take a second for millions of line breaks. */
function withoutLineBreaks(text: string): string {
  const bytes = Buffer.from(text);
  let size = 0;
  for (let i = 0; i < bytes.length; i++) if (bytes[i] !== 0x0a && bytes[i] !== 0x0d) bytes[size++] = bytes[i];
  return bytes.toString("latin1", 0, size);
}

/** Decodes base64 as Go does: either alphabet, with optional padding and line breaks. Returns undefined if invalid. */
function base64Bytes(text: string): Uint8Array | undefined {
  const isPadded = text.length % 4 === 0;
  const isUrl = text.includes("-") || text.includes("_");
  const compact = /[\r\n]/.test(text) ? withoutLineBreaks(text) : text;
  const unpadded = isPadded ? compact.replace(/={1,2}$/, "") : compact;
  if (!(isUrl ? /^[A-Za-z0-9_-]*$/ : /^[A-Za-z0-9+/]*$/).test(unpadded)) return undefined;
  if (unpadded.length % 4 === 1) return undefined;
  if (isPadded && compact.length % 4 !== 0) return undefined;
  return isUrl ? new Uint8Array(Buffer.from(unpadded, "base64url")) : base64Decode(unpadded);
}
