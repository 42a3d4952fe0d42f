/**
 * Splits a stream of bytes into JSON values, as Go's encoding/json decoder does for grpc-gateway. Like that decoder, it
 * returns a value without checking the bytes after it, and it uses the same error messages.
 */

import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { attempt } from "../../../base/errors/attempt.ts";
import { goEscaped } from "../../../base/text/go_syntax.ts";

/** Deeper nesting counts as malformed, so that reading a request cannot exhaust the stack. Go allows 10,000 levels. */
const GATEWAY_JSON_DEPTH_MAX = 3001;

/** Thrown for input that is not JSON, with the error message of Go's decoder. */
export class JsonSyntaxError extends Error {
  override name = "JsonSyntaxError";
}

// The scanner's states. Each says what kind of input may come next.
const VALUE = 0;
const VALUE_OR_CLOSE = 1;
const KEY = 2;
const KEY_OR_CLOSE = 3;
const AFTER_VALUE = 4;
const STRING = 5;
const ESCAPE = 6;
const ESCAPE_HEX = 7;
const MINUS = 8;
const ZERO = 9;
const DIGITS = 10;
const POINT = 11;
const FRACTION = 12;
const EXPONENT = 13;
const EXPONENT_SIGN = 14;
const EXPONENT_DIGITS = 15;
const WORD = 16;

// The part of an enclosing JSON object or array that the scanner is in.
const OBJECT_KEY = 0;
const OBJECT_VALUE = 1;
const ARRAY_VALUE = 2;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

export class JsonValues {
  /** Holds the unconsumed input from `#start` to `#length`, and doubles in size when it is full. */
  #buffer = EMPTY_BYTES;
  #length = 0;
  /** The offset of the value being read. */
  #start = 0;
  /** The offset of the next byte to read. */
  #position = 0;
  #state = VALUE;
  #enclosing: number[] = [];
  #hexLeft = 0;
  #word = "";
  #wordIndex = 0;
  #error: JsonSyntaxError | undefined;

  /** Bytes of the value that is not complete yet. */
  get pendingSize(): number {
    return this.#length - this.#start;
  }

  /** Frees a buffer that an earlier value has left mostly empty, and returns the memory that is still held. */
  shrink(): number {
    if (this.#buffer.length > 2 * this.pendingSize) {
      this.#buffer = this.#buffer.slice(this.#start, this.#length);
      this.#length -= this.#start;
      this.#position -= this.#start;
      this.#start = 0;
    }
    return this.#buffer.length;
  }

  /** Adds input, which invalidates the values that were returned earlier. */
  feed(chunk: Uint8Array): void {
    const pending = this.#length - this.#start;
    if (pending + chunk.length > this.#buffer.length) {
      const grown = new Uint8Array(Math.max(2 * this.#buffer.length, pending + chunk.length));
      if (pending > 0) grown.set(this.#buffer.subarray(this.#start, this.#length));
      this.#buffer = grown;
    } else if (this.#start > 0) {
      this.#buffer.copyWithin(0, this.#start, this.#length);
    }
    this.#buffer.set(chunk, pending);
    this.#length = pending + chunk.length;
    this.#position -= this.#start;
    this.#start = 0;
  }

  /** Returns the next complete value, if any. Throws a JsonSyntaxError that later calls repeat. */
  next(): Uint8Array | undefined {
    if (this.#error !== undefined) throw this.#error;
    while (this.#position < this.#length) {
      if (this.#state === STRING) this.#skipText();
      if (this.#position === this.#length) return undefined;
      if (this.#isValueBefore(this.#buffer[this.#position])) return this.#take(this.#position);
      this.#position++;
      if (this.#enclosing.length === 0 && this.#state === AFTER_VALUE && this.#isClosed()) {
        return this.#take(this.#position);
      }
    }
    return undefined;
  }

  /** Like `next`, for the end of the input, which completes a scalar. Throws "unexpected EOF" inside a value. */
  last(): Uint8Array | undefined {
    const value = this.next();
    if (value !== undefined || this.pendingSize === 0) return value;
    if (this.#endsWithSpace()) return this.#take(this.#position);
    throw this.#fail("unexpected EOF");
  }

  /** Whether a following space would complete the pending input, as it does for a number, string or literal. */
  #endsWithSpace(): boolean {
    // Ignore a syntax error that the added space causes in a literal or number: the input simply ended too early.
    return attempt(() => this.#isValueBefore(0x20), JsonSyntaxError) ?? false;
  }

  /** Whether the last byte closed an object or array. Other values are complete only once another byte follows. */
  #isClosed(): boolean {
    const byte = this.#buffer[this.#position - 1];
    return byte === 0x7d || byte === 0x5d;
  }

  #take(end: number): Uint8Array {
    // The first view of a small array is expensive, because the runtime has to allocate an ArrayBuffer for it.
    const value = end - this.#start === this.#buffer.length ? this.#buffer : this.#buffer.subarray(this.#start, end);
    this.#start = end;
    this.#position = end;
    this.#state = VALUE;
    return value;
  }

  #skipText(): void {
    const buffer = this.#buffer;
    const length = this.#length;
    let i = this.#position;
    while (i < length) {
      const byte = buffer[i];
      if (byte === QUOTE || byte === BACKSLASH || byte < 0x20) break;
      i++;
    }
    this.#position = i;
  }

  /** Advances the scanner by one byte. Returns true if the top-level JSON value ended just before that byte. */
  #isValueBefore(byte: number): boolean {
    switch (this.#state) {
      case VALUE_OR_CLOSE:
        if (isSpace(byte)) return false;
        if (byte === 0x5d) return this.#afterValue(byte);
        return this.#beginValue(byte);
      case VALUE:
        if (!isSpace(byte)) return this.#beginValue(byte);
        // Space before a value is dropped as it is read.
        if (this.#position === this.#start) this.#start++;
        return false;
      case KEY_OR_CLOSE:
        if (isSpace(byte)) return false;
        if (byte === 0x7d) {
          this.#enclosing[this.#enclosing.length - 1] = OBJECT_VALUE;
          return this.#afterValue(byte);
        }
        return this.#beginKey(byte);
      case KEY:
        if (isSpace(byte)) return false;
        return this.#beginKey(byte);
      case AFTER_VALUE:
        return this.#afterValue(byte);
      case STRING:
        if (byte === QUOTE) this.#state = AFTER_VALUE;
        else if (byte === BACKSLASH) this.#state = ESCAPE;
        else if (byte < 0x20) throw this.#invalid(byte, "in string literal");
        return false;
      case ESCAPE:
        if (byte === 0x75) {
          this.#hexLeft = 4;
          this.#state = ESCAPE_HEX;
        } else if ('bfnrt\\/"'.includes(String.fromCharCode(byte))) {
          this.#state = STRING;
        } else throw this.#invalid(byte, "in string escape code");
        return false;
      case ESCAPE_HEX:
        if (!isHexDigit(byte)) throw this.#invalid(byte, "in \\u hexadecimal character escape");
        if (--this.#hexLeft === 0) this.#state = STRING;
        return false;
      case MINUS:
        if (byte === 0x30) this.#state = ZERO;
        else if (isDigit(byte)) this.#state = DIGITS;
        else throw this.#invalid(byte, "in numeric literal");
        return false;
      case DIGITS:
        if (isDigit(byte)) return false;
        return this.#afterInteger(byte);
      case ZERO:
        return this.#afterInteger(byte);
      case POINT:
        if (!isDigit(byte)) throw this.#invalid(byte, "after decimal point in numeric literal");
        this.#state = FRACTION;
        return false;
      case FRACTION:
        if (isDigit(byte)) return false;
        if (byte === 0x65 || byte === 0x45) {
          this.#state = EXPONENT;
          return false;
        }
        return this.#afterValue(byte);
      case EXPONENT:
        if (byte === 0x2b || byte === 0x2d) {
          this.#state = EXPONENT_SIGN;
          return false;
        }
        return this.#exponentDigit(byte);
      case EXPONENT_SIGN:
        return this.#exponentDigit(byte);
      case EXPONENT_DIGITS:
        if (isDigit(byte)) return false;
        return this.#afterValue(byte);
      default:
        if (byte !== this.#word.charCodeAt(this.#wordIndex)) {
          throw this.#invalid(byte, `in literal ${this.#word} (expecting '${this.#word[this.#wordIndex]}')`);
        }
        if (++this.#wordIndex === this.#word.length) this.#state = AFTER_VALUE;
        return false;
    }
  }

  #beginValue(byte: number): boolean {
    if (byte === 0x7b) {
      this.#enclose(OBJECT_KEY, byte);
      this.#state = KEY_OR_CLOSE;
    } else if (byte === 0x5b) {
      this.#enclose(ARRAY_VALUE, byte);
      this.#state = VALUE_OR_CLOSE;
    } else if (byte === QUOTE) this.#state = STRING;
    else if (byte === 0x2d) this.#state = MINUS;
    else if (byte === 0x30) this.#state = ZERO;
    else if (isDigit(byte)) this.#state = DIGITS;
    else if (byte === 0x74) this.#beginWord("true");
    else if (byte === 0x66) this.#beginWord("false");
    else if (byte === 0x6e) this.#beginWord("null");
    else throw this.#invalid(byte, "looking for beginning of value");
    return false;
  }

  #beginWord(word: string): void {
    this.#word = word;
    this.#wordIndex = 1;
    this.#state = WORD;
  }

  #beginKey(byte: number): boolean {
    if (byte !== QUOTE) throw this.#invalid(byte, "looking for beginning of object key string");
    this.#state = STRING;
    return false;
  }

  #enclose(kind: number, byte: number): void {
    if (this.#enclosing.length >= GATEWAY_JSON_DEPTH_MAX) throw this.#invalid(byte, "exceeded max depth");
    this.#enclosing.push(kind);
  }

  #afterInteger(byte: number): boolean {
    if (byte === 0x2e) this.#state = POINT;
    else if (byte === 0x65 || byte === 0x45) this.#state = EXPONENT;
    else return this.#afterValue(byte);
    return false;
  }

  #exponentDigit(byte: number): boolean {
    if (!isDigit(byte)) throw this.#invalid(byte, "in exponent of numeric literal");
    this.#state = EXPONENT_DIGITS;
    return false;
  }

  #afterValue(byte: number): boolean {
    const depth = this.#enclosing.length;
    if (depth === 0) return true;
    this.#state = AFTER_VALUE;
    if (isSpace(byte)) return false;
    const kind = this.#enclosing[depth - 1];
    if (kind === OBJECT_KEY) {
      if (byte !== 0x3a) throw this.#invalid(byte, "after object key");
      this.#enclosing[depth - 1] = OBJECT_VALUE;
      this.#state = VALUE;
    } else if (kind === OBJECT_VALUE) {
      if (byte === 0x2c) {
        this.#enclosing[depth - 1] = OBJECT_KEY;
        this.#state = KEY;
      } else if (byte === 0x7d) this.#enclosing.pop();
      else throw this.#invalid(byte, "after object key:value pair");
    } else if (byte === 0x2c) this.#state = VALUE;
    else if (byte === 0x5d) this.#enclosing.pop();
    else throw this.#invalid(byte, "after array element");
    return false;
  }

  #invalid(byte: number, where: string): JsonSyntaxError {
    return this.#fail(`invalid character ${quotedByte(byte)} ${where}`);
  }

  #fail(message: string): JsonSyntaxError {
    this.#error = new JsonSyntaxError(message);
    return this.#error;
  }
}

function quotedByte(byte: number): string {
  if (byte === 0x27) return "'\\''";
  if (byte === QUOTE) return "'\"'";
  return `'${goEscaped(String.fromCharCode(byte))}'`;
}

function isSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

function isHexDigit(byte: number): boolean {
  return isDigit(byte) || byte >= 0x61 && byte <= 0x66 || byte >= 0x41 && byte <= 0x46;
}
