/**
 * Decides whether writes proceed, wait or are refused, when the database does not keep up with them.
 *
 *   cause                              this member's clients     forwarded puts    appends with puts
 *   a blocking copy is behind          wait                      proceed           proceed
 *   the backlog in memory is full      wait, then puts refused   wait              dropped
 *   the disk is full                   puts refused              wait              proceed
 *
 * The backlog is values that wait for a checkpoint, and entries that wait to be committed or applied; neither can be
 * evicted. A member with a full disk accepts appends, or the deletes behind them could never be committed. Applying,
 * heartbeats, votes, reads, and the requests that free space always continue.
 */

import { WireError } from "../../../base/varint.ts";
import { type Entry, EntryType, type Message, type Raft } from "../../../cluster/raft/mod.ts";
import { readEntry, txnCost } from "../../../state/apply/mod.ts";
import type { WritePace } from "../../../storage/database.ts";
import { decodeTxnRequest, RaftOperation } from "../../../transport/wire/mod.ts";
import { backlogSizeMax, type MemberError, type MemberOptions } from "../../core/mod.ts";
import { Copy, type CopyParts, type Priority } from "./pace.ts";

/** A limit that lasts this long is no burst of writes: it is logged, and a leader transfers its leadership. */
const PATIENCE_MS = 2000;
/** This member's clients wait this long, which is less than their timeout, and then for as long as a checkpoint advances. */
const HOLD_MS = 5000;
/** Pause before the warning and the transfer are repeated. */
const REPEAT_MS = 60_000;

export interface WritePressureParts extends CopyParts {
  readonly options: MemberOptions;
  readonly raft: Raft;
  readonly isDiskFull: () => boolean;
  /** A repair waits until this member has applied what a peer's database holds, and no checkpoint may succeed before it. */
  readonly isRepairing: () => boolean;
  /** Transfers leadership, if this member leads. */
  readonly handOver: () => void;
}

export class WritePressure {
  readonly #parts: WritePressureParts;
  readonly #backlogSizeMax: number;
  #copies: readonly Copy[] = [];
  /** As of the last tick. */
  #hasManyEntries = false;
  #isHoldOver = false;
  #limitedSinceMs = Infinity;
  #reportedMs = -Infinity;

  constructor(parts: WritePressureParts) {
    this.#parts = parts;
    this.#backlogSizeMax = backlogSizeMax(parts.options);
  }

  /** Runs a write of the database file at the pace that its priority and the clients' writes allow. */
  async copy<Result>(
    base: WritePace,
    priority: () => Priority,
    write: (copy: Copy) => Promise<Result>,
  ): Promise<Result> {
    const copy = new Copy(this.#parts, base, priority);
    this.#copies = [...this.#copies, copy];
    try {
      return await write(copy);
    } finally {
      this.#copies = this.#copies.filter((other) => other !== copy);
      this.#parts.wake();
    }
  }

  /** Whether forwarded puts have to wait. */
  get isLimited(): boolean {
    return this.#hasBacklog || this.#parts.isDiskFull();
  }

  /** Whether the requests of this member's clients wait before they are proposed. */
  holdsWrites(nowMs: number): boolean {
    for (const copy of this.#copies) if (copy.holdsWrites(nowMs)) return true;
    return !this.#isHoldOver && this.#hasBacklog;
  }

  /** Why a client's request is refused, if it is. */
  refusal(operation: number, body: Uint8Array): MemberError | undefined {
    const isDiskFull = this.#parts.isDiskFull();
    if (!(isDiskFull || (this.#isHoldOver && this.#hasBacklog)) || !addsValues(operation, body)) return undefined;
    return isDiskFull ? "disk_full" : "too_many_requests";
  }

  holdsProposal(entry: Entry): boolean {
    return this.isLimited && entryAddsValues(entry);
  }

  dropsAppend({ entries }: Message): boolean {
    return entries.length > 0 && this.#hasBacklog && entries.some(entryAddsValues);
  }

  tick(nowMs: number): void {
    this.#hasManyEntries = this.#areEntriesOverLimit();
    this.#limitedSinceMs = this.isLimited ? Math.min(this.#limitedSinceMs, nowMs) : Infinity;
    const limitedMs = nowMs - this.#limitedSinceMs;
    const isAdvancing = this.#hasManyValues && this.#copies.some((copy) => nowMs - copy.progressMs < PATIENCE_MS);
    this.#isHoldOver = limitedMs >= HOLD_MS && !isAdvancing;
    if (limitedMs >= PATIENCE_MS && nowMs - this.#reportedMs >= REPEAT_MS) this.#report(nowMs);
    if (limitedMs >= 0 || this.#reportedMs === -Infinity) return;
    this.#reportedMs = -Infinity;
    this.#parts.options.log.info("this member accepts writes again");
  }

  get #hasBacklog(): boolean {
    return this.#hasManyEntries || this.#hasManyValues;
  }

  get #hasManyValues(): boolean {
    const { options, replica, isRepairing } = this.#parts;
    if (replica.keyspace.store.unwrittenSize <= this.#backlogSizeMax) return false;
    // A broken state takes no further values.
    return options.keepsOldValues !== true && !replica.isBroken && !isRepairing();
  }

  /** A follower counts only committed entries: the others may need a later append to be committed or replaced. */
  #areEntriesOverLimit(): boolean {
    const { raft: { log, role, commitIndex }, replica } = this.#parts;
    if (log.size <= this.#backlogSizeMax) return false;
    const lastIndex = role === "leader" ? log.lastIndex : commitIndex;
    let size = 0;
    for (let index = Math.max(replica.appliedIndex, log.offset) + 1; index <= lastIndex; index++) {
      size += log.entry(index).data.length;
      if (size > this.#backlogSizeMax) return true;
    }
    return false;
  }

  #report(nowMs: number): void {
    const { options: { log }, isDiskFull, handOver } = this.#parts;
    this.#reportedMs = nowMs;
    const awaited = this.#hasManyValues ? "a checkpoint" : "a quorum, or to be applied";
    const reason = isDiskFull() ? "its disk is nearly full" : `too many writes wait in memory for ${awaited}`;
    log.warn(`this member accepts no puts, because ${reason}`, {
      "limit-bytes": this.#backlogSizeMax,
      "advice": "check the free space and the speed of the members' disks",
    });
    if (this.#hasManyValues || isDiskFull()) handOver();
  }
}

function addsValues(operation: number, body: Uint8Array): boolean {
  if (operation !== RaftOperation.TXN) return operation === RaftOperation.PUT;
  try {
    return txnCost(decodeTxnRequest(body)) > 0;
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
}

function entryAddsValues({ type, data }: Entry): boolean {
  if (type !== EntryType.NORMAL || data.length === 0) return false;
  const { operation, body } = readEntry(data);
  return addsValues(operation, body);
}
