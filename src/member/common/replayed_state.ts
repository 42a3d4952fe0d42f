import {
  Applier,
  finished,
  type Outcome,
  publisherOf,
  readConfChange,
  readEntry,
  refuseOldRequest,
} from "../../state/apply/mod.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import type { Steps } from "../../base/steps.ts";
import type { Logger } from "../../io/log.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import { type Membership, MembershipError, RefusedMembers } from "../../cluster/membership/mod.ts";
import type { CompactionJob } from "../../state/mvcc/mod.ts";
import { type Entry, EntryType } from "../../cluster/raft/mod.ts";
import { logPassedOver } from "./passed_over.ts";
import { WireError } from "../../base/varint.ts";

export interface ReplayedStateParts {
  readonly applier?: Applier;
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  readonly log: Logger;
  readonly nowMs: () => number;
}

/** Replays committed entries onto a state that is not serving clients yet. */
export class ReplayedState {
  /** The newest unfinished compaction, from the replayed entries or else the database. The caller must finish it. */
  compaction: CompactionJob | undefined;
  readonly #parts: ReplayedStateParts;
  readonly #applier: Applier;
  readonly #refused: RefusedMembers;
  #hasCompacted = false;

  constructor(parts: ReplayedStateParts, compaction?: CompactionJob) {
    this.#parts = parts;
    this.#applier = parts.applier ?? new Applier(parts.keyspace, parts.membership);
    this.#refused = new RefusedMembers(parts.membership);
    this.compaction = compaction;
  }

  /**
   * Executes the next entry, as every member has done. Throws OldRequestError for a request that no version since 3.5
   * writes. It blocks if the entry needs a value from the disk.
   */
  apply(entry: Entry): void {
    if (entry.type !== EntryType.NORMAL) this.#applyConfChange(entry);
    else if (entry.data.length > 0) this.#finishRequest(entry, finished(this.#beginRequest(entry)));
  }

  /** Like `apply`, but awaits disk reads instead of blocking. A running member uses this form. */
  async applyAfterReads(entry: Entry): Promise<void> {
    if (entry.type !== EntryType.NORMAL || entry.data.length === 0) return this.apply(entry);
    const steps = this.#beginRequest(entry);
    if (!("next" in steps)) return this.#finishRequest(entry, steps);
    for (let step = steps.next();; step = steps.next()) {
      if (step.done === true) return this.#finishRequest(entry, step.value);
      await step.value;
    }
  }

  /** Executes what is left of the newest compaction. */
  finishCompaction(): void {
    while (this.compaction !== undefined && this.compaction.step(JOB_STEP_BUDGET) !== "done");
    this.compaction = undefined;
  }

  #applyConfChange({ data }: Entry): void {
    const change = unlessMalformed(() => readConfChange(data).change);
    if (change === undefined) return;
    if (change.context?.isPromote === true) this.#refused.admit(change.id);
    const error = this.#parts.membership.change(change);
    if (error !== undefined) this.#refused.record(change, error);
  }

  #beginRequest({ index, data }: Entry): Outcome | Steps<Outcome> {
    const { membership, nowMs } = this.#parts;
    const request = readEntry(data);
    const { operation, body } = request;
    refuseOldRequest(membership, request);
    const publisher = this.#refused.isEmpty ? undefined : unlessMalformed(() => publisherOf(operation, body));
    if (publisher !== undefined) this.#refused.admit(publisher);
    const context = { index, nowMs: nowMs(), isWaitedFor: false, isReplay: true, requester: request };
    return this.#applier.apply(operation, body, context);
  }

  #finishRequest({ index, data }: Entry, { error, compaction }: Outcome): void {
    if (error === "invalid_request") logPassedOver(this.#parts.log, index, readEntry(data).operation);
    if (compaction === undefined) return;
    // Finish the previous compaction of the WAL now, so that replaying a long WAL does not keep all its history in
    // memory. An unfinished compaction from the database can stay deferred, since the new job executes earlier
    // compactions first. Nothing is pinned during a replay, so a job never waits.
    if (this.#hasCompacted) this.finishCompaction();
    this.#hasCompacted = true;
    this.compaction = compaction;
  }
}

/** Returns undefined if `read` finds the entry malformed. Such an entry has no effect on any member. */
function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof WireError || error instanceof MembershipError) return undefined;
    throw error;
  }
}
