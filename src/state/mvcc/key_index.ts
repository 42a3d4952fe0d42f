/**
 * The index: a B-tree from key bytes to the newest row of the key. Keys stay in the slabs; an entry is one number, the
 * row id, negative while the key is deleted (its tombstone is the newest row). Every node counts the live keys and the
 * entries below each child, so that rank and count are O(log n).
 *
 * Comparing in the slabs would cost several cache misses per comparison, so a node knows the prefix all its keys share,
 * and of each key the four bytes that follow ("head", big-endian). A search compares the prefix once, searches the
 * heads in one typed array, and reads a slab only where heads are equal: usually once per lookup (lookups in a million
 * keys take a sixth of the time).
 *
 * The index changes in place. It remembers the place of the last search only, in `leaf`, `slot` and the path; callers
 * use it before the next search.
 *
 * The file is long because search, insertion and removal all depend on the layout of the nodes and on that place.
 */

import { assert } from "../../base/assert.ts";
import { compareRanges, EMPTY_BYTES, isFromKey } from "../../base/bytes.ts";
import type { History } from "./history.ts";

/** Keys or children of a node of the key index; a full one is split. */
const INDEX_NODE_KEYS = 64;

const DEPTH_MAX = 16;
const MERGE_BELOW = INDEX_NODE_KEYS >> 2;
const MERGED_MAX = INDEX_NODE_KEYS - (INDEX_NODE_KEYS >> 2);
/** `load` leaves space in each node, so that the next insertions do not split all of them. */
const LOADED_KEYS = INDEX_NODE_KEYS - (INDEX_NODE_KEYS >> 3);

/**
 * A leaf built by `load` computes its prefix and heads only when it has been searched this many times. Computing them
 * reads every key of the leaf, each with a cache miss, whereas `load` reads two keys and a search without heads six.
 * Computing them at the first search took a fifth of a restart's WAL replay.
 */
const PREPARING_SEARCH = 4;

export class Leaf {
  count = 0;
  /** The number of entries that are not tombstones. */
  live = 0;
  /** The slot of the latest insertion. `#splitLeaf` uses it to detect that keys are being inserted in order. */
  lastInserted = -1;
  /**
   * The common prefix of the leaf's keys. A negative `prefixSize` counts the searches that remain until the prefix and
   * the heads are computed.
   */
  prefix: Uint8Array = EMPTY_BYTES;
  prefixSize = 0;
  readonly heads: Int32Array = new Int32Array(INDEX_NODE_KEYS);
  readonly rows: Float64Array = new Float64Array(INDEX_NODE_KEYS);
  next: Leaf | undefined = undefined;
}

/** Child i holds the keys in [separators[i], separators[i + 1]); the first one's separator is not used. */
class Inner {
  count = 0;
  prefix: Uint8Array = EMPTY_BYTES;
  readonly heads: Int32Array = new Int32Array(INDEX_NODE_KEYS);
  readonly separators: Uint8Array[] = [];
  readonly children: (Leaf | Inner)[] = [];
  readonly live: Uint32Array = new Uint32Array(INDEX_NODE_KEYS);
  readonly entries: Uint32Array = new Uint32Array(INDEX_NODE_KEYS);
}

/** A node that `load` has built, with the separator and counts for its parent. */
interface Loaded {
  readonly node: Leaf | Inner;
  readonly separator: Uint8Array;
  readonly live: number;
  readonly entries: number;
}

/** The four bytes of a key after `skip`, zero padded, mapped so that signed order is byte order. */
function headOf(bytes: Uint8Array, start: number, size: number, skip: number): number {
  const at = start + skip;
  const left = size - skip;
  let head = 0;
  if (left >= 4) head = (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3];
  else if (left === 3) head = (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8);
  else if (left === 2) head = (bytes[at] << 24) | (bytes[at + 1] << 16);
  else if (left === 1) head = bytes[at] << 24;
  return head ^ -0x80000000;
}

function commonSize(
  a: Uint8Array,
  aStart: number,
  aSize: number,
  b: Uint8Array,
  bStart: number,
  bSize: number,
): number {
  const size = aSize < bSize ? aSize : bSize;
  let i = 0;
  while (i < size && a[aStart + i] === b[bStart + i]) i++;
  return i;
}

export class KeyIndex {
  /** Where the last search ended: the first entry not below the key. `slot` may be `leaf.count`. */
  leaf: Leaf;
  slot = 0;
  /** Whether the last search found the key itself. */
  found = false;
  /** Live keys and entries in the whole tree. */
  live = 0;
  entries = 0;

  readonly #history: History;
  #root: Leaf | Inner;
  #height = 0;
  #leafCount = 1;
  #innerCount = 0;
  // The inner nodes above `leaf` with the child taken in each, the root first.
  readonly #path: Inner[] = [];
  readonly #slots = new Int32Array(DEPTH_MAX);

  constructor(history: History) {
    this.#history = history;
    const leaf = new Leaf();
    this.#root = leaf;
    this.leaf = leaf;
  }

  /** Finds a key: its newest row, negative if it is deleted, 0 if it is not here. */
  find(bytes: Uint8Array, start: number, size: number): number {
    let node = this.#root;
    for (let depth = 0; depth < this.#height; depth++) {
      const inner = node as Inner;
      const child = this.#childFor(inner, bytes, start, size);
      this.#path[depth] = inner;
      this.#slots[depth] = child;
      node = inner.children[child];
    }
    const leaf = node as Leaf;
    this.leaf = leaf;
    this.#searchLeaf(leaf, bytes, start, size);
    return this.found ? leaf.rows[this.slot] : 0;
  }

  /** Positions the index at the first entry not below `key`. The position may be past the end of its leaf. */
  seek(key: Uint8Array): void {
    this.find(key, 0, key.length);
  }

  /** Moves to the start of the next leaf; false at the end. */
  nextLeaf(): boolean {
    if (this.leaf.next === undefined) return false;
    this.#advance();
    return true;
  }

  /** Returns the number of live keys before the position of the last search. */
  liveRank(): number {
    let rank = 0;
    for (let depth = 0; depth < this.#height; depth++) {
      const live = this.#path[depth].live;
      for (let child = this.#slots[depth] - 1; child >= 0; child--) rank += live[child];
    }
    const rows = this.leaf.rows;
    for (let slot = this.slot - 1; slot >= 0; slot--) if (rows[slot] > 0) rank++;
    return rank;
  }

  /** Moves to the live key that has `rank` live keys before it. `rank` is less than `live`. */
  #seekLive(rank: number): void {
    assert(rank < this.live, "a rank is that of a live key");
    let node = this.#root;
    let left = rank;
    for (let depth = 0; depth < this.#height; depth++) {
      const inner = this.#path[depth] = node as Inner;
      let child = 0;
      while (left >= inner.live[child]) left -= inner.live[child++];
      this.#slots[depth] = child;
      node = inner.children[child];
    }
    const { rows } = this.leaf = node as Leaf;
    let slot = 0;
    while (rows[slot] < 0 || left-- > 0) slot++;
    this.slot = slot;
    this.found = false;
  }

  /**
   * Like `nextLeaf`, but skips in logarithmic time the leaves that hold only tombstones, which are common where keys
   * are used as a queue. It also returns false if the skip passes `rangeEnd` (as in a RangeRequest). The current leaf
   * must precede the leaf that contains `rangeEnd`.
   */
  nextLiveLeaf(rangeEnd: Uint8Array): boolean {
    if (this.leaf.next?.live !== 0) return this.nextLeaf();
    this.slot = this.leaf.count;
    const rank = this.liveRank();
    if (rank === this.live) return false;
    this.#seekLive(rank);
    return isFromKey(rangeEnd) || this.compareRow(this.leaf.rows[this.slot], rangeEnd) < 0;
  }

  /** Returns the number of entries, including tombstones, before the position of the last search. */
  entryRank(): number {
    let rank = this.slot;
    for (let depth = 0; depth < this.#height; depth++) {
      const entries = this.#path[depth].entries;
      for (let child = this.#slots[depth] - 1; child >= 0; child--) rank += entries[child];
    }
    return rank;
  }

  /** Replaces the row of the key that was found; negative for a tombstone. */
  replaceFound(row: number): void {
    const rows = this.leaf.rows;
    const before = rows[this.slot];
    rows[this.slot] = row;
    const change = (row > 0 ? 1 : 0) - (before > 0 ? 1 : 0);
    if (change !== 0) this.addLive(change);
  }

  /**
   * Adds to the live counts of the current leaf and the nodes above it, after a caller has changed `leaf.rows` itself.
   */
  addLive(change: number): void {
    this.leaf.live += change;
    this.live += change;
    for (let depth = this.#height - 1; depth >= 0; depth--) this.#path[depth].live[this.#slots[depth]] += change;
  }

  /** Inserts the key that the last search did not find. `row` is in the history, and negative for a tombstone. */
  insertSearched(bytes: Uint8Array, start: number, size: number, row: number): void {
    if (this.leaf.count === INDEX_NODE_KEYS) {
      this.#splitLeaf();
      // Search again, because the split may have changed the leaf and slot in which the key belongs.
      const again = this.find(bytes, start, size);
      assert(again === 0, "a key that is inserted is not in the index");
    }
    const leaf = this.leaf;
    const slot = this.slot;
    const prefixSize = leaf.prefix.length;
    this.#history.setSuccessor(row < 0 ? -row : row, rowFrom(leaf, slot));
    if (leaf.count === 0) {
      leaf.prefix = bytes.slice(start, start + size);
      leaf.prefixSize = size;
    } else {
      const common = commonSize(bytes, start, size, leaf.prefix, 0, prefixSize);
      if (common < prefixSize) this.#shortenLeafPrefix(leaf, common);
    }
    leaf.rows.copyWithin(slot + 1, slot, leaf.count);
    leaf.heads.copyWithin(slot + 1, slot, leaf.count);
    leaf.rows[slot] = row;
    leaf.heads[slot] = headOf(bytes, start, size, leaf.prefix.length);
    leaf.count++;
    leaf.lastInserted = slot;
    this.entries++;
    for (let depth = this.#height - 1; depth >= 0; depth--) this.#path[depth].entries[this.#slots[depth]]++;
    if (row > 0) this.addLive(1);
  }

  /** Removes the entry that was found. */
  removeFound(): void {
    const leaf = this.leaf;
    const slot = this.slot;
    // Compute a deferred prefix first, because that is impossible once the leaf is empty.
    if (leaf.prefixSize < 0) this.#lengthenLeafPrefix(leaf);
    if (leaf.rows[slot] > 0) this.addLive(-1);
    leaf.rows.copyWithin(slot, slot + 1, leaf.count);
    leaf.heads.copyWithin(slot, slot + 1, leaf.count);
    leaf.count--;
    this.entries--;
    for (let depth = this.#height - 1; depth >= 0; depth--) this.#path[depth].entries[this.#slots[depth]]--;
    if (leaf.count < MERGE_BELOW && this.#height > 0) this.#mergeLeaf();
  }

  /** Fills an empty index, bottom up. The entries are in the order of their keys, and their rows are in the history. */
  load(entries: Int32Array): void {
    assert(this.entries === 0, "only an empty index is loaded");
    if (entries.length === 0) return;
    let before: Leaf | undefined;
    let level = evenParts(entries.length).map(([from, to]): Loaded => {
      const leaf = new Leaf();
      for (let i = from; i < to; i++) {
        leaf.rows[leaf.count++] = entries[i];
        if (entries[i] > 0) leaf.live++;
      }
      leaf.prefixSize = -PREPARING_SEARCH;
      const separator = before === undefined ? EMPTY_BYTES : this.#separator(before, leaf);
      if (before !== undefined) before.next = leaf;
      before = leaf;
      return { node: leaf, separator, live: leaf.live, entries: leaf.count };
    });
    this.leaf = level[0].node as Leaf;
    this.#leafCount = level.length;
    for (this.#height = 0; level.length > 1; this.#height++) {
      const children = level;
      level = evenParts(children.length).map(([from, to]) => parentOf(children.slice(from, to)));
      this.#innerCount += level.length;
    }
    ({ node: this.#root, live: this.live, entries: this.entries } = level[0]);
  }

  /** Compares the key of an entry's row with `key`. */
  compareRow(row: number, key: Uint8Array): number {
    const history = this.#history;
    history.locateKey(row < 0 ? -row : row);
    return compareRanges(history.keyBytes, history.keyStart, history.keySize, key, 0, key.length);
  }

  /** The estimated bytes of memory that the tree's nodes take. */
  get size(): number {
    return this.#leafCount * (INDEX_NODE_KEYS * 12 + 240) + this.#innerCount * (INDEX_NODE_KEYS * 100 + 240);
  }

  // --- searching

  #childFor(inner: Inner, bytes: Uint8Array, start: number, size: number): number {
    const prefix = inner.prefix;
    const prefixSize = prefix.length;
    for (let i = 0; i < prefixSize; i++) {
      if (i === size) return 0;
      const difference = bytes[start + i] - prefix[i];
      if (difference !== 0) return difference < 0 ? 0 : inner.count - 1;
    }
    const head = headOf(bytes, start, size, prefixSize);
    const heads = inner.heads;
    // The number of separators not above the key.
    let low = 1;
    let high = inner.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const probe = heads[middle];
      let isAbove = probe > head;
      if (probe === head) {
        const separator = inner.separators[middle];
        const restSize = separator.length - prefixSize;
        isAbove = compareRanges(separator, prefixSize, restSize, bytes, start + prefixSize, size - prefixSize) > 0;
      }
      if (isAbove) high = middle;
      else low = middle + 1;
    }
    return low - 1;
  }

  #searchLeaf(leaf: Leaf, bytes: Uint8Array, start: number, size: number): void {
    if (leaf.prefixSize < 0) {
      // The leaf's prefix and heads are not computed yet, so search by whole keys. Compute them once the leaf was
      // searched often enough, or if the key is missing: it may be inserted next, which needs the heads.
      if (++leaf.prefixSize < 0 && this.#searchKeys(leaf, 0, leaf.count, bytes, start, size)) return;
      this.#lengthenLeafPrefix(leaf);
    }
    const prefixSize = leaf.prefixSize;
    const count = leaf.count;
    const head = headOf(bytes, start, size, prefixSize);
    const heads = leaf.heads;
    let low = 0;
    let high = count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (heads[middle] < head) low = middle + 1;
      else high = middle;
    }
    // Compare whole keys among the entries whose head matches; there is rarely more than one. That also compares the
    // prefix, so only a miss has to read `leaf.prefix`, in the loop below. This cuts a lookup in a million keys from
    // 1.8 us to 1.35 us.
    if (low < count && heads[low] === head) {
      high = low + 1;
      while (high < count && heads[high] === head) high++;
      if (this.#searchKeys(leaf, low, high, bytes, start, size)) return;
      low = this.slot;
    }
    this.found = false;
    this.slot = low;
    const prefix = leaf.prefix;
    for (let i = 0; i < prefixSize; i++) {
      const difference = i === size ? -1 : bytes[start + i] - prefix[i];
      if (difference !== 0) {
        this.slot = difference < 0 ? 0 : count;
        return;
      }
    }
  }

  /** Searches the slots [low, high) by their keys. Sets `slot`, and sets and returns `found`. */
  #searchKeys({ rows }: Leaf, low: number, high: number, bytes: Uint8Array, start: number, size: number): boolean {
    const history = this.#history;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const row = rows[middle];
      history.locateKey(row < 0 ? -row : row);
      const difference = compareRanges(history.keyBytes, history.keyStart, history.keySize, bytes, start, size);
      if (difference === 0) {
        this.slot = middle;
        return this.found = true;
      }
      if (difference < 0) low = middle + 1;
      else high = middle;
    }
    this.slot = low;
    return this.found = false;
  }

  /** Moves the search position (`leaf`, `slot` and the path from the root) to the start of the next leaf. */
  #advance(): void {
    let depth = this.#height - 1;
    while (this.#slots[depth] === this.#path[depth].count - 1) depth--;
    this.#slots[depth]++;
    let node = this.#path[depth].children[this.#slots[depth]];
    for (depth++; depth < this.#height; depth++) {
      this.#path[depth] = node as Inner;
      this.#slots[depth] = 0;
      node = (node as Inner).children[0];
    }
    this.leaf = node as Leaf;
    this.slot = 0;
    this.found = false;
  }

  // --- changing the shape

  #shortenLeafPrefix(leaf: Leaf, skip: number): void {
    const before = leaf.prefix;
    leaf.prefix = before.slice(0, skip);
    leaf.prefixSize = skip;
    if (skip + 4 <= before.length) {
      // The new heads lie entirely within the old common prefix, so all keys get the same head.
      leaf.heads.fill(headOf(before, 0, before.length, skip), 0, leaf.count);
      return;
    }
    this.#computeLeafHeads(leaf);
  }

  #computeLeafHeads(leaf: Leaf): void {
    const history = this.#history;
    const skip = leaf.prefix.length;
    for (let slot = 0; slot < leaf.count; slot++) {
      const row = leaf.rows[slot];
      history.locateKey(row < 0 ? -row : row);
      leaf.heads[slot] = headOf(history.keyBytes, history.keyStart, history.keySize, skip);
      assert(slot === 0 || leaf.heads[slot - 1] <= leaf.heads[slot], "the keys of a leaf ascend");
    }
  }

  /** Returns the longest prefix that a leaf's keys share: what the first and the last of sorted keys have in common. */
  #commonPrefix(leaf: Leaf): Uint8Array {
    const history = this.#history;
    history.locateKey(Math.abs(leaf.rows[0]));
    const { keyBytes, keyStart, keySize } = history;
    history.locateKey(Math.abs(leaf.rows[leaf.count - 1]));
    const common = commonSize(keyBytes, keyStart, keySize, history.keyBytes, history.keyStart, history.keySize);
    return keyBytes.slice(keyStart, keyStart + common);
  }

  /** Gives a leaf the longest prefix that its keys share, and computes its heads. */
  #lengthenLeafPrefix(leaf: Leaf, prefix: Uint8Array = this.#commonPrefix(leaf)): void {
    leaf.prefix = prefix;
    leaf.prefixSize = prefix.length;
    this.#computeLeafHeads(leaf);
  }

  /** Updates the prefix of a leaf that has lost keys. If the prefix stays, so do the heads, and no other key is read. */
  #reviewLeafPrefix(leaf: Leaf): void {
    const prefix = this.#commonPrefix(leaf);
    if (prefix.length !== leaf.prefixSize) this.#lengthenLeafPrefix(leaf, prefix);
  }

  #splitLeaf(): void {
    const left = this.leaf;
    const right = new Leaf();
    this.#leafCount++;
    // If keys are being inserted in order, split at the new key's position, and otherwise in the middle. Sequential
    // inserts then leave full leaves behind, both at the end of the index and in front of other keys.
    let from = left.count >> 1;
    if (this.slot === left.lastInserted + 1 || this.slot === left.lastInserted) {
      from = Math.min(Math.max(this.slot, 1), left.count - 1);
    }
    const moved = left.count - from;
    // Copied without `subarray`: a typed array takes more memory for good once a subarray of it was made.
    right.rows.set(left.rows);
    right.rows.copyWithin(0, from, left.count);
    right.heads.set(left.heads);
    right.heads.copyWithin(0, from, left.count);
    right.prefix = left.prefix;
    right.prefixSize = left.prefixSize;
    right.count = moved;
    let live = 0;
    for (let slot = 0; slot < moved; slot++) if (right.rows[slot] > 0) live++;
    right.live = live;
    left.count = from;
    left.live -= live;
    right.next = left.next;
    left.next = right;
    this.#reviewLeafPrefix(right);
    this.#reviewLeafPrefix(left);
    this.#insertChild(this.#height - 1, this.#separator(left, right), right, live, moved);
  }

  /** The shortest key that is above those of `left` and not above those of `right`. */
  #separator(left: Leaf, right: Leaf): Uint8Array {
    const history = this.#history;
    history.locateKey(Math.abs(right.rows[0]));
    const { keyBytes, keyStart, keySize } = history;
    history.locateKey(Math.abs(left.rows[left.count - 1]));
    const common = commonSize(keyBytes, keyStart, keySize, history.keyBytes, history.keyStart, history.keySize);
    const isAbove = common === history.keySize ||
      keyBytes[keyStart + common] > history.keyBytes[history.keyStart + common];
    assert(common < keySize && isAbove, "the keys of successive leaves ascend");
    return keyBytes.slice(keyStart, keyStart + common + 1);
  }

  /** Inserts a node that was split off the path's child at `depth`. `live` and `entries` move from that child to it. */
  #insertChild(depth: number, separator: Uint8Array, node: Leaf | Inner, live: number, entries: number): void {
    if (depth < 0) {
      const root = new Inner();
      this.#innerCount++;
      root.children.push(this.#root, node);
      root.separators.push(EMPTY_BYTES, separator);
      root.count = 2;
      root.live[0] = this.live - live;
      root.live[1] = live;
      root.entries[0] = this.entries - entries;
      root.entries[1] = entries;
      prepareInner(root);
      this.#root = root;
      this.#height++;
      assert(this.#height < DEPTH_MAX, "the index is not absurdly deep");
      return;
    }
    let parent = this.#path[depth];
    let slot = this.#slots[depth];
    if (parent.count === INDEX_NODE_KEYS) {
      const right = this.#splitInner(depth);
      if (slot >= parent.count) {
        slot -= parent.count;
        parent = right;
      }
    }
    parent.live[slot] -= live;
    parent.entries[slot] -= entries;
    const at = slot + 1;
    parent.children.splice(at, 0, node);
    parent.separators.splice(at, 0, separator);
    parent.live.copyWithin(at + 1, at, parent.count);
    parent.entries.copyWithin(at + 1, at, parent.count);
    parent.live[at] = live;
    parent.entries[at] = entries;
    parent.count++;
    prepareInner(parent);
  }

  #splitInner(depth: number): Inner {
    const left = this.#path[depth];
    const right = new Inner();
    this.#innerCount++;
    const from = this.#slots[depth] === left.count - 1 ? left.count - 1 : left.count >> 1;
    right.children.push(...left.children.splice(from));
    right.separators.push(...left.separators.splice(from));
    right.live.set(left.live.subarray(from, left.count));
    right.entries.set(left.entries.subarray(from, left.count));
    right.count = left.count - from;
    left.count = from;
    const separator = right.separators[0];
    right.separators[0] = EMPTY_BYTES;
    prepareInner(left);
    prepareInner(right);
    let live = 0;
    let entries = 0;
    for (let child = 0; child < right.count; child++) {
      live += right.live[child];
      entries += right.entries[child];
    }
    this.#insertChild(depth - 1, separator, right, live, entries);
    return right;
  }

  /** Joins the current leaf, which has become small, with a neighbour under the same parent if both fit in one. */
  #mergeLeaf(): void {
    const depth = this.#height - 1;
    const parent = this.#path[depth];
    const slot = this.#slots[depth];
    if (parent.count === 1) return;
    let leftSlot = slot;
    if (slot + 1 === parent.count || (slot > 0 && parent.entries[slot - 1] < parent.entries[slot + 1])) {
      leftSlot = slot - 1;
    }
    const left = parent.children[leftSlot] as Leaf;
    const right = parent.children[leftSlot + 1] as Leaf;
    if (left.count + right.count > MERGED_MAX) return;
    left.rows.set(right.rows.subarray(0, right.count), left.count);
    left.count += right.count;
    left.live += right.live;
    left.next = right.next;
    this.#leafCount--;
    if (left.count > 0) this.#lengthenLeafPrefix(left);
    this.#removeChild(depth, leftSlot + 1);
  }

  /** Takes child `slot`, whose contents its left neighbour has taken over, out of the inner node at `depth`. */
  #removeChild(depth: number, slot: number): void {
    const inner = this.#path[depth];
    inner.live[slot - 1] += inner.live[slot];
    inner.entries[slot - 1] += inner.entries[slot];
    inner.children.splice(slot, 1);
    inner.separators.splice(slot, 1);
    inner.live.copyWithin(slot, slot + 1, inner.count);
    inner.entries.copyWithin(slot, slot + 1, inner.count);
    inner.count--;
    prepareInner(inner);
    if (depth === 0) {
      if (inner.count === 1) {
        this.#root = inner.children[0];
        this.#height--;
        this.#innerCount--;
      }
    } else if (inner.count < MERGE_BELOW) {
      this.#mergeInner(depth);
    }
  }

  #mergeInner(depth: number): void {
    const parent = this.#path[depth - 1];
    const slot = this.#slots[depth - 1];
    if (parent.count === 1) return;
    const leftSlot = slot + 1 < parent.count ? slot : slot - 1;
    const left = parent.children[leftSlot] as Inner;
    const right = parent.children[leftSlot + 1] as Inner;
    if (left.count + right.count > MERGED_MAX) return;
    right.separators[0] = parent.separators[leftSlot + 1];
    left.children.push(...right.children);
    left.separators.push(...right.separators);
    left.live.set(right.live.subarray(0, right.count), left.count);
    left.entries.set(right.entries.subarray(0, right.count), left.count);
    left.count += right.count;
    this.#innerCount--;
    prepareInner(left);
    this.#removeChild(depth - 1, leftSlot + 1);
  }
}

/** Returns the row id of the first index entry at or after `firstSlot` of the leaf `first`, or Infinity if none. */
function rowFrom(first: Leaf, firstSlot: number): number {
  for (let leaf: Leaf | undefined = first, slot = firstSlot; leaf !== undefined; leaf = leaf.next, slot = 0) {
    if (slot < leaf.count) return Math.abs(leaf.rows[slot]);
  }
  return Infinity;
}

/** Splits [0, count) into the fewest ranges of at most LOADED_KEYS, of about equal length. */
function evenParts(count: number): [from: number, to: number][] {
  const length = Math.ceil(count / LOADED_KEYS);
  return Array.from({ length }, (_, i) => [Math.floor(i * count / length), Math.floor((i + 1) * count / length)]);
}

function parentOf(children: readonly Loaded[]): Loaded {
  const inner = new Inner();
  let live = 0;
  let entries = 0;
  for (const child of children) {
    inner.children.push(child.node);
    inner.separators.push(inner.count === 0 ? EMPTY_BYTES : child.separator);
    live += inner.live[inner.count] = child.live;
    entries += inner.entries[inner.count++] = child.entries;
  }
  prepareInner(inner);
  return { node: inner, separator: children[0].separator, live, entries };
}

/** Computes an inner node's prefix and heads after its separators changed. */
function prepareInner(inner: Inner): void {
  if (inner.count < 2) {
    inner.prefix = EMPTY_BYTES;
    return;
  }
  const first = inner.separators[1];
  const last = inner.separators[inner.count - 1];
  const common = commonSize(first, 0, first.length, last, 0, last.length);
  inner.prefix = first.slice(0, common);
  for (let child = 1; child < inner.count; child++) {
    const separator = inner.separators[child];
    inner.heads[child] = headOf(separator, 0, separator.length, common);
  }
}
