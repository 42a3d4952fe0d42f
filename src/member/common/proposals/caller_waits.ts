/**
 * Holds back a write whose caller was checked against a state that may be out of date. One linearizable read at a time
 * brings this member up to date, for all writes that wait.
 */
import type { Read } from "../pending_reads.ts";
import type { Proposal } from "./proposal.ts";

/**
 * A member proposes a write for a simple token only if it has applied all that was committed this long before the write
 * arrived. Otherwise it might have missed a logout that has already returned. All members must agree on this time
 * (frozen).
 */
export const TRUSTED_TOKENS_MS = 2000;
/**
 * If a write for a simple token arrives this long after the member was last known to be caught up, it starts a
 * linearizable read to confirm that again. This is sooner than TRUSTED_TOKENS_MS, so steady writes never wait. The
 * token exchange with the peers usually provides the confirmation earlier still.
 */
const RENEWAL_AGE_MS = 1500;

export interface CallerWaitsParts {
  readonly nowMs: () => number;
  readonly wake: () => void;
  readonly linearizableRead: (read: Read) => void;
  /** Returns a monotonic time such that this member has applied every entry that was committed by then. */
  readonly caughtUpMs: () => number;
}

export class CallerWaits {
  readonly #parts: CallerWaitsParts;
  readonly #proposals: { values(): Proposal[] };
  #isReading = false;
  /** This member has applied every entry that was committed at this time. */
  #caughtUpMs = -Infinity;

  constructor(parts: CallerWaitsParts, proposals: { values(): Proposal[] }) {
    this.#parts = parts;
    this.#proposals = proposals;
  }

  /** Whether the proposal has to stay in the queue until the read that `prepare` starts has finished. */
  holds(proposal: Proposal, term: number): boolean {
    return isUnchecked(proposal, term) || this.#tokenAgeMs(proposal) > TRUSTED_TOKENS_MS;
  }

  /**
   * Starts a linearizable read if the proposal has to wait for one, or a later proposal soon would. Call it only once
   * an entry of `term` is applied, because a leader serves no reads before that.
   */
  prepare(proposal: Proposal, term: number): void {
    if (this.#tokenAgeMs(proposal) > RENEWAL_AGE_MS) {
      this.#caughtUpMs = Math.max(this.#caughtUpMs, this.#parts.caughtUpMs());
    }
    if (this.#isReading || !(isUnchecked(proposal, term) || this.#tokenAgeMs(proposal) > RENEWAL_AGE_MS)) return;
    this.#readFor(this.#proposals.values(), term);
  }

  /** Makes a linearizable read, unless one is in progress. After a failure, the caller has to try again. */
  read(onSuccess: () => void): void {
    if (this.#isReading) return;
    const beganMs = this.#parts.nowMs();
    this.#isReading = true;
    this.#parts.linearizableRead((error) => {
      this.#isReading = false;
      if (error !== undefined) return;
      this.#caughtUpMs = Math.max(this.#caughtUpMs, beganMs);
      onSuccess();
      this.#parts.wake();
    });
  }

  /** This is a separate method, so that `prepare` allocates no closure variables for each write. */
  #readFor(proposals: readonly Proposal[], term: number): void {
    this.read(() => proposals.forEach((checked) => checked.checkedTerm = term));
  }

  /** How long before its arrival this member was last known to be caught up, if the write is for a simple token. */
  #tokenAgeMs({ source, sinceMs }: Proposal): number {
    return source.caller?.proof === "simple token" ? sinceMs - this.#caughtUpMs : 0;
  }
}

/**
 * Whether the caller was checked without a leader or in an earlier term. Its credential or role may have been revoked
 * since, or its namespace may have become read-only.
 */
function isUnchecked({ checkedTerm, source }: Proposal, term: number): boolean {
  return checkedTerm !== term && source.caller !== undefined;
}
