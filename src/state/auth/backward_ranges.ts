import { compareBytes } from "../../base/bytes.ts";
import { endOf, type Permission } from "./permission.ts";

/**
 * Whether etcd lets a user ask for a range that ends before its first key. Such a range is empty, but a transaction
 * with such a range is executed on all members or on none, so Keelson must decide as etcd does.
 *
 * etcd keeps a user's permissions in an interval tree (Cormen et al., Introduction to Algorithms, chapters 13 and 14),
 * and its search skips some permissions for such a range. Which ones depends on the shape of the tree. So this is the
 * same tree, built in the same order, and the same search. This behavior must not change.
 */
export class BackwardRanges {
  #root: Node | undefined;

  constructor(permissions: readonly Permission[]) {
    for (const permission of permissions) this.#insert(new Node(permission));
    this.#root?.findMaxEnd();
  }

  /** `rangeEnd` must be less than or equal to `key`. */
  covers(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const search = (node: Node | undefined): boolean => {
      if (node === undefined) return false;
      const [left, right] = node.children;
      if (compareBytes(key, node.start) < 0) return search(left);
      if (isBefore(key, node.end)) return true;
      return isBefore(key, node.maxEnd) && compareBytes(node.start, rangeEnd) < 0 && (search(left) || search(right));
    };
    return search(this.#root);
  }

  #insert(node: Node): void {
    let side: Side = LEFT;
    for (let next = this.#root; next !== undefined; next = next.children[side]) {
      node.parent = next;
      side = node.isLeftOf(next) ? LEFT : RIGHT;
    }
    if (node.parent === undefined) this.#root = node;
    else node.parent.children[side] = node;
    this.#balance(node);
    this.#root!.isRed = false;
  }

  #balance(node: Node): void {
    for (let parent = node.parent; parent?.isRed; parent = node.parent) {
      // The root is never red.
      const grandparent = parent.parent!;
      const side = grandparent.children[LEFT] === parent ? LEFT : RIGHT;
      const uncle = grandparent.children[other(side)];
      grandparent.isRed = true;
      if (uncle?.isRed) {
        parent.isRed = uncle.isRed = false;
        node = grandparent;
        continue;
      }
      if (node === parent.children[other(side)]) {
        this.#rotate(parent, side);
        node.isRed = false;
      } else parent.isRed = false;
      this.#rotate(grandparent, other(side));
      return;
    }
  }

  /** Rotates the tree so that `node` becomes the `side` child of the node that takes its place. */
  #rotate(node: Node, side: Side): void {
    const risen = node.children[other(side)]!;
    const moved = risen.children[side];
    node.children[other(side)] = moved;
    if (moved !== undefined) moved.parent = node;
    risen.parent = node.parent;
    if (node.parent === undefined) this.#root = risen;
    else node.parent.children[node.parent.children[LEFT] === node ? LEFT : RIGHT] = risen;
    risen.children[side] = node;
    node.parent = risen;
  }
}

type Side = 0 | 1;
const LEFT = 0;
const RIGHT = 1;
const other = (side: Side): Side => side === LEFT ? RIGHT : LEFT;

/** The end of a range, or undefined if the range is open-ended. */
type End = Uint8Array | undefined;

class Node {
  readonly start: Uint8Array;
  readonly end: End;
  /** The greatest end in this subtree, once the tree is complete. */
  maxEnd: End;
  isRed = true;
  parent: Node | undefined;
  readonly children: [Node | undefined, Node | undefined] = [undefined, undefined];

  constructor(permission: Permission) {
    this.start = permission.key;
    this.end = endOf(permission);
  }

  isLeftOf({ start, end }: Node): boolean {
    const order = compareBytes(this.start, start);
    return order < 0 || (order === 0 && this.end !== undefined && isBefore(this.end, end));
  }

  findMaxEnd(): End {
    this.maxEnd = this.end;
    for (const child of this.children) {
      const end = child?.findMaxEnd();
      if (child !== undefined && this.maxEnd !== undefined && isBefore(this.maxEnd, end)) this.maxEnd = end;
    }
    return this.maxEnd;
  }
}

function isBefore(key: Uint8Array, end: End): boolean {
  return end === undefined || compareBytes(key, end) < 0;
}
