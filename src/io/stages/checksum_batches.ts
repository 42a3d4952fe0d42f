/** Leaves the batches of a `Crc32cStream` to a stage. */

import {
  type BatchFill,
  batchIn,
  type BatchSum,
  type SharedBatch,
  type SharedBatches,
  sumBatch,
} from "../../base/memory/crc32c_stream.ts";
import { type Stage, type StageJob, StageMemory } from "./stage.ts";

/** One step of a hash covers about 1 MiB, and ends with a whole row. */
const CHECKSUM_MEMORY_SIZE = 3 << 19;
/** One batch is filled while the stage has the other. */
const BATCH_COUNT = 2;
/** Summing fewer bytes costs less than the messages of a job. */
const STAGED_BATCH_SIZE_MIN = 128 * 1024;

export const CHECKSUM_JOB: StageJob<BatchFill, BatchSum> = {
  name: "sum a batch of a hash",
  run: (fill, { bytes }) => sumBatch(batchIn(bytes), fill),
};

/** All hashes of a member share these batches, because a stage keeps all memory that it was ever lent. */
export class ChecksumBatches implements SharedBatches {
  readonly #stage: Stage;
  #free: StageMemory[] | undefined;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  take(): SharedBatch | undefined {
    this.#free ??= Array.from({ length: BATCH_COUNT }, () => new StageMemory(CHECKSUM_MEMORY_SIZE));
    const memory = this.#free.pop();
    return memory && { ...batchIn(memory.bytes), sum: (fill) => this.#sum(memory, fill) };
  }

  #sum(memory: StageMemory, fill: BatchFill): BatchSum | Promise<BatchSum> {
    const giveBack = (sum: BatchSum): BatchSum => {
      this.#free!.push(memory);
      return sum;
    };
    if (fill.size < STAGED_BATCH_SIZE_MIN || !this.#stage.takes()) {
      return giveBack(sumBatch(batchIn(memory.bytes), fill));
    }
    return this.#stage.run(CHECKSUM_JOB, fill, memory).then(giveBack);
  }
}
