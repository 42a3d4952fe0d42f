/** Chooses how a checkpoint gets into the database file: appended, appended after sealing, or by a rewrite. */

import { Scheduler } from "../../../transport/admission/mod.ts";
import { formatDuration } from "../../../base/duration.ts";
import type { DataDirectory } from "../../../storage/data_directory.ts";
import { type Database, WriteGivenUp, type WritePace, type Written } from "../../../storage/database.ts";
import { isDiskFull } from "../../../storage/free_space.ts";
import { type MemberOptions, ProgressLog, type Replica, StateReplaced } from "../../core/mod.ts";
import type { BackPressure } from "./back_pressure.ts";
import type { Capture, CheckpointFile } from "./file.ts";
import { IndexWriter } from "../index_writer.ts";
import { type RewriteLinks, RewritePace } from "./rewrite_pace.ts";

/** A rewrite that found no space is not tried again for this long, unless a client requests it. */
export const REWRITE_RETRY_MS = 60_000;

/** What was written, and the capture that the file holds then. */
export type Saved = Written & { readonly capture: Capture };

/** The disk has no space for a rewrite; the next checkpoint appends. Its cause is the DiskError. */
export class RewritePutOff extends WriteGivenUp {}

export interface CheckpointWriterParts extends Omit<RewriteLinks, "canAppend"> {
  readonly options: MemberOptions;
  readonly replica: Replica;
  readonly directory: DataDirectory;
  readonly database: Database;
  readonly file: CheckpointFile;
  readonly backPressure: BackPressure;
  /** Captures the state; call it between two entries. */
  readonly take: () => Capture;
  /** Throws if the member is being stopped. */
  readonly checkGoesOn: () => void;
}

export class CheckpointWriter {
  readonly #parts: CheckpointWriterParts;
  readonly #index: IndexWriter;
  #rewriteAtMs = 0;

  constructor(parts: CheckpointWriterParts) {
    this.#parts = parts;
    this.#index = new IndexWriter(parts.options, parts.directory);
  }

  /** Does what comes before the capture, and returns what writes it. That rejects with RewritePutOff, too. */
  async choose(): Promise<(capture: Capture) => Promise<Saved>> {
    const { options: { clock }, file } = this.#parts;
    const mayRewrite = clock.monotonicMs() >= this.#rewriteAtMs;
    if (file.canSeal && (file.isLarge || !mayRewrite)) await this.#seal(this.#pace(undefined));
    const isLastChance = mayRewrite && file.isLarge && await file.isLastChance();
    return (capture) => {
      const isRewrite = !file.canAppend || isLastChance || (mayRewrite && file.isRewriteDue);
      return isRewrite ? this.rewrite(capture) : this.append(capture);
    };
  }

  async append(capture: Capture): Promise<Saved> {
    const pace = this.#pace(capture);
    const { file, backPressure } = this.#parts;
    backPressure.onBegin(capture.logSize);
    const written = await file.append(capture, {
      ...pace,
      onProgress: (size) => backPressure.onProgress(size),
      isGentle: () => backPressure.isRelaxed,
    }).finally(() => backPressure.onEnd());
    await this.#updateIndex(capture, pace);
    return { ...written, capture };
  }

  async rewrite(first: Capture): Promise<Saved> {
    const saved = await this.#rewrite(first).catch(async (error) => {
      await this.#index.discardPrepared();
      throw error;
    });
    await this.#index.adoptPrepared();
    await this.#updateIndex(saved.capture, this.#pace(first));
    return saved;
  }

  async #rewrite(first: Capture): Promise<Saved> {
    const { options, replica, file, take } = this.#parts;
    const links = { ...this.#parts, canAppend: () => file.canAppend };
    const pace = new RewritePace(options, replica, this.#pace(first), links);
    try {
      return await file.rewrite(first, pace, async () => {
        pace.onCatchUp();
        const capture = await replica.capture(take);
        // The first one's pin is lower.
        capture.pin.release();
        return capture;
      }, (written) => this.#index.prepare(replica.keyspace.store, written, pace));
    } catch (error) {
      if (!isDiskFull(error) || !(file.canAppend || file.canSeal)) throw error;
      this.#rewriteAtMs = options.clock.monotonicMs() + REWRITE_RETRY_MS;
      options.log.warn("put off rewriting the database, because disk space is low; checkpoints append to it instead", {
        "error": error.message,
        "advice": "free space on the disk of the data directory; a rewrite needs as much as the retained data takes",
        "retry-in": formatDuration(REWRITE_RETRY_MS),
      });
      throw new RewritePutOff("the rewrite was put off", { cause: error });
    }
  }

  /** Writes the state of a member that has stopped, in the fastest way. Gives up at `endMs`. */
  async writeLast(capture: Capture, endMs: number): Promise<Written> {
    const { options: { clock }, file } = this.#parts;
    const check = (): void => {
      if (clock.monotonicMs() >= endMs) throw new WriteGivenUp("it takes too long");
    };
    const pace = { turn: () => this.#turn(), check };
    if (file.canSeal && file.isLarge) await this.#seal(pace);
    const written = file.canAppend
      ? await file.append(capture, pace)
      : await file.rewrite(capture, pace, async () => capture);
    await this.#updateIndex(capture, pace);
    return written;
  }

  #updateIndex({ state }: Capture, pace: WritePace): Promise<void> {
    const { replica: { keyspace: { store } }, database, file } = this.#parts;
    const { storedSize, finishedCompactRevision } = file.state;
    const written = { database: database.state!, state, places: store.places, storedSize, finishedCompactRevision };
    return this.#index.update(store, written, pace);
  }

  async #seal(pace: WritePace): Promise<void> {
    const { options, database } = this.#parts;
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

  #pace(capture: Capture | undefined): WritePace {
    return {
      turn: () => this.#turn(),
      check: () => {
        this.#parts.checkGoesOn();
        if (this.#parts.replica.phase === "installing") throw new StateReplaced();
        if (capture?.pin.isValid === false) {
          throw new WriteGivenUp("a compaction has passed over the revisions being written");
        }
      },
    };
  }
}
