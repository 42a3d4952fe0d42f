import { compareRanges } from "../../../base/bytes.ts";

interface Prefixed {
  readonly prefix: Uint8Array;
}

/** A leaf has an item. Any other node branches on the first byte in which its prefixes differ. */
interface Node<Item> {
  readonly item: Item | undefined;
  readonly position: number;
  readonly lowestByte: number;
  readonly children: readonly (Node<Item> | undefined)[];
}

/**
 * Finds the prefix of a key among prefixes that do not overlap. It is a Patricia trie: a lookup reads one byte per
 * branch and then compares once. Every request passes here, and a binary search would compare ten times for 1,000.
 */
export class PrefixTable<Item extends Prefixed> {
  readonly #root: Node<Item> | undefined;

  /** `items` are ordered by prefix. */
  constructor(items: readonly Item[]) {
    this.#root = items.length === 0 ? undefined : build(items, 0);
  }

  /** The item whose prefix the key `bytes[start, end)` has. */
  find(bytes: Uint8Array, start: number, end: number): Item | undefined {
    let node = this.#root;
    while (node !== undefined && node.item === undefined) {
      if (start + node.position >= end) return undefined;
      const slot = bytes[start + node.position] - node.lowestByte;
      node = slot >= 0 && slot < node.children.length ? node.children[slot] : undefined;
    }
    const item = node?.item;
    return item !== undefined && hasPrefix(bytes, start, end, item.prefix) ? item : undefined;
  }
}

export function hasPrefix(bytes: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  const { length } = prefix;
  return end - start >= length && compareRanges(bytes, start, length, prefix, 0, length) === 0;
}

function build<Item extends Prefixed>(items: readonly Item[], commonSize: number): Node<Item> {
  if (items.length === 1) return { item: items[0], position: 0, lowestByte: 0, children: [] };
  const first = items[0].prefix;
  const last = items[items.length - 1].prefix;
  let position = commonSize;
  while (first[position] === last[position]) position++;
  const lowestByte = first[position];
  const children = new Array<Node<Item> | undefined>(last[position] - lowestByte + 1).fill(undefined);
  for (let from = 0, to = 0; from < items.length; from = to) {
    const byte = items[from].prefix[position];
    while (to < items.length && items[to].prefix[position] === byte) to++;
    children[byte - lowestByte] = build(items.slice(from, to), position + 1);
  }
  return { item: undefined, position, lowestByte, children };
}
