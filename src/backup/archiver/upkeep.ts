type Kind = "base" | "removal";

/** Runs the upload of a base, or a removal of expired objects, while the WAL is being archived. */
export class Upkeep {
  /** The work in progress. It does not reject. */
  running: Promise<void> | undefined;
  readonly #failed = new Set<Kind>();

  /** Whether the last attempt at either kind of work has failed. */
  get isFailing(): boolean {
    return this.#failed.size > 0;
  }

  start(kind: Kind, work: () => Promise<void>, onError: (error: Error) => void): void {
    this.running = work().then(() => void this.#failed.delete(kind), (error) => {
      this.#failed.add(kind);
      onError(error);
    }).finally(() => this.running = undefined);
  }
}
