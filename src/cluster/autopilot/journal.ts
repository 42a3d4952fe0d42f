/** The latest actions and refusals of one member, for `status` and the console. */

import type { Decision } from "./decision.ts";

/** Older entries are dropped. */
const ENTRIES_MAX = 32;

export interface JournalEntry {
  /** Milliseconds since 1970, by this member's clock. */
  readonly timeMs: number;
  /** "failed": an action was attempted, and `reason` ends with the error. */
  readonly kind: Exclude<Decision["kind"], "none"> | "failed";
  readonly reason: string;
}

export class Journal {
  readonly #entries: JournalEntry[] = [];
  /** What this member waits for or refuses to do now; undefined: nothing. */
  waiting: JournalEntry | undefined;

  /** Oldest first. */
  get entries(): readonly JournalEntry[] {
    return this.#entries;
  }

  add(entry: JournalEntry): void {
    if (this.#entries.push(entry) > ENTRIES_MAX) this.#entries.shift();
  }
}
