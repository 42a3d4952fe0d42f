import { type BudgetShare, STALL_MS, STALL_PROGRESS_MIN } from "../admission/mod.ts";

/** What a connection is doing at the time of the server's periodic check for stalls. */
export interface Transfer {
  /** Output waits for the client to read. */
  readonly isUnread: boolean;
  /** The request cannot continue without more input. */
  readonly awaitsInput: boolean;
  readonly readSize: number;
  readonly sentSize: number;
}

/** Finds a client that neither reads nor sends while other calls wait for the memory that it holds. */
export class Stalls {
  /** When the connection last made progress or did not wait for its client, and the bytes that it had moved by then. */
  #movedMs: number;
  #movedSize = 0;

  constructor(nowMs: number) {
    this.#movedMs = nowMs;
  }

  /**
   * Returns true if the connection must be dropped, and counts that among the memory budget's refusals. `isStuck` says
   * whether calls have been waiting too long for memory (`Budget.pollStuck`).
   */
  isInTheWay(share: BudgetShare, transfer: Transfer, nowMs: number, isStuck: boolean): boolean {
    const { isUnread, awaitsInput, readSize, sentSize } = transfer;
    const movedSize = sentSize + (isUnread ? 0 : readSize);
    if (!(isUnread || awaitsInput) || Math.abs(movedSize - this.#movedSize) >= STALL_PROGRESS_MIN) {
      this.#movedMs = nowMs;
      this.#movedSize = movedSize;
    }
    const stalledMs = nowMs - this.#movedMs;
    if (!isUnread) share.refuseBlockingRequests(stalledMs);
    if (!isStuck || stalledMs < STALL_MS || !share.isInTransit) return false;
    share.noteRefusal();
    return true;
  }
}
