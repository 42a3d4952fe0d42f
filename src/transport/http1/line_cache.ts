import { Buffer } from "node:buffer";

/**
 * Each line can be cached in either of two slots. With only one, a browser's lines would often keep evicting each
 * other.
 */
const SLOT_COUNT = 256;
/** The maximum size of a cached header line. A longer line is parsed every time. */
const LINE_SIZE_MAX = 512;

/** Caches parsed header lines. Clients repeat most lines, and comparing bytes is cheaper than creating strings. */
export class LineCache<Meaning> {
  readonly #parse: (line: string) => Meaning;
  readonly #slots: ({ readonly line: string; readonly meaning: Meaning } | undefined)[] = new Array(SLOT_COUNT);

  /**
   * Creates a cache of the results of `parse`, which gets a line as Latin-1 text. The results are shared, so callers
   * must not modify them.
   */
  constructor(parse: (line: string) => Meaning) {
    this.#parse = parse;
  }

  get(bytes: Uint8Array, start: number, end: number): Meaning {
    let hash = 0;
    for (let i = start; i < end; i++) hash = Math.imul(hash, 31) + bytes[i] | 0;
    const slot = (hash ^ hash >>> 16) & SLOT_COUNT - 2;
    const slots = this.#slots;
    for (let i = slot; i < slot + 2; i++) {
      const known = slots[i];
      if (known?.line.length === end - start && isSame(known.line, bytes, start)) return known.meaning;
    }
    const line = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString("latin1");
    const meaning = this.#parse(line);
    if (line.length <= LINE_SIZE_MAX) {
      slots[slot + 1] = slots[slot];
      slots[slot] = { line, meaning };
    }
    return meaning;
  }
}

/** Compares in constant time, since the cached line may hold another client's token. */
function isSame(line: string, bytes: Uint8Array, start: number): boolean {
  let difference = 0;
  for (let i = 0; i < line.length; i++) difference |= line.charCodeAt(i) ^ bytes[start + i];
  return difference === 0;
}
