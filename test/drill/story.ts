/** What happened in a life, as commands and comments, and the violations that it showed. */
import { appendFileSync } from "node:fs";

export const INVARIANTS = {
  1: "Nothing acknowledged is lost",
  2: "No client within the documented limits is refused",
  3: "The cluster heals, or says why not",
  4: "Commands tell the truth",
  5: "Resources stay within the documented sizes",
} as const;

export interface Violation {
  readonly invariant: keyof typeof INVARIANTS;
  /** The same for all violations of one sort, so that a shorter life can be seen to fail in the same way. */
  readonly kind: string;
  readonly text: string;
}

/** A failed assertion is a matter of safety, too. */
export const CRASH = "a member, a command or the client crashes";

/** Thrown to end a life that cannot continue. The reason is in the story. */
export class LifeEnded extends Error {}

export const STORY_FILE = "story.log";

const OUTPUT_LINES_MAX = 20;
const LINE_LENGTH_MAX = 400;

export class Story {
  readonly lines: string[] = [];
  /** The first of each kind, with the number of the last step that had begun by then, and its time. */
  readonly violations: (Violation & { readonly step: number; readonly atMs: number })[] = [];
  step = 0;
  /** Why the life has ended early. */
  ending: string | undefined;
  #isClosed = false;
  #isSafetyOnly = false;
  readonly #kinds = new Set<string>();
  readonly #path: string;
  readonly #beganMs = performance.now();

  constructor(path: string) {
    this.#path = path;
  }

  /** From now on, only invariant 1 and crashes count. */
  judgeSafetyOnly(): void {
    this.#isSafetyOnly = true;
  }

  command(where: string, words: string | readonly string[]): void {
    this.#add(`${where}$ ${typeof words === "string" ? words : words.map(quoted).join(" ")}`);
  }

  comment(text: string): void {
    const lines = text.trim().split("\n").filter((line) => line !== "");
    const omitted = lines.length - OUTPUT_LINES_MAX;
    if (omitted > 1) lines.splice(2, omitted, `(${omitted} more lines)`);
    for (const line of lines) this.#add(`# ${line.slice(0, LINE_LENGTH_MAX)}`);
  }

  violate(invariant: Violation["invariant"], kind: string, text: string): void {
    if (this.#isClosed || this.#kinds.has(kind)) return;
    this.#kinds.add(kind);
    if (this.#isSafetyOnly && invariant !== 1 && kind !== CRASH) return this.comment(`not judged, ${kind}: ${text}`);
    this.violations.push({ invariant, kind, text, step: this.step, atMs: Date.now() });
    this.comment(`VIOLATION of invariant ${invariant}, ${kind}: ${text}`);
  }

  /** For a violation after which nothing more can be judged. */
  abort(invariant: Violation["invariant"], kind: string, text: string): never {
    this.violate(invariant, kind, text);
    this.ending ??= kind;
    throw new LifeEnded();
  }

  /** Once data is lost, the ledger no longer describes the cluster. */
  endIfDataIsLost(): void {
    if (this.violations.some(({ invariant }) => invariant === 1)) throw new LifeEnded();
  }

  /** What happens while a life is torn down is not part of it. */
  close(): void {
    this.#isClosed = true;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  #add(text: string): void {
    if (this.#isClosed) return;
    const line = `${((performance.now() - this.#beganMs) / 1000).toFixed(1).padStart(6)}  ${text}`;
    this.lines.push(line);
    appendFileSync(this.#path, `${new Date().toISOString().slice(11, 23)} ${line}\n`);
  }
}

function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
