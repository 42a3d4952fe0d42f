/**
 * HPACK (RFC 7541) for the client. The server's decoder is built for throughput, and its lookup tables take 5 ms to set
 * up. This decoder needs no such tables, and reads the few headers of a response bit by bit.
 */

import { bytesFromLatin1, concatBytes, latin1 } from "../../base/bytes.ts";
import { DEFAULT_HEADER_TABLE_SIZE, HUFFMAN_CODE_LENGTHS, STATIC_FIELDS } from "../../transport/rpc/common/mod.ts";
import type { Headers } from "../transport.ts";

/** Encodes literal fields without Huffman coding (section 6.2.2). The strings are Latin-1. */
export function encodeHeaders(headers: Headers): Uint8Array {
  const parts: Uint8Array[] = [];
  for (const [name, value] of headers) {
    parts.push(new Uint8Array([0]));
    for (const text of [name, value]) parts.push(lengthPrefix(text.length), bytesFromLatin1(text));
  }
  return concatBytes(parts);
}

/** An integer with a prefix of seven bits (section 5.1). */
function lengthPrefix(length: number): Uint8Array {
  if (length < 127) return new Uint8Array([length]);
  const bytes = [127];
  let rest = length - 127;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(rest % 128 + 128);
  return new Uint8Array([...bytes, rest]);
}

/** The bytes that a dynamic table entry counts in addition to its name and value (section 4.1). */
const ENTRY_OVERHEAD = 32;

/** Holds the dynamic table of one connection, so it must decode every header block of that connection, in order. */
export class HeaderDecoder {
  /** The dynamic table, with the newest entry first. */
  readonly #entries: (readonly [name: string, value: string])[] = [];
  #size = 0;
  #sizeMax = DEFAULT_HEADER_TABLE_SIZE;

  /** Throws an Error for a malformed block. If a name is repeated, its last value wins. */
  decode(block: Uint8Array): Map<string, string> {
    const headers = new Map<string, string>();
    let position = 0;

    const integer = (prefixBits: number): number => {
      const mask = (1 << prefixBits) - 1;
      let value = block[position++] & mask;
      if (value < mask) return value;
      for (let factor = 1;; factor *= 128) {
        const byte = block[position++];
        if (byte === undefined || factor > 2 ** 21) throw new Error("a header block is malformed");
        value += (byte & 0x7f) * factor;
        if (byte < 0x80) return value;
      }
    };
    const text = (): string => {
      const isCoded = block[position] >= 0x80;
      const size = integer(7);
      const bytes = block.subarray(position, position + size);
      position += size;
      if (!(position <= block.length)) throw new Error("a header block is cut off");
      return isCoded ? huffmanText(bytes) : latin1(bytes);
    };
    const known = (index: number) => {
      const field = STATIC_FIELDS[index - 1] ?? this.#entries[index - 1 - STATIC_FIELDS.length];
      if (field === undefined) throw new Error("a header block refers to a field that there is not");
      return field;
    };

    while (position < block.length) {
      const first = block[position];
      if (first >= 0x80) {
        const [name, value] = known(integer(7));
        headers.set(name, value);
      } else if (first >= 0x20 && first < 0x40) {
        this.#sizeMax = integer(5);
        if (this.#sizeMax > DEFAULT_HEADER_TABLE_SIZE) throw new Error("the server's header table is too large");
        this.#evict();
      } else {
        const index = integer(first >= 0x40 ? 6 : 4);
        const name = index === 0 ? text() : known(index)[0];
        const value = text();
        headers.set(name, value);
        if (first < 0x40) continue;
        this.#entries.unshift([name, value]);
        this.#size += name.length + value.length + ENTRY_OVERHEAD;
        this.#evict();
      }
    }
    return headers;
  }

  #evict(): void {
    while (this.#size > this.#sizeMax) {
      const [name, value] = this.#entries.pop()!;
      this.#size -= name.length + value.length + ENTRY_OVERHEAD;
    }
  }
}

/** The canonical Huffman code, indexed by code length: each length's first code, and its symbols in code order. */
let codes: { readonly first: number; readonly symbols: readonly number[] }[] | undefined;

function codesByLength() {
  const symbols: number[][] = Array.from({ length: 31 }, () => []);
  HUFFMAN_CODE_LENGTHS.forEach((length, symbol) => symbols[length].push(symbol));
  let next = 0;
  return symbols.map((symbols) => {
    const first = next;
    next = 2 * (first + symbols.length);
    return { first, symbols };
  });
}

/** Decodes a Huffman-coded string. Leftover bits must be padding: fewer than eight, and all ones. */
function huffmanText(bytes: Uint8Array): string {
  codes ??= codesByLength();
  let text = "";
  let code = 0;
  let length = 0;
  for (const byte of bytes) {
    for (let bit = 7; bit >= 0; bit--) {
      code = 2 * code + (byte >> bit & 1);
      const entry = codes[++length];
      if (entry === undefined) throw new Error("a header is malformed");
      const symbol = entry.symbols[code - entry.first];
      if (symbol === undefined) continue;
      if (symbol === 256) throw new Error("a header is malformed");
      text += String.fromCharCode(symbol);
      code = length = 0;
    }
  }
  if (length > 7 || code !== 2 ** length - 1) throw new Error("a header is malformed");
  return text;
}
