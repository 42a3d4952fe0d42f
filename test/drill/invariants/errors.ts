/**
 * Invariant 2: a whole cluster fails no request and no command. It is whole from a verification until the next fault. The
 * only excuse is a timeout or an election after a member was measured to get no CPU.
 */
import { FAULT_TEXT } from "../../harness/fault_texts.ts";
import { AFTERMATH_MS, STALL_TEXT } from "../../runner/starvation.ts";
import { CRASH, type Story } from "../story.ts";

/** A request that has just failed. */
export interface Failure {
  readonly text: string;
  /** The time since the request began. */
  readonly ageMs: number;
}

export class Errors {
  excusedCount = 0;
  readonly #story: Pick<Story, "violate" | "comment">;
  readonly #starvedAtMs: () => number;
  readonly #nowMs: () => number;
  #wholeSinceMs: number | undefined;
  #earlierWholeMs = 0;

  /** `starvedAtMs` returns when a member was last starved. */
  constructor(story: Pick<Story, "violate" | "comment">, starvedAtMs: () => number, nowMs = () => performance.now()) {
    this.#story = story;
    this.#starvedAtMs = starvedAtMs;
    this.#nowMs = nowMs;
  }

  /** For how long errors were judged. */
  get wholeMs(): number {
    return this.#earlierWholeMs + (this.#wholeSinceMs === undefined ? 0 : this.#nowMs() - this.#wholeSinceMs);
  }

  forbid(): void {
    this.#wholeSinceMs ??= this.#nowMs();
  }

  /** Call it before a fault. */
  allow(): void {
    this.#earlierWholeMs = this.wholeMs;
    this.#wholeSinceMs = undefined;
  }

  judge(what: "a member" | "a request" | "a command" | "the TypeScript client", { text, ageMs }: Failure): void {
    // The exception of a handler reaches only its client, as an ordinary error.
    if (FAULT_TEXT.test(text)) return this.#story.violate(3, CRASH, text);
    const beganMs = this.#nowMs() - ageMs;
    if (this.#wholeSinceMs === undefined || beganMs < this.#wholeSinceMs) return;
    if (!STALL_TEXT.test(text) || this.#starvedAtMs() < beganMs - AFTERMATH_MS) {
      return this.#story.violate(2, `${what} fails in a whole cluster`, text);
    }
    this.excusedCount++;
    this.#story.comment(`excused, since a member got no CPU: ${text}`);
  }
}
