/**
 * Automatic compaction, as in etcd: the leader proposes an ordinary compaction, either to the revision of some time ago
 * or to a number of revisions back.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { formatDuration } from "../../base/text/duration.ts";
import { CompactionRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import type { LogFields } from "../../io/log.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { CompactionRetention, Core } from "../core/mod.ts";

export interface AutoCompactionParts extends Pick<Core, "tasks" | "log" | "isLeader" | "propose"> {
  /** The store's revision. */
  readonly revision: () => number;
  /**
   * Returns the newest revision that is known to be at least `ageMs` old, or 0 if there is none. The revision may date
   * from before this process started.
   */
  readonly revisionBefore: (ageMs: number) => number;
}

export interface AutoCompaction {
  start(): void;
}

export function autoCompaction(retention: CompactionRetention, parts: AutoCompactionParts): AutoCompaction {
  return retention.mode === "periodic"
    ? new PeriodicCompaction(retention.periodMs, parts)
    : new RevisionCompaction(retention.revisions, parts);
}

const HOUR_MS = 3_600_000;
/** How often per interval the revision is sampled. Each sample is also a chance to retry a failed compaction. */
const NOTES_PER_INTERVAL = 10;

/**
 * Keeps the history of a retention period. Once per interval (the period, but at most an hour), it compacts the store
 * to the revision of one period ago. To know that revision, it samples the store's revision ten times per interval.
 * Until the samples cover a whole period, it asks `revisionBefore` instead.
 */
class PeriodicCompaction implements AutoCompaction {
  readonly #parts: AutoCompactionParts;
  readonly #periodMs: number;
  readonly #intervalMs: number;
  readonly #notesMax: number;
  /** The sampled revisions of the last period, oldest first. */
  #notes: number[] = [];
  #startMs = 0;
  #lastSuccessMs = -Infinity;
  #lastRevision = 0;

  constructor(periodMs: number, parts: AutoCompactionParts) {
    this.#parts = parts;
    this.#periodMs = periodMs;
    this.#intervalMs = Math.min(periodMs, HOUR_MS);
    const intervals = periodMs > HOUR_MS ? periodMs / HOUR_MS : 1;
    this.#notesMax = Math.floor(intervals * NOTES_PER_INTERVAL) + 1;
  }

  start(): void {
    this.#startMs = this.#parts.tasks.monotonicMs();
    this.#note();
  }

  #note(): void {
    const { tasks, revision } = this.#parts;
    this.#notes.push(revision());
    if (this.#notes.length > this.#notesMax) this.#notes.shift();
    tasks.after(this.#intervalMs / NOTES_PER_INTERVAL, () => this.#look());
  }

  #look(): void {
    const { tasks, isLeader, revisionBefore } = this.#parts, nowMs = tasks.monotonicMs();
    if (!isLeader() || nowMs - this.#lastSuccessMs < this.#intervalMs) return this.#note();
    const revision = nowMs - this.#startMs < this.#periodMs ? revisionBefore(this.#periodMs) : this.#notes[0];
    if (revision === 0 || revision === this.#lastRevision) return this.#note();
    const fields = { "compact-period": formatDuration(this.#periodMs) };
    const retryMs = this.#intervalMs / NOTES_PER_INTERVAL;
    compact(this.#parts, "periodic", revision, fields, retryMs, (isDone) => {
      if (isDone) {
        this.#lastRevision = revision;
        this.#lastSuccessMs = tasks.monotonicMs();
      }
      this.#note();
    });
  }
}

const REVISION_INTERVAL_MS = 5 * 60_000;

/** Keeps a fixed number of revisions, and compacts every five minutes. */
class RevisionCompaction implements AutoCompaction {
  readonly #parts: AutoCompactionParts;
  readonly #revisions: number;
  #lastRevision = 0;

  constructor(revisions: number, parts: AutoCompactionParts) {
    this.#parts = parts;
    this.#revisions = revisions;
  }

  start(): void {
    this.#parts.tasks.after(REVISION_INTERVAL_MS, () => this.#look());
  }

  #look(): void {
    const { isLeader, revision } = this.#parts;
    const target = revision() - this.#revisions;
    if (!isLeader() || target <= 0 || target === this.#lastRevision) return this.start();
    const fields = { "revision-compaction-retention": this.#revisions };
    compact(this.#parts, "revision", target, fields, REVISION_INTERVAL_MS, (isDone) => {
      if (isDone) this.#lastRevision = target;
      this.start();
    });
  }
}

/** Proposes a compaction and logs it. A revision that is already compacted counts as a success. */
export function compact(
  { tasks, log, propose }: Pick<Core, "tasks" | "log" | "propose">,
  mode: "periodic" | "revision" | "quota",
  revision: number,
  fields: LogFields,
  retryMs: number,
  onDone: (isDone: boolean) => void,
): void {
  log.info(`starting auto ${mode} compaction`, { revision, ...fields });
  const startMs = tasks.monotonicMs();
  const request = create(CompactionRequestSchema, { revision: BigInt(revision) });
  propose(RaftOperation.COMPACTION, toBinary(CompactionRequestSchema, request), (outcome, memberError) => {
    const error = memberError ?? outcome?.error;
    const isDone = error === undefined || error === "compacted";
    if (isDone) {
      const took = formatDuration(tasks.monotonicMs() - startMs);
      log.info(`completed auto ${mode} compaction`, { revision, ...fields, took });
    } else {
      const interval = formatDuration(retryMs);
      log.warn(`failed auto ${mode} compaction`, { revision, ...fields, "retry-interval": interval, error });
    }
    onDone(isDone);
  });
}
