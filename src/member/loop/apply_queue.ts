import type { Steps } from "../../base/steps.ts";
import { type Applier, type Outcome, readEntry, takeKeptWrite } from "../../state/apply/mod.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { type Entry, EntryType } from "../../cluster/raft/mod.ts";
import { DamagedValueError } from "../../storage/error.ts";
import type { RaftRequest } from "../../transport/wire/mod.ts";
import type { Common, EntryTimeline } from "../common/mod.ts";
import type { ApplicableEntries, Driver } from "../../replication/mod.ts";
import { ValuePrefetch } from "./value_prefetch.ts";

export interface ApplyQueueParts extends Pick<Common, "clock" | "replica" | "ids" | "proposals"> {
  readonly driver: Pick<Driver, "committed" | "onApplied">;
  readonly applier: Applier;
  readonly timeline: EntryTimeline;
  /** The last log index at startup. Entries up to it may have been applied before the restart too. */
  readonly replayEndIndex: number;
  /** Called when the values that an entry waited for have been read. */
  readonly onLoaded: () => void;
  /** Called when an entry needs a damaged value, so the state is broken. If this throws, the loop ends. */
  readonly onBroken: (error: DamagedValueError) => void;
  /** Applies a committed membership change. */
  readonly applyConfChange: (entry: Entry) => void;
  /** Called after an empty entry, such as a new leader's first, was applied. */
  readonly onEmptyEntry: (entry: Entry) => void;
  /** Queues the new rows [firstRow, endRow) for all watchers. It is called before the writer gets its response. */
  readonly publish: (firstRow: number, endRow: number) => void;
  /** Runs the deletions of a scheduled compaction in the background. */
  readonly startCompaction: (job: CompactionJob) => void;
  /** Called after an operation was applied. `durationMs` spans all of its steps. */
  readonly onApplied: (operation: number, body: Uint8Array, outcome: Outcome, durationMs: number) => void;
  /** Called when an entry exceeded the quota. It must call `done` once the client may be told. */
  readonly onNoSpace: (done: () => void) => void;
}

/** An entry that is applied step by step. */
interface Running {
  readonly entry: Entry;
  readonly request: RaftRequest;
  readonly startMs: number;
  readonly steps: Steps<Outcome>;
  /** Whether the next step waits for values from the disk. */
  isLoading: boolean;
}

/** The clock is read only once per this many entries, because a reading costs as much as applying a small entry. */
const ENTRIES_PER_CLOCK_READING = 32;
/** It is also read once transactions have had this many operations, since one may have hundreds. */
const TXN_OPERATIONS_PER_CLOCK_READING = 128;

/** Applies committed entries to the state, one after the other. */
export class ApplyQueue {
  readonly #parts: ApplyQueueParts;
  readonly #committed: ApplicableEntries;
  #running: Running | undefined;
  readonly #prefetch: ValuePrefetch;

  constructor(parts: ApplyQueueParts) {
    this.#parts = parts;
    this.#committed = parts.driver.committed;
    this.#prefetch = new ValuePrefetch(parts.replica, parts.onLoaded);
  }

  /** Prefetches the values for entries that are being appended and will probably be committed. */
  expect(entries: readonly Entry[]): void {
    if (!this.#parts.replica.isBroken) this.#prefetch.add(entries);
  }

  /** Whether an entry can be applied now. */
  get hasWork(): boolean {
    if (this.#parts.replica.phase === "installing") return false;
    if (this.#running !== undefined) return !this.#running.isLoading;
    const { next } = this.#committed;
    // Begin an entry only once its values have been read from disk. If it waited while half applied, it would block
    // checkpoints and lease queries.
    return next !== undefined && !this.#prefetch.isLoading(next.index);
  }

  /** Whether the next entry has to wait for this member's disk. */
  get awaitsDisk(): boolean {
    if (this.#running !== undefined) return this.#running.isLoading;
    const { next, isCommitAwaited } = this.#committed;
    return next === undefined ? isCommitAwaited : this.#prefetch.isLoading(next.index);
  }

  /** Applies what it can until `isTimeUp`. */
  run(isTimeUp: () => boolean): void {
    const { applier } = this.#parts;
    let checkedCount = applier.txnOperationCount;
    for (let count = 1; this.hasWork; count++) {
      if (this.#running !== undefined) {
        // Check the time after every multi-step entry, which may be as much work as hundreds of ordinary ones.
        if (!this.#continue(this.#running, isTimeUp) || isTimeUp()) return;
      } else this.#apply(this.#committed.take());
      const operationCount = applier.txnOperationCount - checkedCount;
      if (count % ENTRIES_PER_CLOCK_READING !== 0 && operationCount < TXN_OPERATIONS_PER_CLOCK_READING) continue;
      if (isTimeUp()) return;
      checkedCount = applier.txnOperationCount;
    }
  }

  /** Drops a half-applied entry and the prefetched values, because a snapshot replaces the state. */
  clear(): void {
    // End the generator, so that it releases the rows that it has pinned. They would keep the old database file open.
    this.#running?.steps.return(undefined as never);
    this.#running = undefined;
    this.#prefetch.clear();
  }

  #apply(entry: Entry): void {
    const { applier, proposals, clock, replayEndIndex, applyConfChange, onEmptyEntry } = this.#parts;
    if (entry.type !== EntryType.NORMAL) {
      applyConfChange(entry);
      return this.#advance(entry);
    }
    if (entry.data.length === 0) {
      this.#advance(entry);
      return onEmptyEntry(entry);
    }
    const write = takeKeptWrite(entry);
    if (this.#parts.replica.isBroken) return this.#advance(entry);
    const request = write?.envelope ?? readEntry(entry.data);
    const source = proposals.sourceOf(request.member, request.sequence);
    const startMs = clock.monotonicMs();
    const result = applier.apply(request.operation, request.body, {
      index: entry.index,
      nowMs: startMs,
      isWaitedFor: source !== undefined,
      reservation: source?.reservation,
      isReplay: entry.index <= replayEndIndex,
      requester: request,
      decoded: write?.request,
    });
    if ("next" in result) {
      this.#running = { entry, request, startMs, steps: result, isLoading: false };
      this.#parts.replica.beginSteps();
    } else this.#finish(entry, request, startMs, result);
  }

  /** Runs steps of an entry. Returns false if the entry must continue in a later iteration of the member's loop. */
  #continue(running: Running, isTimeUp: () => boolean): boolean {
    const { entry, request, startMs } = running;
    for (;;) {
      const step = this.#step(running);
      if (step === undefined) return true;
      if (step.done === true) {
        this.#running = undefined;
        this.#finish(entry, request, startMs, step.value);
        this.#parts.replica.endSteps();
        return true;
      }
      if (step.value !== undefined) {
        running.isLoading = true;
        void step.value.then(() => {
          running.isLoading = false;
          this.#parts.onLoaded();
        });
        return false;
      }
      if (isTimeUp()) return false;
    }
  }

  /** Runs one step of an entry. Returns undefined if the entry needs a damaged value, which breaks the state. */
  #step({ entry, steps }: Running): ReturnType<Steps<Outcome>["next"]> | undefined {
    try {
      return steps.next();
    } catch (error) {
      if (!(error instanceof DamagedValueError)) throw error;
      this.#running = undefined;
      this.#prefetch.clear();
      this.#parts.replica.failSteps();
      this.#parts.onBroken(error);
      this.#advance(entry);
      return undefined;
    }
  }

  #finish(entry: Entry, request: RaftRequest, startMs: number, outcome: Outcome): void {
    const { ids, proposals, timeline, clock, publish, startCompaction, onApplied, onNoSpace } = this.#parts;
    if (request.member === ids.member) proposals.onApplied(request.sequence);
    this.#advance(entry);
    if (outcome.endRow > outcome.firstRow) publish(outcome.firstRow, outcome.endRow);
    if (outcome.compaction !== undefined) startCompaction(outcome.compaction);
    const nowMs = clock.monotonicMs();
    onApplied(request.operation, request.body, outcome, nowMs - startMs);
    timeline.servedIndex = entry.index;
    if (outcome.error === "no_space") {
      // `bind` avoids a closure, whose captured variables would be allocated for every entry.
      onNoSpace(proposals.settle.bind(proposals, request.member, request.sequence, outcome, nowMs));
    } else proposals.settle(request.member, request.sequence, outcome, nowMs);
    timeline.servedIndex = 0;
  }

  #advance(entry: Entry): void {
    const { replica, driver, proposals } = this.#parts;
    replica.advance(entry);
    this.#prefetch.release(entry.index);
    if (replica.isBroken) proposals.onSkipped();
    driver.onApplied(entry);
  }
}
