import { type Signals, unlessAborted } from "./waiting.ts";

/** A queue for each name, of tasks in this process that take turns. */
export class Lines {
  /** By name: what admits each task. The first has the turn. */
  readonly #lines = new Map<string, Set<() => void>>();

  isTaken(name: string): boolean {
    return this.#lines.has(name);
  }

  /** Resolves, when those before have left, to a function that lets the next one in. Rejects with an EtcdError. */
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

  /** Takes the last place, and returns the function that gives it up. */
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
