/**
 * Memory for the data of log entries, which is cut from shared blocks. Separate arrays would take a fifth of the time
 * of a put. No byte is handed out twice: the garbage collector frees a block with its last view. The Raft log drops
 * entries in order, so a block does not long outlive most of its entries.
 */
import { EMPTY_BYTES } from "../bytes.ts";
import { uninitializedBytes } from "./native_bytes.ts";
import { type Prefault, SlabPool } from "./slab_pool.ts";

const BLOCK_SIZE = 256 * 1024;
/** A block that another thread prepares is larger, because asking that thread costs as much as a dozen page faults. */
const PREPARED_BLOCK_SIZE = 2 * 1024 * 1024;
/** A piece above this fraction of a block gets its own array, which limits the unused end of a block. */
const PIECE_SHARE_MAX = 1 / 4;

class EntryBlocks {
  #pool = new SlabPool(BLOCK_SIZE);
  #block = EMPTY_BYTES;
  #usedSize = 0;

  /** Returns `size` bytes. They may hold any earlier data of the process, so the caller must write all of them. */
  take(size: number): Uint8Array {
    if (size > this.#pool.slabSize * PIECE_SHARE_MAX) return uninitializedBytes(size);
    if (this.#usedSize + size > this.#block.length) {
      this.#block = this.#pool.take();
      this.#usedSize = 0;
    }
    this.#usedSize += size;
    return this.#block.subarray(this.#usedSize - size, this.#usedSize);
  }

  prepareWith(prefault: Prefault): void {
    this.#pool = new SlabPool(PREPARED_BLOCK_SIZE, prefault);
  }
}

/** The two kinds are apart because a follower drops its proposals much earlier than the entries that it receives. */
export const proposedBlocks: EntryBlocks = new EntryBlocks();
export const receivedBlocks: EntryBlocks = new EntryBlocks();

/** From now on, has another thread take the page faults of this thread's new blocks. */
export function prepareEntryBlocks(prefault: Prefault): void {
  proposedBlocks.prepareWith(prefault);
  receivedBlocks.prepareWith(prefault);
}
