import type { Steps } from "../../base/steps.ts";
import { type Applier, type Outcome, readEntry } from "../../state/apply/mod.ts";
import { RingBuffer } from "../../base/ring_buffer.ts";
import type { Clock } from "../../io/clock.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { type Entry, EntryType, type Raft } from "../../cluster/raft/mod.ts";
import { DamagedValueError } from "../../storage/error.ts";
import type { RaftRequest } from "../../transport/wire/mod.ts";
import type { EntryTimeline, PendingProposals, Replica } from "../core/mod.ts";
import { ValuePrefetch } from "./value_prefetch.ts";

export interface ApplyQueueParts {
  readonly clock: Clock;
  readonly raft: Raft;
  readonly replica: Replica;
  readonly applier: Applier;
  readonly proposals: PendingProposals;
  readonly timeline: EntryTimeline;
  /** The log ended here at the start: entries up to it were applied in an earlier life too. */
  readonly replayEndIndex: number;
  /** Whether a restart would find this entry committed. */
  readonly isCommitDurable: (index: number) => boolean;
  /** Values that an entry waited for have been read. */
  readonly onLoaded: () => void;
  /** An entry needs a damaged value, so the state is broken. If this throws, the loop ends. */
  readonly onBroken: (error: DamagedValueError) => void;
  /** A change of the membership was committed. */
  readonly applyConfChange: (entry: Entry) => void;
  /** An entry without an operation was applied, as each leader's first one is. */
  readonly onEmptyEntry: (entry: Entry) => void;
  /** Rows [firstRow, endRow) are visible now: every watcher gets them queued before their writer hears. */
  readonly publish: (firstRow: number, endRow: number) => void;
  /** A compaction was scheduled: its deletions are to be executed in the background. */
  readonly startCompaction: (job: CompactionJob) => void;
  /** An operation was applied, from its first step to its last, in so many milliseconds. */
  readonly onApplied: (operation: number, body: Uint8Array, outcome: Outcome, durationMs: number) => void;
  /** An entry's outcome is "no space"; calls back when its client may hear of it. */
  readonly onNoSpace: (done: () => void) => void;
}

/** An entry that is applied step by step. */
interface Running {
  readonly entry: Entry;
  readonly request: RaftRequest;
  readonly startMs: number;
  readonly steps: Steps<Outcome>;
  /** Its next step needs values that are being read. */
  isLoading: boolean;
}

/** Reading the clock costs as much as a small entry does. */
const ENTRIES_PER_CLOCK_READING = 32;

/**
 * Committed entries on their way into the state, one after the other.
 *
 * They wait in the pages in which raft hands them out. A page is let go of as soon as its last entry is taken, also while
 * others follow without a break; and raft hands out no more than COMMITTED_SIZE_MAX ahead of what is applied.
 */
export class ApplyQueue {
  readonly #parts: ApplyQueueParts;
  readonly #pages = new RingBuffer<readonly Entry[]>();
  /** Position of the next entry in the first page. */
  #position = 0;
  #running: Running | undefined;
  readonly #prefetch: ValuePrefetch;

  constructor(parts: ApplyQueueParts) {
    this.#parts = parts;
    this.#prefetch = new ValuePrefetch(parts.replica, parts.onLoaded);
  }

  /** These entries are being appended, and will probably be committed. */
  expect(entries: readonly Entry[]): void {
    if (!this.#parts.replica.isBroken) this.#prefetch.add(entries);
  }

  add(page: readonly Entry[]): void {
    if (page.length === 0) return;
    this.#pages.push(page);
    this.#parts.timeline.onCommitted(page[page.length - 1].index);
  }

  /** Something can be applied now. */
  get hasWork(): boolean {
    if (this.#parts.replica.phase === "installing") return false;
    if (this.#running !== undefined) return !this.#running.isLoading;
    if (this.#pages.size === 0 || this.isCommitAwaited) return false;
    // An entry waits before it begins, where it can: the state stays whole, so checkpoints and lease queries continue.
    return !this.#prefetch.isLoading(this.#pages.peek()![this.#position].index);
  }

  /**
   * The next entry changes the membership, and a restart might not know that it is committed. Such an entry waits: a member
   * that forgot the change would ask removed members for their votes.
   */
  get isCommitAwaited(): boolean {
    if (this.#running !== undefined) return false;
    const next = this.#pages.peek()?.[this.#position];
    return next !== undefined && next.type !== EntryType.NORMAL && !this.#parts.isCommitDurable(next.index);
  }

  /** Applies what it can until `isTimeUp`. */
  run(isTimeUp: () => boolean): void {
    for (let count = 1; this.hasWork; count++) {
      if (this.#running !== undefined) {
        // However short its last step was: one entry of steps may be as much work as hundreds of others.
        if (!this.#continue(this.#running, isTimeUp) || isTimeUp()) return;
      } else this.#apply(this.#take());
      if (count % ENTRIES_PER_CLOCK_READING === 0 && isTimeUp()) return;
    }
  }

  /** A snapshot replaces the state: it holds what waits here, and what is half applied. */
  clear(): void {
    this.#pages.clear();
    this.#position = 0;
    // The entry releases its pins, which would keep the old database file open.
    this.#running?.steps.return(undefined as never);
    this.#running = undefined;
    this.#prefetch.clear();
  }

  #take(): Entry {
    const page = this.#pages.peek()!;
    const entry = page[this.#position++];
    if (this.#position === page.length) {
      this.#pages.shift();
      this.#position = 0;
    }
    return entry;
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
    if (this.#parts.replica.isBroken) return this.#advance(entry);
    const request = readEntry(entry.data);
    const source = proposals.sourceOf(request.member, request.sequence);
    const startMs = clock.monotonicMs();
    const result = applier.apply(request.operation, request.body, {
      index: entry.index,
      nowMs: startMs,
      isWaitedFor: source !== undefined,
      reservation: source?.reservation,
      isReplay: entry.index <= replayEndIndex,
      requester: request,
    });
    if ("next" in result) {
      this.#running = { entry, request, startMs, steps: result, isLoading: false };
      this.#parts.replica.beginSteps();
    } else this.#finish(entry, request, startMs, result);
  }

  /** Runs steps of an entry. Returns false if it needs another turn. */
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

  /** Undefined if the entry has broken the state. */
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
    const { proposals, timeline, clock, publish, startCompaction, onApplied, onNoSpace } = this.#parts;
    proposals.onApplied(request.member, request.sequence);
    this.#advance(entry);
    if (outcome.endRow > outcome.firstRow) publish(outcome.firstRow, outcome.endRow);
    if (outcome.compaction !== undefined) startCompaction(outcome.compaction);
    const nowMs = clock.monotonicMs();
    onApplied(request.operation, request.body, outcome, nowMs - startMs);
    timeline.servedIndex = entry.index;
    if (outcome.error === "no_space") {
      // With a closure here, every entry would allocate its variables.
      onNoSpace(proposals.settle.bind(proposals, request.member, request.sequence, outcome, nowMs));
    } else proposals.settle(request.member, request.sequence, outcome, nowMs);
    timeline.servedIndex = 0;
  }

  #advance(entry: Entry): void {
    const { replica, raft, proposals } = this.#parts;
    replica.advance(entry);
    raft.applied(entry.index);
    this.#prefetch.release(entry.index);
    if (replica.isBroken) proposals.onSkipped();
    proposals.onTermApplied(entry.term);
  }
}
