/**
 * The Huffman code of HPACK (RFC 7541, appendix B). The code is canonical: among codes of one length the values count
 * up with the symbol, so the lengths alone define it.
 *
 * Decoding walks an automaton four bits at a time. No code is shorter than five bits, so a step emits one symbol at
 * most:
 *
 *   step = state * 16 + nibble  ->  next state << 9 | emits << 8 | symbol
 */

import { HUFFMAN_CODE_LENGTHS as CODE_LENGTHS } from "../common/mod.ts";

const END_OF_STRING = 256;
const ROOT = 0;
/** The decoder's error state. The end-of-string code leads to it, since RFC 7541, section 5.2 forbids that code. */
const FAILED = 256;
const EMITS = 0x100;

/** The code of each symbol. Only decoding is implemented: responses use plain literals. */
export const HUFFMAN_CODES: Uint32Array = new Uint32Array(CODE_LENGTHS.length);
const steps = new Uint32Array((FAILED + 1) * 16);
/** 1 for states in which a string may end: fewer than eight bits read since the last symbol, all of them ones. */
const mayEnd = new Uint8Array(FAILED + 1);

buildTables();

function buildTables(): void {
  const order = CODE_LENGTHS.map((_, symbol) => symbol).sort((a, b) => CODE_LENGTHS[a] - CODE_LENGTHS[b] || a - b);
  let code = 0;
  let length = CODE_LENGTHS[order[0]];
  for (const symbol of order) {
    code *= 2 ** (CODE_LENGTHS[symbol] - length);
    length = CODE_LENGTHS[symbol];
    HUFFMAN_CODES[symbol] = code++;
  }

  // The binary tree: inner nodes 0..255 are the automaton's states, leaves are ~symbol.
  const children: [number, number][] = [[FAILED, FAILED]];
  for (const symbol of order) {
    let node = ROOT;
    for (let bit = CODE_LENGTHS[symbol] - 1; bit > 0; bit--) {
      const side = HUFFMAN_CODES[symbol] >>> bit & 1;
      if (children[node][side] === FAILED) {
        children.push([FAILED, FAILED]);
        children[node][side] = children.length - 1;
      }
      node = children[node][side];
    }
    children[node][HUFFMAN_CODES[symbol] & 1] = ~symbol;
  }

  for (let state = 0; state < FAILED; state++) {
    for (let nibble = 0; nibble < 16; nibble++) {
      let node = state;
      let emitted = 0;
      for (let bit = 3; bit >= 0 && node !== FAILED; bit--) {
        node = children[node][nibble >> bit & 1];
        if (node === ~END_OF_STRING) node = FAILED;
        else if (node < 0) {
          emitted = EMITS | ~node;
          node = ROOT;
        }
      }
      steps[state * 16 + nibble] = node << 9 | emitted;
    }
  }
  for (let nibble = 0; nibble < 16; nibble++) steps[FAILED * 16 + nibble] = FAILED << 9;

  let node = ROOT;
  for (let ones = 0; ones < 8; ones++) {
    mayEnd[node] = 1;
    node = children[node][1];
  }
}

/** Most bytes that `size` coded bytes can decode to: the shortest code has five bits. */
export function huffmanDecodedSizeMax(size: number): number {
  return Math.floor(size * 8 / 5);
}

/**
 * Decodes `source[start, end)` into `target` from its beginning; returns the size, or -1 where the coding is invalid.
 */
export function huffmanDecode(source: Uint8Array, start: number, end: number, target: Uint8Array): number {
  let state = ROOT;
  let size = 0;
  for (let i = start; i < end; i++) {
    const byte = source[i];
    let step = steps[state << 4 | byte >> 4];
    if (step & EMITS) target[size++] = step & 0xff;
    step = steps[step >> 9 << 4 | byte & 15];
    if (step & EMITS) target[size++] = step & 0xff;
    state = step >> 9;
  }
  return mayEnd[state] === 1 ? size : -1;
}
