import { type Signals, unlessAborted } from "./waiting.ts";

/** In-process FIFO mutexes, one per name. */
export class Lines {
  /** For each name, the callbacks that wake its tasks, in order. The first task holds the mutex. */
  readonly #lines = new Map<string, Set<() => void>>();

  isTaken(name: string): boolean {
    return this.#lines.has(name);
  }

  /** Acquires the mutex for `name`, and resolves to a function that releases it. Rejects with an EtcdError. */
  async enter(name: string, ...signals: Signals): Promise<() => void> {
    const isTaken = this.isTaken(name);
    let leave!: () => void;
    const turn = new Promise<void>((resolve) => leave = this.join(name, resolve));
    try {
      if (isTaken) await unlessAborted(turn, ...signals);
      return leave;
    } catch (error) {
      leave();
      throw error;
    }
  }

  /** Joins the end of the queue, and returns a function that leaves it. */
  protected join(name: string, admit: () => void = () => {}): () => void {
    const line = this.#lines.get(name) ?? new Set();
    this.#lines.set(name, line.add(admit));
    return () => {
      if (!line.delete(admit)) return;
      if (line.size === 0) this.#lines.delete(name);
      else line.values().next().value!();
    };
  }
}
