import { equalBytes } from "../../../src/base/bytes.ts";
import { ConfChangeType, decodeConfChange, type Entry, EntryType, type Raft } from "../../../src/cluster/raft/mod.ts";
import { FIRST_INDEX } from "./setup.ts";

interface Committed {
  readonly entry: Entry;
  /** The term of the leader that committed it. */
  readonly term: number;
}

/** The properties of Raft (the paper's figure 3), checked as members go along. Every method throws when one fails. */
export class Checker {
  readonly #leaders = new Map<number, bigint>();
  /** Every entry that any member ever had, and the term before it, by "term/index". */
  readonly #entries = new Map<string, { readonly entry: Entry; readonly previousTerm: number }>();
  /** The committed entries after FIRST_INDEX. */
  readonly #committed: Committed[] = [];
  readonly #removalIndexes = new Map<bigint, number>();

  /** The greatest index that any leader has committed. */
  get lastCommitted(): number {
    return FIRST_INDEX + this.#committed.length;
  }

  committedAt(index: number): Entry | undefined {
    return this.#committed[index - FIRST_INDEX - 1]?.entry;
  }

  /** The index of the last committed entry that removes this member, or Infinity. */
  removalIndexOf(id: bigint): number {
    return this.#removalIndexes.get(id) ?? Infinity;
  }

  /** The term of the entry before this one, in every log that has it. */
  termBefore({ term, index }: Entry): number {
    return this.#entries.get(`${term}/${index}`)!.previousTerm;
  }

  /** Election safety: a term has at most one leader. Leader completeness: it has all that was committed before. */
  onLeader({ id, term, log }: Raft): void {
    expectThat(!this.#leaders.has(term), () => `term ${term} has the leaders ${this.#leaders.get(term)} and ${id}`);
    this.#leaders.set(term, id);
    const entry = this.#committed.findLast((committed) => committed.term < term)?.entry;
    if (entry === undefined || entry.index < log.offset) return;
    const hasIt = log.matches(entry.index, entry.term);
    expectThat(hasIt, () => `leader ${id} of term ${term} lacks the committed entry ${entry.term}/${entry.index}`);
  }

  /** Log matching: equal index and term mean equal entries, and so all the way back. */
  onEntries({ log }: Raft, entries: readonly Entry[]): void {
    for (const entry of entries) {
      const key = `${entry.term}/${entry.index}`;
      const previousTerm = log.term(entry.index - 1);
      const known = this.#entries.get(key) ?? { entry, previousTerm };
      this.#entries.set(key, known);
      expectThat(isSame(known.entry, entry), () => `two entries are ${key}`);
      expectThat(known.previousTerm === previousTerm, () => `${key} follows ${known.previousTerm} and ${previousTerm}`);
    }
  }

  /** State machine safety: all members commit the same entry at an index. Returns true for the first that does. */
  onCommit({ term }: Raft, entry: Entry): boolean {
    const known = this.committedAt(entry.index);
    const { index } = entry;
    if (known !== undefined) {
      expectThat(isSame(known, entry), () => `${known.term}/${index} and ${entry.term}/${index} are both committed`);
      return false;
    }
    expectThat(index === this.lastCommitted + 1, () => `${index} is committed before ${this.lastCommitted + 1}`);
    this.#committed.push({ entry, term });
    for (const { type, memberId } of entry.type === EntryType.NORMAL ? [] : decodeConfChange(entry).changes) {
      if (type === ConfChangeType.REMOVE_NODE) this.#removalIndexes.set(memberId, index);
    }
    return true;
  }

  onApply(id: bigint, entry: Entry, appliedIndex: number): void {
    const known = this.committedAt(entry.index);
    expectThat(entry.index === appliedIndex + 1, () => `member ${id} applies ${entry.index} after ${appliedIndex}`);
    expectThat(known !== undefined && isSame(known, entry), () => `member ${id} applies ${entry.index} uncommitted`);
  }

  /** A read sees all that was committed when it was asked. */
  onRead(id: bigint, index: number, committedWhenAsked: number): void {
    expectThat(index >= committedWhenAsked, () => `member ${id} reads at ${index} what began at ${committedWhenAsked}`);
  }
}

function isSame(one: Entry, other: Entry): boolean {
  return one === other || (one.term === other.term && one.type === other.type && equalBytes(one.data, other.data));
}

export function expectThat(holds: boolean, otherwise: () => string): asserts holds {
  if (!holds) throw new Error(otherwise());
}
