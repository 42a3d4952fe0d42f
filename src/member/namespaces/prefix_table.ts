import { compareRanges, concatBytes } from "../../base/bytes.ts";

/** A link to nothing. A positive link is the offset of a node, and a negative one the complement of an item's index. */
const NO_LINK = 0;
const NODE_HEAD_SIZE = 3;

/**
 * Finds the prefix of a key among prefixes that do not overlap. Every request passes here, so it is a Patricia trie in
 * flat arrays: a lookup reads one byte per branch, compares once, and touches no object but the one that it finds.
 *
 *     node: position of the first byte in which its prefixes differ | lowest such byte | link count | links...
 */
export class PrefixTable<Item extends { readonly prefix: Uint8Array }> {
  readonly #items: readonly Item[];
  readonly #root: number;
  readonly #nodes: Int32Array;
  /** The prefix of item i is #prefixes[#offsets[i], #offsets[i + 1]). */
  readonly #prefixes: Uint8Array;
  readonly #offsets: Int32Array;

  /** `items` are ordered by prefix. */
  constructor(items: readonly Item[]) {
    const prefixes = items.map(({ prefix }) => prefix);
    const nodes = [NO_LINK];
    this.#items = items;
    this.#root = items.length === 0 ? NO_LINK : build(nodes, prefixes, 0, items.length, 0);
    this.#nodes = new Int32Array(nodes);
    this.#prefixes = concatBytes(prefixes);
    this.#offsets = new Int32Array(items.length + 1);
    for (let i = 0; i < items.length; i++) this.#offsets[i + 1] = this.#offsets[i] + prefixes[i].length;
  }

  /** The item whose prefix the key `bytes[start, end)` has. */
  find(bytes: Uint8Array, start: number, end: number): Item | undefined {
    const nodes = this.#nodes;
    let link = this.#root;
    while (link > 0) {
      const at = start + nodes[link];
      if (at >= end) return undefined;
      const slot = bytes[at] - nodes[link + 1];
      if (slot < 0 || slot >= nodes[link + 2]) return undefined;
      link = nodes[link + NODE_HEAD_SIZE + slot];
    }
    if (link === NO_LINK) return undefined;
    const offset = this.#offsets[~link];
    const size = this.#offsets[~link + 1] - offset;
    const isMatch = end - start >= size && compareRanges(bytes, start, size, this.#prefixes, offset, size) === 0;
    return isMatch ? this.#items[~link] : undefined;
  }
}

export function hasPrefix(bytes: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  const { length } = prefix;
  return end - start >= length && compareRanges(bytes, start, length, prefix, 0, length) === 0;
}

/** Appends the nodes for prefixes[from, to), which share `commonSize` bytes, and returns the link to them. */
function build(nodes: number[], prefixes: readonly Uint8Array[], from: number, to: number, commonSize: number): number {
  if (to - from === 1) return ~from;
  const first = prefixes[from];
  const last = prefixes[to - 1];
  let position = commonSize;
  while (first[position] === last[position]) position++;
  const lowestByte = first[position];
  const node = nodes.length;
  nodes.push(position, lowestByte, last[position] - lowestByte + 1);
  for (let byte = lowestByte; byte <= last[position]; byte++) nodes.push(NO_LINK);
  for (let start = from, end = from; start < to; start = end) {
    const byte = prefixes[start][position];
    while (end < to && prefixes[end][position] === byte) end++;
    nodes[node + NODE_HEAD_SIZE + byte - lowestByte] = build(nodes, prefixes, start, end, position + 1);
  }
  return node;
}
