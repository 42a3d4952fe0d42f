import { freeBuffer } from "../bytes.ts";
import { uninitializedBytes } from "./native_bytes.ts";

/** Has another thread write to every page of a new slab, so that the page faults do not take this thread's time. */
export type Prefault = (slab: Uint8Array) => Promise<void>;

/** The default size of a slab. Their number is limited by the owner, such as the store by its quota. */
export const SLAB_SIZE = 4 * 1024 * 1024;
/** The number of empty slabs that are kept for reuse. Further slabs are returned to the system at once. */
const SLAB_POOL_MAX = 2;
/** An owner that has taken no more slabs than this may be idle, so none is prepared for it. */
const UNPREPARED_SLAB_COUNT = 1;

/** Provides slabs, which are large buffers of one size, and keeps a few empty ones for reuse. */
export class SlabPool {
  /** Bytes of each slab. */
  readonly slabSize: number;
  readonly #free: Uint8Array[] = [];
  readonly #prefault: Prefault | undefined;
  #takenCount = 0;
  #isPreparing = false;

  constructor(slabSize: number = SLAB_SIZE, prefault?: Prefault) {
    this.slabSize = slabSize;
    this.#prefault = prefault;
  }

  get size(): number {
    return (this.#free.length + Number(this.#isPreparing)) * this.slabSize;
  }

  take(): Uint8Array {
    const slab = this.#free.pop() ?? uninitializedBytes(this.slabSize);
    if (++this.#takenCount > UNPREPARED_SLAB_COUNT && this.size === 0) void this.#prepare();
    return slab;
  }

  /** Prepares the next slab. It enters the pool only once the other thread has finished with it. */
  async #prepare(): Promise<void> {
    if (this.#prefault === undefined) return;
    const slab = uninitializedBytes(this.slabSize);
    this.#isPreparing = true;
    await this.#prefault(slab);
    this.#isPreparing = false;
    this.give(slab);
  }

  give(slab: Uint8Array): void {
    if (slab.length === this.slabSize && this.#free.length < SLAB_POOL_MAX) this.#free.push(slab);
    else freeBuffer(slab);
  }
}
