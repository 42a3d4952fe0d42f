/**
 * Half-open intervals [start, end) of byte strings, each with a value, in a balanced (AVL) tree ordered by start and
 * then end. Every node knows the largest end below it, so the intervals around a point are found without visiting the
 * rest. An interval without end reaches to the end of all keys.
 */

import { compareBytes, compareRanges } from "./bytes.ts";

/** [start, end), or everything from `start` on. */
export interface Interval {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

interface Node<V> extends Interval {
  value: V;
  /** The largest end in this subtree, or undefined if one of its intervals is unbounded. */
  maxEnd: Uint8Array | undefined;
  height: number;
  left: Node<V> | undefined;
  right: Node<V> | undefined;
}

export class IntervalTree<V> {
  #root: Node<V> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** The value of exactly this interval. */
  get(start: Uint8Array, end: Uint8Array | undefined): V | undefined {
    let node = this.#root;
    while (node !== undefined) {
      const order = compareInterval(start, end, node);
      if (order === 0) return node.value;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** Adds an interval or replaces its value. `start` and `end` are kept, not copied. */
  set(start: Uint8Array, end: Uint8Array | undefined, value: V): void {
    this.#root = this.#insert(this.#root, start, end, value);
  }

  /** Removes the interval with exactly these bounds. Returns whether it was in the tree. */
  delete(start: Uint8Array, end: Uint8Array | undefined): boolean {
    const size = this.#size;
    this.#root = this.#remove(this.#root, start, end);
    return this.#size < size;
  }

  /**
   * Appends the values of intervals that contain the key `bytes[from, to)` to `into`, in the order of the intervals,
   * until it holds `limit` values. With `after` it resumes after that interval, which may have been deleted.
   */
  stab(
    bytes: Uint8Array,
    from: number,
    to: number,
    into: V[],
    limit = Infinity,
    after: Interval | undefined = undefined,
  ): void {
    if (this.#root !== undefined) stab(this.#root, bytes, from, to, into, limit, after);
  }

  /** Appends the values of intervals that have a key in common with `interval` to `into`. */
  overlapping(interval: Interval, into: V[]): void {
    if (this.#root !== undefined) overlapping(this.#root, interval, into);
  }

  /** Whether any interval contains the key. Follows one path of the tree, however many intervals do. */
  contains(key: Uint8Array): boolean {
    let node = this.#root;
    while (node !== undefined && isBelow(key, 0, key.length, node.maxEnd)) {
      if (compareBytes(key, node.start) >= 0 && isBelow(key, 0, key.length, node.end)) return true;
      const { left } = node;
      // Go left if an interval there ends beyond the key. If that one also starts beyond the key, so do all on the
      // right.
      node = left !== undefined && isBelow(key, 0, key.length, left.maxEnd) ? left : node.right;
    }
    return false;
  }

  #insert(node: Node<V> | undefined, start: Uint8Array, end: Uint8Array | undefined, value: V): Node<V> {
    if (node === undefined) {
      this.#size++;
      return { start, end, value, maxEnd: end, height: 1, left: undefined, right: undefined };
    }
    const order = compareInterval(start, end, node);
    if (order === 0) {
      node.value = value;
      return node;
    }
    if (order < 0) node.left = this.#insert(node.left, start, end, value);
    else node.right = this.#insert(node.right, start, end, value);
    return balance(node);
  }

  #remove(node: Node<V> | undefined, start: Uint8Array, end: Uint8Array | undefined): Node<V> | undefined {
    if (node === undefined) return undefined;
    const order = compareInterval(start, end, node);
    if (order < 0) node.left = this.#remove(node.left, start, end);
    else if (order > 0) node.right = this.#remove(node.right, start, end);
    else {
      this.#size--;
      if (node.left === undefined) return node.right;
      if (node.right === undefined) return node.left;
      // The next interval in order takes the place of the removed one.
      let next = node.right;
      while (next.left !== undefined) next = next.left;
      next.right = withoutFirst(node.right);
      next.left = node.left;
      return balance(next);
    }
    return balance(node);
  }
}

function withoutFirst<V>(node: Node<V>): Node<V> | undefined {
  if (node.left === undefined) return node.right;
  node.left = withoutFirst(node.left);
  return balance(node);
}

function stab<V>(
  node: Node<V>,
  bytes: Uint8Array,
  from: number,
  to: number,
  into: V[],
  limit: number,
  after: Interval | undefined,
): void {
  if (into.length >= limit || !isBelow(bytes, from, to, node.maxEnd)) return;
  // If this node is at or before `after`, so is its left subtree. Otherwise its right subtree needs no such check.
  const isPassed = after !== undefined && compareInterval(after.start, after.end, node) >= 0;
  if (!isPassed && node.left !== undefined) stab(node.left, bytes, from, to, into, limit, after);
  // Everything to the right starts at or after this node.
  if (compareRanges(bytes, from, to - from, node.start, 0, node.start.length) < 0) return;
  if (!isPassed && into.length < limit && isBelow(bytes, from, to, node.end)) into.push(node.value);
  if (node.right !== undefined) stab(node.right, bytes, from, to, into, limit, isPassed ? after : undefined);
}

function overlapping<V>(node: Node<V>, interval: Interval, into: V[]): void {
  const { start, end } = interval;
  if (!isBelow(start, 0, start.length, node.maxEnd)) return;
  if (node.left !== undefined) overlapping(node.left, interval, into);
  // Everything to the right starts at or after this node.
  if (!isBelow(node.start, 0, node.start.length, end)) return;
  if (isBelow(start, 0, start.length, node.end)) into.push(node.value);
  if (node.right !== undefined) overlapping(node.right, interval, into);
}

function isBelow(bytes: Uint8Array, from: number, to: number, end: Uint8Array | undefined): boolean {
  return end === undefined || compareRanges(bytes, from, to - from, end, 0, end.length) < 0;
}

function compareInterval<V>(start: Uint8Array, end: Uint8Array | undefined, node: Node<V>): number {
  return compareBytes(start, node.start) || compareEnd(end, node.end);
}

function compareEnd(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined) return b === undefined ? 0 : 1;
  return b === undefined ? -1 : compareBytes(a, b);
}

function height<V>(node: Node<V> | undefined): number {
  return node === undefined ? 0 : node.height;
}

/** Recomputes a node's height and greatest end from its children. */
function refresh<V>(node: Node<V>): void {
  const { left, right } = node;
  node.height = 1 + Math.max(height(left), height(right));
  let maxEnd = node.end;
  if (left !== undefined && compareEnd(left.maxEnd, maxEnd) > 0) maxEnd = left.maxEnd;
  if (right !== undefined && compareEnd(right.maxEnd, maxEnd) > 0) maxEnd = right.maxEnd;
  node.maxEnd = maxEnd;
}

/** Restores the AVL property at a node whose subtrees have it; returns the subtree's root. */
function balance<V>(node: Node<V>): Node<V> {
  const lean = height(node.left) - height(node.right);
  if (lean > 1) {
    const left = node.left!;
    if (height(left.left) < height(left.right)) node.left = rotateLeft(left);
    return rotateRight(node);
  }
  if (lean < -1) {
    const right = node.right!;
    if (height(right.right) < height(right.left)) node.right = rotateRight(right);
    return rotateLeft(node);
  }
  refresh(node);
  return node;
}

function rotateRight<V>(node: Node<V>): Node<V> {
  const top = node.left!;
  node.left = top.right;
  top.right = node;
  refresh(node);
  refresh(top);
  return top;
}

function rotateLeft<V>(node: Node<V>): Node<V> {
  const top = node.right!;
  node.right = top.left;
  top.left = node;
  refresh(node);
  refresh(top);
  return top;
}
