/** A bucket: a tree of pages, or one leaf inside the value that its parent keeps of it (inline). */

import { BOLT_DEPTH_MAX } from "./limits.ts";
import { compareRanges, EMPTY_BYTES } from "../../base/bytes.ts";
import { BoltError } from "./error.ts";
import { BUCKET_HEADER_SIZE, PAGE_HEADER_SIZE, readUint64, viewOf } from "./format.ts";
import { Node } from "./node.ts";
import { PageReader, type PageSource } from "./pages.ts";

/** Bytes of rows visited in one step of a scan. */
const BOLT_SCAN_STEP_SIZE = 256 * 1024;

/** Called for each row; the bytes hold only until it returns. */
export type RowVisitor = (
  bytes: Uint8Array,
  keyStart: number,
  keySize: number,
  valueStart: number,
  valueSize: number,
  /** Where in the file the value begins; 0 in an inline bucket. */
  position: number,
) => void;

/** The rows of a bucket in the order of their keys. Nested buckets are skipped. */
export interface BoltScan {
  /**
   * Visits some more rows (about 256 KiB of them); false when there are no more. Throws BoltError, and what `visit`
   * throws.
   */
  step(visit: RowVisitor): Promise<boolean>;
}

export class BoltBucket {
  /** Bolt's counter; etcd does not use it. */
  readonly sequence: bigint;
  /** Page id of the root, 0 for an inline bucket. */
  readonly rootPage: number;
  readonly #source: PageSource;
  readonly #inline: Uint8Array | undefined;

  constructor(source: PageSource, rootPage: number, sequence: bigint, inline?: Uint8Array) {
    this.#source = source;
    this.rootPage = rootPage;
    this.sequence = sequence;
    this.#inline = inline;
  }

  /** The value of a row that is not a nested bucket. */
  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const node = await this.#find(key);
    if (node === undefined || node.isBucket) return undefined;
    return node.bytes.slice(node.valueStart, node.valueStart + node.valueSize);
  }

  async bucket(name: Uint8Array): Promise<BoltBucket | undefined> {
    const node = await this.#find(name);
    if (node === undefined || !node.isBucket) return undefined;
    return bucketOfElement(this.#source, node);
  }

  async bucketNames(): Promise<Uint8Array[]> {
    const names: Uint8Array[] = [];
    const walk = this.walk();
    while (await walk.next()) {
      const node = walk.node;
      for (let i = 0; i < node.count; i++) {
        walk.element(i);
        if (node.isBucket) names.push(node.bytes.slice(node.keyStart, node.keyStart + node.keySize));
      }
    }
    return names;
  }

  /** The greatest key; undefined in an empty bucket. */
  async lastKey(): Promise<Uint8Array | undefined> {
    const node = await this.#descend((branch) => branch.count - 1);
    if (node.count === 0) return undefined;
    node.element(node.count - 1);
    return node.bytes.slice(node.keyStart, node.keyStart + node.keySize);
  }

  /** Visits the rows whose key is greater than `after`; by default all. Leaves before it are not read. */
  scan(after?: Uint8Array): BoltScan {
    return new Scan(new Walk(this.#source, this.rootPage, this.inlineNode(), after), after);
  }

  walk(): Walk {
    return new Walk(this.#source, this.rootPage, this.inlineNode());
  }

  /** The only leaf of an inline bucket. */
  inlineNode(): Node | undefined {
    return this.#inline === undefined ? undefined : inlineNode(this.#source.file.path, this.#inline);
  }

  /** Returns the leaf that is reached by following the child that `choose` picks in each branch. */
  async #descend(choose: (branch: Node) => number): Promise<Node> {
    const reader = new PageReader(this.#source);
    const node = this.inlineNode() ?? reader.node;
    if (node === reader.node) await reader.open(this.rootPage);
    for (let depth = 1; !node.isLeaf; depth++) {
      if (depth > BOLT_DEPTH_MAX) throw node.error(`it is more than ${BOLT_DEPTH_MAX} levels below its bucket's root`);
      node.requireTree(depth === 1);
      node.child(choose(node));
      await reader.open(node.childPage);
    }
    node.requireTree(true);
    return node;
  }

  /** Returns the leaf that has this key, positioned at the key's element, or undefined if there is no such key. */
  async #find(key: Uint8Array): Promise<Node | undefined> {
    const node = await this.#descend((branch) => childFor(branch, key));
    const i = lowerBound(node, key);
    return i < node.count && node.compareKey(i, key) === 0 ? node : undefined;
  }
}

/** Opens the nested bucket whose header is the value of the node's current element. */
export function bucketOfElement(source: PageSource, node: Node): BoltBucket {
  const value = node.bytes.slice(node.valueStart, node.valueStart + node.valueSize);
  if (value.length < BUCKET_HEADER_SIZE) throw node.error(`a bucket of ${value.length} bytes`);
  const view = viewOf(value);
  const root = readUint64(view, 0);
  const inline = root === 0 ? value.subarray(BUCKET_HEADER_SIZE) : undefined;
  return new BoltBucket(source, root, view.getBigUint64(8, true), inline);
}

/** Returns the number of the node's elements whose key is less than `key`. */
function lowerBound(node: Node, key: Uint8Array): number {
  let low = 0;
  let high = node.count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (node.compareKey(middle, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The element of a branch below which a key belongs. */
function childFor(branch: Node, key: Uint8Array): number {
  const next = lowerBound(branch, key);
  const isEqual = next < branch.count && branch.compareKey(next, key) === 0;
  return isEqual || next === 0 ? next : next - 1;
}

function inlineNode(path: string, inline: Uint8Array): Node {
  if (inline.length < PAGE_HEADER_SIZE) throw new BoltError(path, undefined, "an inline bucket without a page header");
  const node = new Node(path);
  node.set(0, inline, viewOf(inline), 0, inline.length);
  if (!node.isLeaf) throw node.error(`an inline bucket of type ${node.type}`);
  return node;
}

const NO_PAGE = -1;

/** Where the walk stands in one branch. */
interface Level {
  readonly children: Float64Array;
  next: number;
}

/**
 * Iterates over a bucket's leaves in key order. It terminates even in a damaged file: it checks that keys ascend, so no
 * leaf is visited twice.
 */
export class Walk {
  readonly node: Node;
  /** The number of pages in the nodes visited so far. */
  pages = 0;
  readonly #reader: PageReader;
  readonly #pageSize: number;
  readonly #levels: Level[] = [];
  /** The page that is being opened. */
  #page: number;
  #isInline: boolean;
  /** The key at whose leaf the walk begins. It is cleared once that leaf is reached. */
  #from: Uint8Array | undefined;

  /** The last key read, kept to check that keys ascend. It is copied to `#scratch` before the next leaf is opened. */
  #keyBytes: Uint8Array = EMPTY_BYTES;
  #keyStart = 0;
  #keySize = 0;
  #scratch = new Uint8Array(64);

  constructor(source: PageSource, rootPage: number, inline: Node | undefined, from?: Uint8Array) {
    this.#from = from;
    this.#reader = new PageReader(source);
    this.#pageSize = source.pageSize;
    this.#isInline = inline !== undefined;
    this.#page = this.#isInline ? NO_PAGE : rootPage;
    this.node = inline ?? this.#reader.node;
  }

  /** Advances `node` to the next leaf. Returns false after the last. */
  async next(): Promise<boolean> {
    let hasNext: boolean | undefined;
    while ((hasNext = this.tryNext()) === undefined) await this.#reader.open(this.#page);
    return hasNext;
  }

  /** Like `next`, but blocks the thread. It is meant for offline tools. */
  nextNow(): boolean {
    let hasNext: boolean | undefined;
    while ((hasNext = this.tryNext()) === undefined) this.#reader.openNow(this.#page);
    return hasNext;
  }

  /** Like `next`, but returns undefined instead of waiting for the disk. The next call resumes at the same page. */
  tryNext(): boolean | undefined {
    const node = this.node;
    if (this.#isInline) {
      this.#isInline = false;
      node.requireTree(true);
      return true;
    }
    this.#keepKey();
    if (this.#page === NO_PAGE) this.#page = this.#nextPage();
    while (this.#page !== NO_PAGE) {
      if (!this.#reader.tryOpen(this.#page)) return undefined;
      this.pages += (node.end - node.start) / this.#pageSize;
      node.requireTree(this.#levels.length === 0);
      if (node.isLeaf) {
        this.#from = undefined;
        this.#page = NO_PAGE;
        return true;
      }
      this.#page = this.#descend();
    }
    return false;
  }

  /** Reads element `i` of the present leaf. Elements have to be read in order. Throws BoltError. */
  element(i: number): void {
    const node = this.node;
    node.element(i);
    const bytes = node.bytes;
    const { keyStart, keySize } = node;
    if (compareRanges(this.#keyBytes, this.#keyStart, this.#keySize, bytes, keyStart, keySize) >= 0) {
      throw node.error(`the key of element ${i} is not greater than the one before it`);
    }
    this.#keyBytes = bytes;
    this.#keyStart = keyStart;
    this.#keySize = keySize;
  }

  /** The file position of the current element's value, or 0 in an inline bucket. */
  get valuePosition(): number {
    const { page, start, valueStart } = this.node;
    return page === 0 ? 0 : page * this.#pageSize + valueStart - start;
  }

  #nextPage(): number {
    for (let level = this.#levels.at(-1); level !== undefined; level = this.#levels.at(-1)) {
      if (level.next < level.children.length) return level.children[level.next++];
      this.#levels.pop();
    }
    return NO_PAGE;
  }

  /** Enters the present node, a branch, and returns the first child to be visited. */
  #descend(): number {
    const node = this.node;
    if (this.#levels.length === BOLT_DEPTH_MAX) {
      throw node.error(`it is more than ${BOLT_DEPTH_MAX} levels below its bucket's root`);
    }
    const children = new Float64Array(node.count);
    for (let i = 0; i < children.length; i++) {
      node.child(i);
      children[i] = node.childPage;
    }
    const first = this.#from === undefined ? 0 : childFor(node, this.#from);
    this.#levels.push({ children, next: first + 1 });
    this.#reader.expected = children;
    return children[first];
  }

  #keepKey(): void {
    if (this.#scratch.length < this.#keySize) this.#scratch = new Uint8Array(2 * this.#keySize);
    if (this.#keyBytes !== this.#scratch) {
      this.#scratch.set(this.#keyBytes.subarray(this.#keyStart, this.#keyStart + this.#keySize));
    }
    this.#keyBytes = this.#scratch;
    this.#keyStart = 0;
  }
}

class Scan implements BoltScan {
  readonly #walk: Walk;
  /** Rows up to this key are skipped. It is cleared once a greater key has been found. */
  #after: Uint8Array | undefined;

  constructor(walk: Walk, after: Uint8Array | undefined) {
    this.#walk = walk;
    this.#after = after;
  }

  async step(visit: RowVisitor): Promise<boolean> {
    const walk = this.#walk;
    const node = walk.node;
    for (let size = 0; size < BOLT_SCAN_STEP_SIZE; size += node.end - node.start) {
      if (!(walk.tryNext() ?? await walk.next())) return false;
      this.#visitLeaf(visit);
    }
    return true;
  }

  #visitLeaf(visit: RowVisitor): void {
    const walk = this.#walk;
    const node = walk.node;
    const { bytes, count } = node;
    for (let i = 0; i < count; i++) {
      walk.element(i);
      if (this.#after !== undefined) {
        if (compareRanges(bytes, node.keyStart, node.keySize, this.#after, 0, this.#after.length) <= 0) continue;
        this.#after = undefined;
      }
      if (!node.isBucket) {
        visit(bytes, node.keyStart, node.keySize, node.valueStart, node.valueSize, walk.valuePosition);
      }
    }
  }
}
