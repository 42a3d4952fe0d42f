import { assert } from "../../base/assert.ts";
import type { File } from "../disk.ts";

/** What a job may do with the file that it was given. */
export type JobFile = Pick<File, "write" | "writeDurable">;

/** The file of a job that was given none. */
export const NO_FILE: JobFile = { write: refuseWrite, writeDurable: refuseWrite };

function refuseWrite(): never {
  throw new Error("a job that has no file cannot write");
}

/** What a job works on. It must keep neither after its end. */
export interface JobContext {
  readonly bytes: Uint8Array;
  readonly file: JobFile;
}

/** A function that may run on another thread. Its input and output are copied, so they are small and plain data. */
export interface StageJob<Input, Output> {
  /** The name by which the other thread finds the job. */
  readonly name: string;
  run(input: Input, context: JobContext): Output | Promise<Output>;
}

/** Memory that is lent to a stage for one job at a time. */
export class StageMemory {
  readonly buffer: SharedArrayBuffer;
  readonly #bytes: Uint8Array;
  #isLent = false;

  /** The system provides the pages on first use. */
  constructor(size: number) {
    this.buffer = new SharedArrayBuffer(size);
    this.#bytes = new Uint8Array(this.buffer);
  }

  /** The caller must not keep this array, or a view of it, across a job. */
  get bytes(): Uint8Array {
    assert(!this.#isLent, "memory is not used while a stage has it");
    return this.#bytes;
  }

  /** Gives the memory away until `job` has settled. Only a `Stage` calls it. */
  async lend<Output>(job: () => Promise<Output>): Promise<Output> {
    assert(!this.#isLent, "memory is lent to one job at a time");
    this.#isLent = true;
    try {
      return await job();
    } finally {
      this.#isLent = false;
    }
  }
}

export interface Stage {
  /**
   * Whether a job, with `file` if it needs one, can begin now. The first call starts the thread, and until that runs, callers do the
   * work themselves.
   */
  takes(file?: File): boolean;
  /**
   * Runs a job on the stage's thread, in order with the other operations of `file`. Rejects with the job's DiskError.
   * Any other exception ends the process. The thread keeps `memory` for later jobs, so a caller allocates it only once.
   */
  run<Input, Output>(job: StageJob<Input, Output>, input: Input, memory: StageMemory, file?: File): Promise<Output>;
}
