/**
 * Chooses how a checkpoint gets into the database file: appended, appended after sealing (adding Keelson's checksums to
 * the file), or by a rewrite.
 */

import { formatDuration } from "../../../base/text/duration.ts";
import { sleep } from "../../../io/clock.ts";
import { WriteGivenUp, type WritePace, type Written } from "../../../storage/database.ts";
import { isDiskFull } from "../../../storage/free_space.ts";
import { Scheduler } from "../../../transport/admission/mod.ts";
import {
  type Core,
  exceedsQuota,
  type FileSizes,
  fitsRewrite,
  isNearLimit,
  isRewriteDue,
  ProgressLog,
  StateBroken,
  StateReplaced,
} from "../../core/mod.ts";
import { IndexWriter } from "../index_writer.ts";
import type { DatabaseSpace } from "./space.ts";
import type { Capture, CheckpointFile } from "./file.ts";
import type { Copies, Priority } from "./pace.ts";

/** A rewrite that ran out of space is retried after this time, or once this share of its size has been freed. */
const REWRITE_RETRY_MS = 60_000;
const REWRITE_RETRY_SHARE = 1 / 32;
/** For this long after a rewrite, a write that needs the replaced file's space waits until that is freed. */
const FREEING_WAIT_MS = 60_000;
const FREEING_POLL_MS = 20;

/** The result of a write of the database file, with the captured state that the file now holds. */
export type Saved = Written & { readonly capture: Capture };

/** A rewrite ran out of space; the next checkpoint appends or tries again. Its cause is the DiskError. */
export class RewritePutOff extends WriteGivenUp {}

/** Coordinates a rewrite with the checkpoints that append to the old file meanwhile. */
export interface RewriteLinks {
  priority(): Priority;
  /** Returns a promise for the end of the checkpoint that is appending to the old file, if any. It never rejects. */
  passing(): Promise<void> | undefined;
  /** Waits until no checkpoint is appending to the old file, and blocks new ones until `catchUp` is called. */
  stopPassing(): Promise<void>;
  /** Captures the current state, so that the rewrite can add the changes made since its previous capture. */
  catchUp(): Promise<Capture>;
}

export interface CheckpointWriterParts extends Pick<Core, "options" | "tasks" | "replica" | "directory"> {
  readonly file: CheckpointFile;
  readonly space: DatabaseSpace;
  readonly copies: Copies;
}

export class CheckpointWriter {
  readonly #parts: CheckpointWriterParts;
  readonly #index: IndexWriter;
  #putOff = { untilMs: 0, spareSize: 0 };
  #isRetry = false;
  #freeingEndMs = 0;

  constructor(parts: CheckpointWriterParts) {
    this.#parts = parts;
    this.#index = new IndexWriter(parts.options, parts.directory, () => parts.space.indexSpareSize);
  }

  /** Whether the next rewrite repeats one that ran out of space. No checkpoint may pass it. */
  get isRetry(): boolean {
    return this.#isRetry;
  }

  /** Whether a rewrite is due and is estimated to fit. The exact size is known only once its pages are planned. */
  wantsRewrite(sizes: FileSizes = this.#parts.space.sizes): boolean {
    const { clock } = this.#parts.options;
    const { untilMs, spareSize } = this.#putOff;
    const mayFit = spareSizeOf(sizes) > (clock.monotonicMs() < untilMs ? spareSize : 0);
    return mayFit && isRewriteDue(sizes);
  }

  /** Measures the disk and seals the file if needed, before the capture. */
  async prepare(mustRewrite: boolean): Promise<void> {
    const { replica, file, space } = this.#parts;
    const pace = this.pace(undefined);
    await space.measure();
    // Measuring what a running compaction will free takes time, which is worthwhile only near a limit.
    while (isNearLimit(space.sizes) && !replica.keyspace.quota.measure()) {
      await pace.turn();
      pace.check();
    }
    const isPutOff = this.#parts.options.clock.monotonicMs() < this.#putOff.untilMs;
    if (!mustRewrite && file.canSeal && (file.isLarge || isPutOff)) await this.#seal(pace);
  }

  /**
   * Returns true if the file is to be rewritten, and makes space for the write. Call it after the capture, which may
   * have waited for a large transaction, or for a compaction that removed rows that the file lacks.
   */
  async choose(capture: Capture, mustRewrite: boolean): Promise<boolean> {
    const { options: { clock }, file, space } = this.#parts, pace = this.pace(capture);
    for (;;) {
      const isRewrite = mustRewrite || !file.canAppend || this.wantsRewrite();
      if (clock.monotonicMs() >= this.#freeingEndMs || !space.awaitsFreeing(isRewrite)) {
        await space.makeSpace(isRewrite);
        return isRewrite;
      }
      await sleep(clock, FREEING_POLL_MS);
      pace.check();
    }
  }

  append(capture: Capture): Promise<Saved> {
    const { file, copies } = this.#parts;
    const pace = this.pace(capture);
    return copies.run(pace, () => "blocking", async (copy) => {
      copy.begin(capture.logSize);
      const written = await file.append(capture, copy);
      // With small values, updating the index file is a third of a checkpoint's work. Keep reporting progress
      // meanwhile, or the checkpoint would look stalled and stop applying backpressure to client writes.
      await this.#updateIndex(capture, {
        ...pace,
        turn: () => (copy.onProgress(written.size, written.size), pace.turn()),
      });
      return { ...written, capture };
    });
  }

  /** Rewrites the file. Rejects with RewritePutOff if the disk is full but appending remains possible. */
  async rewrite(first: Capture, links: RewriteLinks): Promise<Saved> {
    const saved = await this.#rewrite(first, links).catch(async (error) => {
      await links.stopPassing();
      await this.#index.discardPrepared();
      if (!isDiskFull(error)) throw error;
      // Measure again, so that the retry waits for more free space than the disk has now, not than it had at the start.
      await this.#parts.space.measure();
      throw this.#putRewriteOff(error);
    });
    this.#putOff.untilMs = 0;
    this.#isRetry = false;
    this.#freeingEndMs = this.#parts.options.clock.monotonicMs() + FREEING_WAIT_MS;
    await this.#index.adoptPrepared();
    await this.#updateIndex(saved.capture, this.pace(first));
    return saved;
  }

  /** Writes the state of a member that has stopped, in the fastest way that etcd can use. Gives up at `endMs`. */
  async writeLast(capture: Capture, endMs: number): Promise<Written> {
    const { options: { clock }, file, space } = this.#parts;
    const check = (): void => {
      if (clock.monotonicMs() >= endMs) throw new WriteGivenUp("it takes too long");
    };
    const pace = { turn: () => this.#turn(), check };
    if (file.canSeal && file.isLarge) await this.#seal(pace);
    const written = file.canAppend && !(exceedsQuota(space.sizes) && this.wantsRewrite())
      ? await file.append(capture, pace)
      : await file.rewrite(capture, pace, async () => capture);
    await this.#updateIndex(capture, pace);
    return written;
  }

  #rewrite(first: Capture, links: RewriteLinks): Promise<Saved> {
    const { options, replica, file, copies } = this.#parts;
    const message = "still rewriting the database";
    let progress = new ProgressLog(options, message);
    let round = 0;
    const pace: WritePace = {
      ...this.pace(first),
      turn: () => links.passing() ?? this.#turn(),
      onProgress: (size, totalSize) => progress.update(size, totalSize),
    };
    return copies.run(pace, links.priority, (copy) => {
      copy.begin(first.logSize);
      return file.rewrite(first, copy, async () => {
        await this.#index.giveWay();
        const capture = await links.catchUp();
        progress = new ProgressLog(options, message, { "catch-up": ++round });
        copy.begin(capture.logSize);
        return capture;
      }, async (written) => {
        await this.#index.prepare(replica.keyspace.store, written, copy);
        await links.stopPassing();
      });
    });
  }

  #putRewriteOff(error: Error): Error {
    const { options: { clock, log }, file, space: { sizes } } = this.#parts;
    if (!file.canAppend && !file.canSeal) return error;
    // Appends could take the last space in which a rewrite fits, so try once more first. The new file will lack the
    // rows that have been compacted since this rewrite began.
    this.#isRetry = !this.#isRetry && fitsRewrite(sizes);
    if (this.#isRetry) {
      log.info("a rewrite of the database ran out of disk space, and is tried once more", { "error": error.message });
      return new RewritePutOff("the rewrite is to be retried", { cause: error });
    }
    const spareSize = Math.max(0, spareSizeOf(sizes)) + REWRITE_RETRY_SHARE * sizes.freshSize;
    this.#putOff = { untilMs: clock.monotonicMs() + REWRITE_RETRY_MS, spareSize };
    log.warn("put off rewriting the database, because disk space is low; checkpoints append to it instead", {
      "error": error.message,
      "advice": "free space on the disk of the data directory; a rewrite needs as much as the retained data takes",
      "retry-in": formatDuration(REWRITE_RETRY_MS),
    });
    return new RewritePutOff("the rewrite was put off", { cause: error });
  }

  #updateIndex({ state }: Capture, pace: WritePace): Promise<void> {
    const { replica: { keyspace: { store } }, directory: { database }, file } = this.#parts;
    const { storedSize, finishedCompactRevision } = file.state;
    const written = {
      database: database.state!,
      state,
      locations: store.locations,
      storedSize,
      finishedCompactRevision,
    };
    return this.#index.update(store, written, pace);
  }

  async #seal(pace: WritePace): Promise<void> {
    const { options, directory: { database } } = this.#parts;
    const startMs = options.clock.monotonicMs();
    const progress = new ProgressLog(options, "still computing checksums of the database");
    await database.seal({ ...pace, onProgress: (size, totalSize) => progress.update(size, totalSize) });
    options.log.info("added checksums to the database", {
      "bytes": database.size,
      "took": formatDuration(options.clock.monotonicMs() - startMs),
    });
  }

  #turn(): Promise<void> {
    return Scheduler.of(this.#parts.options.clock).wait(undefined);
  }

  /** Returns a pace that yields between steps, and aborts the work once the state of `capture` cannot be read. */
  pace(capture: Capture | undefined): WritePace {
    const { tasks, replica } = this.#parts;
    return {
      turn: () => this.#turn(),
      check: () => {
        tasks.throwIfStopped();
        if (replica.isBroken) throw new StateBroken();
        if (replica.phase === "installing") throw new StateReplaced();
        if (capture?.pin.isValid === false) {
          throw new WriteGivenUp("a compaction has passed over the revisions being written");
        }
      },
    };
  }
}

/** Returns the disk space that would remain during a rewrite if all pages of the new file were completely filled. */
function spareSizeOf({ size, usedSize, capacity }: FileSizes): number {
  return capacity - size - usedSize;
}
