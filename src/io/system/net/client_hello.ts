/**
 * Reads a ClientHello (RFC 8446, section 4.1.2) before the runtime does. The runtime could choose a certificate by
 * name, but not whether to request one from the client.
 *
 *     record header (5) | type and size (4) | version (2) | random (32) | session ID | suites | compression | extensions
 *
 * The last four are vectors: a big-endian size, then that many bytes. An extension is a type (2) and a vector.
 */

import type { ClientHello } from "../../net.ts";

const SERVER_NAME = 0;
const ALPN = 16;

/** The most ALPN protocols that are read. Real clients offer two or three. */
const PROTOCOL_COUNT_MAX = 16;

/** Does not validate: the runtime refuses a malformed message. Extensions beyond the first record count as absent. */
export function readClientHello(bytes: Uint8Array): ClientHello {
  const message = new Cursor(bytes).skip(3).vector(2).skip(4 + 2 + 32);
  for (const prefixSize of [1, 2, 1]) message.vector(prefixSize);
  const extensions = message.vector(2);
  let serverName = "";
  const protocols: string[] = [];
  while (!extensions.isAtEnd) {
    const type = extensions.integer(2);
    const body = extensions.vector(2);
    // The extension holds a list with one entry: a type byte, then the host name (RFC 6066, section 3).
    if (type === SERVER_NAME) serverName = body.vector(2).skip(1).vector(2).text();
    if (type !== ALPN) continue;
    const names = body.vector(2);
    while (!names.isAtEnd && protocols.length < PROTOCOL_COUNT_MAX) protocols.push(names.vector(1).text());
  }
  return { serverName, protocols };
}

/** Reads the fields of a TLS message in order. Past the end of the input, it returns zeros and empty vectors. */
class Cursor {
  readonly #bytes: Uint8Array;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#offset >= this.#bytes.length;
  }

  skip(size: number): this {
    this.#offset += size;
    return this;
  }

  integer(size: number): number {
    return this.#take(size).reduce((value, byte) => value * 256 + byte, 0);
  }

  vector(prefixSize: number): Cursor {
    return new Cursor(this.#take(this.integer(prefixSize)));
  }

  text(): string {
    return new TextDecoder().decode(this.#bytes);
  }

  #take(size: number): Uint8Array {
    return this.#bytes.subarray(this.#offset, this.#offset += size);
  }
}
