/**
 * Which watchers a progress response of a whole stream covers. etcd confirms a new watcher on another channel than it sends
 * progress, so the confirmation can overtake a response that knows nothing of that watcher. Trusting that response would skip
 * all the watcher's old events.
 *
 * A member handles requests in order, so a response covers the watchers that were requested before its own request. But
 * responses have no ID, and a member ignores some requests. So only a lower bound for the number of that request is known.
 */

/** Where a watcher's creation stands among the progress requests of its stream. */
export interface Creation {
  /** Progress requests that were sent before it. */
  readonly earlierCount: number;
  /** In the header of its confirmation. */
  readonly revision: number;
}

/** Of one stream. */
export class ProgressRequests {
  sentCount = 0;
  /** At least this many have been answered or ignored. */
  #settledCount = 0;

  /** Counts a response with `revision`, given the watchers that the member has confirmed. */
  settle(revision: number, creations: Iterable<Creation>): void {
    this.#settledCount++;
    // A response with a later revision was made after the creation. This also makes up for ignored requests.
    for (const { earlierCount, revision: createdAt } of creations) {
      if (revision > createdAt) this.#settledCount = Math.max(this.#settledCount, earlierCount + 1);
    }
  }

  /** Whether the last response covers this watcher for certain. */
  covers({ earlierCount }: Creation): boolean {
    return earlierCount < this.#settledCount;
  }
}
