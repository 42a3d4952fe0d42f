/**
 * Chooses how a checkpoint gets into the database file: appended, appended after sealing (adding Keelson's checksums to
 * the file), or by a rewrite.
 */

import { formatDuration } from "../../../base/text/duration.ts";
import { isDiskFull, WriteGivenUp } from "../../../io/disk.ts";
import type { WritePace, Written } from "../../../storage/database.ts";
import { Scheduler } from "../../../transport/admission/mod.ts";
import { type Durable, StateReplaced } from "../../../replication/mod.ts";
import { exceedsQuota, fitsRewrite, isNearLimit, planOf } from "./ledger.ts";
import { type Common, ProgressLog, StateBroken } from "../../common/mod.ts";
import { IndexWriter } from "../index_writer.ts";
import type { DatabaseSpace } from "./space.ts";
import type { Capture, CheckpointFile } from "./file.ts";
import type { Copies, Priority } from "./pace.ts";

/** A rewrite that ran out of space is retried after this time. */
const REWRITE_RETRY_MS = 60_000;

/** The result of a write of the database file, with the captured state that the file now holds. */
export type Saved = Written & { readonly capture: Capture };

/** A rewrite ran out of space; the next checkpoint appends or tries again. Its cause is the DiskError. */
export class RewritePutOff extends WriteGivenUp {}

/** The plan has changed to "wait" since the checkpoint began. A later checkpoint serves its requests. */
export class SpaceAwaited extends WriteGivenUp {}

/** Coordinates a rewrite with the checkpoints that append to the old file meanwhile. */
export interface RewriteLinks {
  priority(): Priority;
  /** Returns a promise for the end of the checkpoint that is appending to the old file, if any. It never rejects. */
  passing(): Promise<void> | undefined;
  /** Waits until no checkpoint is appending to the old file, and blocks new ones until `catchUp` is called. */
  stopPassing(): Promise<void>;
  /** Captures the current state, so that the rewrite can add the changes made since its previous capture. */
  catchUp(): Promise<Durable<Capture>>;
}

export interface CheckpointWriterParts extends Pick<Common, "options" | "tasks" | "replica" | "directory"> {
  readonly file: CheckpointFile;
  readonly space: DatabaseSpace;
  readonly copies: Copies;
}

export class CheckpointWriter {
  readonly #parts: CheckpointWriterParts;
  readonly #index: IndexWriter;
  #isRetry = false;

  constructor(parts: CheckpointWriterParts) {
    this.#parts = parts;
    this.#index = new IndexWriter(parts.options, parts.directory, () => planOf(parts.space.ledger).indexSpareSize);
  }

  /** Whether the next rewrite repeats one that ran out of space. No checkpoint may pass it. */
  get isRetry(): boolean {
    return this.#isRetry;
  }

  /** Measures the disk and seals the file if needed, before the capture. */
  async prepare(mustRewrite: boolean): Promise<void> {
    const { replica, file, space } = this.#parts;
    const pace = this.pace(undefined);
    await space.measure();
    // Measuring what a running compaction will free takes time, which is worthwhile only near a limit.
    while (isNearLimit(space.ledger) && !replica.keyspace.quota.measure()) {
      await pace.turn();
      pace.check();
    }
    if (!mustRewrite && file.canSeal && (file.isLarge || space.isPutOff)) await this.#seal(pace);
  }

  /**
   * Returns true if the file is to be rewritten, and makes space for the write. Call it after the capture, which may
   * have waited for a large transaction, or for a compaction that removed rows that the file lacks. Rejects with
   * SpaceAwaited.
   */
  async choose(mustRewrite: boolean): Promise<boolean> {
    const { directory: { index }, file, space } = this.#parts;
    const { action, indexSpareSize } = planOf(space.ledger, mustRewrite || !file.canAppend);
    if (action === "wait") throw new SpaceAwaited("a replaced file has the space");
    // If the removal fails, the following write runs out of space and reports that.
    if (index.size > 0 && indexSpareSize < 0) await index.remove().catch(() => {});
    return action === "rewrite";
  }

  append(durable: Durable<Capture>): Promise<Saved> {
    const { file, copies } = this.#parts;
    const capture = durable.value;
    const pace = this.pace(capture);
    return copies.run(pace, () => "blocking", async (copy) => {
      copy.begin();
      const written = await file.append(durable, copy);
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
  async rewrite(first: Durable<Capture>, links: RewriteLinks): Promise<Saved> {
    const saved = await this.#rewrite(first, links).catch(async (error) => {
      await links.stopPassing();
      await this.#index.discardPrepared();
      if (!isDiskFull(error)) throw error;
      // Measure again, so that the retry waits for more free space than the disk has now, not than it had at the start.
      await this.#parts.space.measure();
      throw this.#putRewriteOff(error);
    });
    this.#parts.space.putOff(0);
    this.#isRetry = false;
    await this.#index.adoptPrepared();
    await this.#updateIndex(saved.capture, this.pace(first.value));
    return saved;
  }

  /** Writes the state of a member that has stopped, in the fastest way that etcd can use. Gives up at `endMs`. */
  async writeLast(capture: Durable<Capture>, endMs: number): Promise<Written> {
    const { options: { clock }, file, space } = this.#parts;
    const check = (): void => {
      if (clock.monotonicMs() >= endMs) throw new WriteGivenUp("it takes too long");
    };
    const pace = { turn: () => this.#turn(), check };
    if (file.canSeal && file.isLarge) await this.#seal(pace);
    const written = file.canAppend && !(exceedsQuota(space.ledger) && planOf(space.ledger).action === "rewrite")
      ? await file.append(capture, pace)
      : await file.rewrite(capture, pace, async () => capture);
    await this.#updateIndex(capture.value, pace);
    return written;
  }

  #rewrite(first: Durable<Capture>, links: RewriteLinks): Promise<Saved> {
    const { options, replica, file, copies } = this.#parts;
    const message = "still rewriting the database";
    let progress = new ProgressLog(options, message);
    let round = 0;
    const pace: WritePace = {
      ...this.pace(first.value),
      turn: () => links.passing() ?? this.#turn(),
      onProgress: (size, totalSize) => progress.update(size, totalSize),
    };
    return copies.run(pace, links.priority, (copy) => {
      copy.begin();
      return file.rewrite(first, copy, async () => {
        await this.#index.giveWay();
        const capture = await links.catchUp();
        progress = new ProgressLog(options, message, { "catch-up": ++round });
        copy.begin();
        return capture;
      }, async (written) => {
        await this.#index.prepare(replica.keyspace.store, written, copy);
        await links.stopPassing();
      });
    });
  }

  #putRewriteOff(error: Error): Error {
    const { options: { log }, file, space } = this.#parts;
    if (!file.canAppend && !file.canSeal) return error;
    // Appends could take the last space in which a rewrite fits, so try once more first. The new file will lack the
    // rows that have been compacted since this rewrite began.
    this.#isRetry = !this.#isRetry && fitsRewrite(space.ledger);
    if (this.#isRetry) {
      log.info("a rewrite of the database ran out of disk space, and is tried once more", { "error": error.message });
      return new RewritePutOff("the rewrite is to be retried", { cause: error });
    }
    space.putOff(REWRITE_RETRY_MS);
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
