import { assert } from "../../../base/assert.ts";
import { Inflights } from "./inflights.ts";

/**
 * How entries are sent to a member: one message per heartbeat while the leader looks for the end of the member's log;
 * then many without waiting for acknowledgements; none while a snapshot is on its way.
 */
export const ProgressState = { PROBE: 0, REPLICATE: 1, SNAPSHOT: 2 } as const;
export type ProgressState = typeof ProgressState[keyof typeof ProgressState];

/** One member as its leader sees it. The names of fields and transitions are those of etcd's raft, in our spelling. */
export class Progress {
  readonly id: bigint;
  isLearner: boolean;
  state: ProgressState = ProgressState.PROBE;
  /** The member's log is known to match the leader's up to here. */
  match = 0;
  /** The member has reported that it has the entries up to here, at least in memory (see receipts.ts). */
  received = 0;
  /** The first index not yet sent. In SNAPSHOT it is the one after the pending snapshot. */
  next: number;
  /** The highest commit index sent to the member. It is lowered when messages may have been lost. */
  sentCommit = 0;
  /** Last index of the snapshot on its way, in SNAPSHOT; else 0. */
  pendingSnapshot = 0;
  /** The member has sent something since the leader last checked its quorum (`ProgressTracker.isQuorumActive`). */
  isRecentlyActive = false;
  /** Whether appends wait for the next heartbeat response, because a probe is in flight or `inflights` is full. */
  isAppendPaused = false;
  /** The last position in the leader's `ReadQueue` for which the member has confirmed the leadership. */
  acknowledgedRead = 0;
  readonly inflights: Inflights;

  constructor(id: bigint, next: number, isLearner: boolean, inflights: Inflights) {
    this.id = id;
    this.next = next;
    this.isLearner = isLearner;
    this.inflights = inflights;
  }

  /** Discards what the leader knows of the member, as at the start of a term, and probes it from log index `next`. */
  reset(next: number): void {
    this.#enter(ProgressState.PROBE);
    this.match = 0;
    this.received = 0;
    this.next = next;
    this.sentCommit = 0;
    this.isRecentlyActive = false;
    this.acknowledgedRead = 0;
  }

  /** Starts to probe for the end of the member's log. If a snapshot has just arrived, probing starts after it. */
  becomeProbe(): void {
    const snapshot = this.pendingSnapshot;
    this.#enter(ProgressState.PROBE);
    this.next = Math.max(this.match, this.received, snapshot) + 1;
    this.#lowerSentCommit();
  }

  becomeReplicate(): void {
    this.#enter(ProgressState.REPLICATE);
    this.next = Math.max(this.match, this.received) + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter(ProgressState.SNAPSHOT);
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** Records a sent append of `count` entries from `next` on, with a total of `bytes`. Not allowed in SNAPSHOT. */
  recordSentEntries(count: number, bytes: number): void {
    if (this.state === ProgressState.REPLICATE) {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, bytes);
      }
      // If there is no space for another message, the leader waits for a response, as after a probe.
      this.isAppendPaused = this.inflights.isFull;
      return;
    }
    assert(this.state === ProgressState.PROBE, "no append is sent while a snapshot is pending");
    if (count > 0) this.isAppendPaused = true;
  }

  /** Whether telling the member of `commit` could let it commit more than what it was already told. */
  canBumpCommit(commit: number): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  recordSentCommit(commit: number): void {
    this.sentCommit = commit;
  }

  /** Records an acknowledgement of `index`. Returns false if the match index is already that high. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = index + 1;
    this.isAppendPaused = false;
    return true;
  }

  /**
   * Handles the rejection of the append that followed index `rejected`, by moving `next` back. `hint` is the index at
   * which the member suggests retrying. Returns false if the rejection is out of date.
   */
  maybeDecreaseTo(rejected: number, hint: number): boolean {
    if (this.state === ProgressState.REPLICATE) {
      if (rejected <= this.match) return false;
      this.#lowerReceived(rejected, hint);
      this.next = Math.max(this.match, this.received) + 1;
      this.#lowerSentCommit();
      return true;
    }
    // A probing leader has one append on its way, so a rejection of any other one is out of date.
    if (this.next - 1 !== rejected) return false;
    this.#lowerReceived(rejected, hint);
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.#lowerSentCommit();
    this.isAppendPaused = false;
    return true;
  }

  /** Whether appends to this member are paused. Heartbeats may still be sent. */
  get isPaused(): boolean {
    return this.isAppendPaused || this.state === ProgressState.SNAPSHOT;
  }

  #enter(state: ProgressState): void {
    this.isAppendPaused = false;
    this.pendingSnapshot = 0;
    this.state = state;
    this.inflights.reset();
  }

  /** A member that restarts loses the entries that were only in its memory. Its rejection shows which are left. */
  #lowerReceived(rejected: number, hint: number): void {
    this.received = Math.min(this.received, rejected - 1, hint);
  }

  /** Entries sent from `next` on count as lost, and so does the commit index that was sent with them. */
  #lowerSentCommit(): void {
    if (this.sentCommit >= this.next) this.sentCommit = this.next - 1;
  }
}
