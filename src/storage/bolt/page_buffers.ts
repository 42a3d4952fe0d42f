import type { File } from "../../io/disk.ts";
import { type Stage, StageMemory } from "../../io/stages/mod.ts";
import { PAGES_MEMORY_SIZE } from "./pages_job.ts";

/** A smaller transaction is not worth a thread, so a member with few writes never starts the stage. */
const STAGED_PAGES_SIZE_MIN = 1 << 20;

/**
 * The write buffers of one database's writers, and the stage that may write them. The buffers are reused, because fresh
 * memory costs a page fault for each page, and because a stage keeps all memory that it was ever lent. A writer takes
 * at most two.
 */
export class PageBuffers {
  readonly #stage: Stage | undefined;
  readonly #free: StageMemory[] = [];

  constructor(stage?: Stage) {
    this.#stage = stage;
  }

  /** The buffer may hold the bytes of an earlier write. */
  take(): StageMemory {
    return this.#free.pop() ?? new StageMemory(PAGES_MEMORY_SIZE);
  }

  /** No job may have the buffer any more. */
  giveBack(buffer: StageMemory): void {
    this.#free.push(buffer);
  }

  /** Returns the stage if it takes a job now, as part of a transaction that writes `size` bytes to `file`. */
  stageFor(file: File, size: number): Stage | undefined {
    return size >= STAGED_PAGES_SIZE_MIN && this.#stage?.takes(file) ? this.#stage : undefined;
  }
}
