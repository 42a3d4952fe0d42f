/**
 * The branches of a tree that is written from left to right: one unfinished node on each level. A node that is full is
 * written behind its children and becomes a child on the level above. It passes its last child on to the next node, so
 * that every branch has at least two: bbolt panics when it deletes below a branch that has only one.
 *
 * The same code counts pages before anything is written and then writes them, so that the count is right.
 */

import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { ELEMENT_SIZE, PAGE_HEADER_SIZE } from "./format.ts";

/** An unfinished branch: its children, with their first keys one after the other. */
export class Branch {
  readonly pages: number[] = [];
  readonly keySizes: number[] = [];
  /** The keys' bytes. This is empty in the first pass, which only counts pages. */
  keys: Uint8Array = EMPTY_BYTES;
  size = PAGE_HEADER_SIZE;
  #keysSize = 0;

  add(page: number, keySize: number, source: Uint8Array | undefined, keyStart: number): void {
    if (source !== undefined) {
      if (this.#keysSize + keySize > this.keys.length) {
        const grown = new Uint8Array(2 * (this.#keysSize + keySize));
        grown.set(this.keys);
        this.keys = grown;
      }
      for (let i = 0; i < keySize; i++) this.keys[this.#keysSize + i] = source[keyStart + i];
    }
    this.pages.push(page);
    this.keySizes.push(keySize);
    this.size += ELEMENT_SIZE + keySize;
    this.#keysSize += keySize;
  }

  /** Moves the last child to the end of `target`. */
  moveLastTo(target: Branch): void {
    const keySize = this.keySizes.pop()!;
    this.size -= ELEMENT_SIZE + keySize;
    this.#keysSize -= keySize;
    target.add(this.pages.pop()!, keySize, this.keys.length === 0 ? undefined : this.keys, this.#keysSize);
  }
}

/** The destination of finished branches. */
export interface BranchWriter {
  /** Writes the branch and returns its page id, or 0 if the output buffer has no space for it. */
  writeBranch(branch: Branch): number;
}

/** A child that has yet to be added to the branch at `level`. */
interface Carry {
  readonly level: number;
  readonly page: number;
  readonly keySize: number;
  readonly key: Uint8Array | undefined;
}

export class Branches {
  /** The page of the tree's root, once `finish` has returned true. */
  rootPage = 0;
  readonly #levels: Branch[];
  readonly #pageSize: number;
  readonly #writer: BranchWriter;
  #carry: Carry | undefined;
  #finished = 0;

  /** `levels` is the right edge of the tree to extend, from the leaves' parent upwards. It is modified in place. */
  constructor(pageSize: number, writer: BranchWriter, levels: Branch[]) {
    this.#pageSize = pageSize;
    this.#writer = writer;
    this.#levels = levels;
  }

  /**
   * Adds a leaf. `settle` must return true before the next call. In the writing pass, `source` has the leaf's first
   * key.
   */
  add(page: number, keySize: number, source: Uint8Array | undefined, keyStart: number): void {
    assert(this.#carry === undefined, "the leaf before has found its place");
    if (this.#levels.length === 0) this.#levels.push(new Branch());
    if (this.#hasRoom(0, keySize)) {
      this.#levels[0].add(page, keySize, source, keyStart);
    } else {
      this.#carry = { level: 0, page, keySize, key: source?.slice(keyStart, keyStart + keySize) };
    }
  }

  /**
   * Adds the pending child to its parent branch, and writes out each branch that overflows as a result. Returns false
   * if the output buffer is full, in which case the caller must call it again.
   */
  settle(): boolean {
    for (let carry = this.#carry; carry !== undefined; carry = this.#carry) {
      const { level, page, keySize, key } = carry;
      if (level === this.#levels.length) this.#levels.push(new Branch());
      const branch = this.#levels[level];
      if (this.#hasRoom(level, keySize)) {
        branch.add(page, keySize, key, 0);
        this.#carry = undefined;
        continue;
      }
      const next = new Branch();
      branch.moveLastTo(next);
      const written = this.#write(branch, level);
      if (written === undefined) {
        next.moveLastTo(branch);
        return false;
      }
      next.add(page, keySize, key, 0);
      this.#levels[level] = next;
      this.#carry = written;
    }
    return true;
  }

  /**
   * Writes the unfinished branches, from the bottom up. False if the output has no space; then it is to be called
   * again.
   */
  finish(): boolean {
    while (this.settle()) {
      const level = this.#finished;
      const top = this.#levels.length - 1;
      if (level > top) return true;
      const branch = this.#levels[level];
      if (level === top && branch.pages.length === 1) {
        this.rootPage = branch.pages[0];
        this.#finished++;
        return true;
      }
      const written = this.#write(branch, level);
      if (written === undefined) return false;
      this.#finished++;
      if (level === top) this.rootPage = written.page;
      else this.#carry = written;
    }
    return false;
  }

  /**
   * Whether the unfinished branch at `level` can take another child. A branch accepts at least three children, however
   * large their keys are: two to keep, and one to pass on to the next branch.
   */
  #hasRoom(level: number, keySize: number): boolean {
    const branch = this.#levels[level];
    return branch.pages.length < 3 || branch.size + ELEMENT_SIZE + keySize <= this.#pageSize;
  }

  #write(branch: Branch, level: number): Carry | undefined {
    const page = this.#writer.writeBranch(branch);
    if (page === 0) return undefined;
    const keySize = branch.keySizes[0];
    const key = branch.keys.length === 0 ? undefined : branch.keys.slice(0, keySize);
    return { level: level + 1, page, keySize, key };
  }
}
