/**
 * The revisions that a member has applied long after the cluster wrote them, because it was down, paused, cut off or
 * impaired. Their notes (revision_times.ts) tell only when the member caught up.
 */

import type { Clock } from "../../io/clock.ts";
import { hasSeen } from "./stretches.ts";

/** A shorter interruption, such as an election, makes a time only a little less exact. */
const INTERRUPTION_MS_MIN = 3000;
/** Beyond this count, the two oldest spans are joined. */
const SPANS_MAX = 128;

/** The revisions after `afterRevision`, up to `lastRevision`. */
export interface RevisionSpan {
  readonly afterRevision: number;
  readonly lastRevision: number;
}

export interface LateRevisionsParts {
  readonly clock: Clock;
  /** Returns the store's current revision. */
  readonly revision: () => number;
  /** Returns whether the member has a leader, and nothing keeps it from applying entries. */
  readonly isFollowing: () => boolean;
  /** Calls `settle` with true once the member has applied all that the cluster has committed, or with false. */
  readonly catchUp: (settle: (hasCaughtUp: boolean) => void) => void;
}

/** The member's revision and monotonic time at some moment. */
interface Moment {
  readonly revision: number;
  readonly ms: number;
}

export class LateRevisions {
  readonly #parts: LateRevisionsParts;
  /** Oldest first. */
  #spans: RevisionSpan[] = [];
  #checked: Moment;
  /** When the interruption began from which the member has not yet caught up. */
  #interrupted: Moment | undefined;
  #isCatchingUp = true;

  /** `whenReady` resolves once the member has the revisions that the cluster wrote while it was down. */
  constructor(parts: LateRevisionsParts, whenReady: Promise<void>) {
    this.#parts = parts;
    this.#checked = this.#now();
    this.#interrupted = { revision: parts.revision(), ms: -Infinity };
    whenReady.then(() => this.#onCaughtUp(true), () => {});
  }

  get spans(): readonly RevisionSpan[] {
    const afterRevision = this.#interrupted?.revision ?? Infinity;
    const lastRevision = this.#parts.revision();
    return afterRevision < lastRevision ? [...this.#spans, { afterRevision, lastRevision }] : this.#spans;
  }

  has(revision: number): boolean {
    return this.spans.some((span) => hasSeen(span, revision));
  }

  /** Adds the spans of earlier processes, which had reached `revision`. */
  addEarlier(spans: readonly RevisionSpan[], revision: number): void {
    this.#spans = [...upTo(spans, revision), ...this.#spans];
  }

  /** This must be called about once a second, so that a longer gap shows a pause of the process. */
  check(): void {
    const [before, now] = [this.#checked, this.#now()];
    this.#checked = now;
    if (now.revision < before.revision) this.#forgetAfter(now.revision);
    if (now.ms - before.ms >= INTERRUPTION_MS_MIN) this.#interrupted ??= before;
    if (!this.#parts.isFollowing()) this.#interrupted ??= now;
    else if (this.#interrupted !== undefined && !this.#isCatchingUp) {
      this.#isCatchingUp = true;
      this.#parts.catchUp((hasCaughtUp) => this.#onCaughtUp(hasCaughtUp));
    }
  }

  #onCaughtUp(hasCaughtUp: boolean): void {
    this.#isCatchingUp = false;
    if (!hasCaughtUp) return;
    if (this.#now().ms - this.#interrupted!.ms >= INTERRUPTION_MS_MIN) this.#spans = [...this.spans];
    this.#interrupted = undefined;
    while (this.#spans.length > SPANS_MAX) {
      const [first, second] = this.#spans;
      this.#spans.splice(0, 2, { afterRevision: first.afterRevision, lastRevision: second.lastRevision });
    }
  }

  /** The revision goes back if the snapshot of an older state is installed. */
  #forgetAfter(revision: number): void {
    this.#spans = upTo(this.#spans, revision);
    this.#interrupted &&= { ...this.#interrupted, revision: Math.min(this.#interrupted.revision, revision) };
  }

  #now(): Moment {
    return { revision: this.#parts.revision(), ms: this.#parts.clock.monotonicMs() };
  }
}

function upTo(spans: readonly RevisionSpan[], revision: number): RevisionSpan[] {
  return spans.filter(({ afterRevision }) => afterRevision < revision)
    .map(({ afterRevision, lastRevision }) => ({ afterRevision, lastRevision: Math.min(lastRevision, revision) }));
}
