/** The confirmation of a watcher: the revision in its header, and its position among the outbox's responses. */
interface Confirmation {
  readonly revision: number;
  readonly position: number;
}

/**
 * The watchers of one stream that their client would resume too early. Until it gets an event or progress, Go's client
 * resumes a watcher without a start revision at the revision of its confirmation. If that revision has changed a watched
 * key, the watcher would get a change from before its start.
 *
 * Progress at that same revision prevents this. It is true even for a watcher that is behind or suspended, and it tells
 * a caller that has lost its permission nothing new.
 */
export class EarlyResumers<R extends object> {
  readonly #confirmations = new WeakMap<R, Confirmation>();
  /** The position of the last progress that was sent for the whole stream. */
  progressPosition = 0;

  add(watcher: R, confirmation: Confirmation): void {
    this.#confirmations.set(watcher, confirmation);
  }

  /** Records that a watcher has been sent an event or progress. */
  delete(watcher: R): void {
    this.#confirmations.delete(watcher);
  }

  replace(watcher: R, successor: R): void {
    const confirmation = this.#confirmations.get(watcher);
    if (confirmation !== undefined) this.add(successor, confirmation);
  }

  /** Returns the revision of the progress that a watcher needs after `takenCount` responses, if it needs any. */
  neededRevision(watcher: R, takenCount: number): number | undefined {
    const confirmation = this.#confirmations.get(watcher);
    if (confirmation === undefined) return undefined;
    const { revision, position } = confirmation;
    return this.progressPosition < position && position <= takenCount ? revision : undefined;
  }
}
