/**
 * Limits the memory that writes take before they reach the database file: large values that wait for a checkpoint, and entries
 * that wait to be committed or applied. Neither can be evicted, so a full or slow disk would otherwise exhaust memory.
 *
 * At the limit, requests first wait; if it lasts, puts and transactions are rejected. Appends with them are dropped.
 * Everything else continues: applying and checkpoints, which reduce the backlog, heartbeats, votes and reads, and the
 * requests with which an operator frees space.
 */

import { readEntry } from "../../state/apply/mod.ts";
import type { Logger } from "../../io/log.ts";
import { type Entry, EntryType, type Message, type Raft } from "../../cluster/raft/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { backlogSizeMax, type MemberOptions, type Replica } from "../core/mod.ts";

/** A limit that lasts this long is no burst of writes: it is logged, and a leader hands over. */
const BACKLOG_PATIENCE_MS = 2000;
/** This member's clients wait for this long, which is less than their timeout, before their requests are rejected. */
const BACKLOG_HOLD_MS = 5000;
/** Pause before the warning and the handover are repeated. */
const BACKLOG_REPEAT_MS = 60_000;

export interface BacklogLimitParts {
  readonly options: MemberOptions;
  readonly log: Logger;
  readonly raft: Raft;
  readonly replica: Replica;
  /** A repair waits until this member has applied what a peer's database holds, and no checkpoint may succeed before it. */
  readonly isRepairing: () => boolean;
  /** Transfers leadership, if this member leads. */
  readonly handOver: () => void;
}

export class BacklogLimit {
  readonly #parts: BacklogLimitParts;
  readonly #sizeMax: number;
  /** As of the last tick. */
  #hasManyEntries = false;
  #reportMs = Infinity;
  #isReported = false;
  #rejectMs = Infinity;
  #isRejecting = false;

  constructor(parts: BacklogLimitParts) {
    this.#parts = parts;
    this.#sizeMax = backlogSizeMax(parts.options);
  }

  get isReached(): boolean {
    return this.#hasManyEntries || this.#hasManyValues;
  }

  /** Whether the requests of this member's clients wait, because the limit may be that of a burst. */
  get holdsWrites(): boolean {
    return !this.#isRejecting && this.isReached;
  }

  /** Whether a client's request has to be rejected. */
  refuses(operation: number): boolean {
    return this.#isRejecting && addsValues(operation) && this.isReached;
  }

  /** Whether the entries of an append, or of a forwarded proposal, have to stay out of the log. */
  refusesEntriesOf({ entries }: Message): boolean {
    return entries.length > 0 && this.isReached && entries.some(entryAddsValues);
  }

  tick(nowMs: number): void {
    this.#hasManyEntries = this.#areEntriesOverLimit();
    if (!this.isReached) {
      if (this.#isReported) this.#parts.log.info("this member accepts writes again");
      this.#isReported = this.#isRejecting = false;
      this.#reportMs = this.#rejectMs = Infinity;
      return;
    }
    if (this.#rejectMs === Infinity) {
      this.#reportMs = nowMs + BACKLOG_PATIENCE_MS;
      this.#rejectMs = nowMs + BACKLOG_HOLD_MS;
    }
    this.#isRejecting = nowMs >= this.#rejectMs;
    if (nowMs >= this.#reportMs) this.#report(nowMs);
  }

  get #hasManyValues(): boolean {
    const { options, replica, isRepairing } = this.#parts;
    if (replica.keyspace.store.unplacedSize <= this.#sizeMax) return false;
    // A broken state takes no further values.
    return options.keepsOldValues !== true && !replica.isBroken && !isRepairing();
  }

  /** A follower counts only committed entries: the others may need a later append to be committed or replaced. */
  #areEntriesOverLimit(): boolean {
    const { raft: { log, role, commitIndex }, replica } = this.#parts;
    if (log.size <= this.#sizeMax) return false;
    const lastIndex = role === "leader" ? log.lastIndex : commitIndex;
    let size = 0;
    for (let index = Math.max(replica.appliedIndex, log.offset) + 1; index <= lastIndex; index++) {
      size += log.entry(index).data.length;
      if (size > this.#sizeMax) return true;
    }
    return false;
  }

  #report(nowMs: number): void {
    const { log, handOver } = this.#parts;
    this.#isReported = true;
    this.#reportMs = nowMs + BACKLOG_REPEAT_MS;
    const awaited = this.#hasManyValues ? "a checkpoint" : "a quorum, or to be applied";
    log.warn(`this member accepts no puts or transactions, because too many writes wait in memory for ${awaited}`, {
      "limit-bytes": this.#sizeMax,
      "advice": "check the free space and the speed of the members' disks",
    });
    if (this.#hasManyValues) handOver();
  }
}

function addsValues(operation: number): boolean {
  return operation === RaftOperation.PUT || operation === RaftOperation.TXN;
}

function entryAddsValues({ type, data }: Entry): boolean {
  return type === EntryType.NORMAL && data.length > 0 && addsValues(readEntry(data).operation);
}
