import { type Entry, EntryType, type HardState } from "../../../src/cluster/raft/mod.ts";
import type { OpenedWal, Wal, WalSnapshot } from "../../../src/storage/wal/mod.ts";
import { expectThat } from "./checker.ts";
import type { Context } from "./setup.ts";

export interface Position {
  readonly index: number;
  readonly term: number;
}

/**
 * What a WAL is sure to hold after a power failure, judged from the calls that it gets. Real power failures would
 * seldom hit the moment at which a start is impossible, so each call is checked as if one did.
 */
export class StoredLog {
  /** The last hard state that is durable. */
  hardState: HardState;
  /** Whether the program that writes this WAL must commit the earlier membership changes before it adds one. */
  ordersChanges = false;
  /** The index of the last membership change that the WAL was given, unless it was replaced since. */
  #changeIndex: number;
  readonly #context: Context;
  readonly #name: string;
  readonly #hasState: (index: number) => boolean;
  /** The snapshot record at which a restart begins, and the terms of the entries after it. */
  #start: Position;
  #terms: number[];
  /** The last record, while no durable commit index covers it. */
  #uncommitted: Position | undefined;
  /** The last hard state that the WAL was given. */
  #given: HardState;
  /** The commit index that the WAL was given before its last atomic write. */
  #commitBeforeAtomic = 0;
  readonly #wal: Wal;

  /** `hasState` tells whether the disk has a database from which a restart can begin at this index. */
  constructor(context: Context, name: string, opened: Opened, hasState: (index: number) => boolean) {
    this.#context = context;
    this.#name = name;
    this.#hasState = hasState;
    this.#start = opened.start;
    this.#terms = opened.entries.map(({ term }) => term);
    this.#changeIndex = opened.entries.findLast(({ type }) => type !== EntryType.NORMAL)?.index ?? 0;
    this.hardState = this.#given = opened.hardState;
    this.#uncommitted = opened.snapshots.at(-1);
    this.#wal = opened.wal;
    this.#watch(opened.wal);
  }

  get lastIndex(): number {
    return this.#start.index + this.#terms.length;
  }

  /**
   * The commit index that a restart must find. An atomic write first syncs what the WAL was given earlier, and only the
   * WAL knows when that is done. `checkKept` holds it to its word.
   */
  get commit(): number {
    return Math.max(this.hardState.commit, Math.min(this.#commitBeforeAtomic, this.#wal.durableCommit));
  }

  /** Whether it has this entry, or a snapshot that replaces it. */
  has({ index, term }: Position): boolean {
    return index < this.#start.index || this.#termAt(index) === term;
  }

  /** Checks that a restart has found all that was durable and committed before it. */
  checkKept(before: StoredLog): void {
    const { checker } = this.#context;
    const { commit, hardState: { term, vote } } = before;
    const now = this.hardState;
    const hasVote = now.term > term || (now.term === term && (vote === 0n || now.vote === vote));
    this.#expect(hasVote && now.commit >= commit, () => `has lost its hard state ${term}/${vote}/${commit}`);
    for (let index = this.#start.index + 1; index <= before.lastIndex; index++) {
      const entry = checker.committedAt(index);
      this.#expect(entry === undefined || !before.has(entry) || this.has(entry), () => `has lost entry ${index}`);
    }
  }

  #watch(wal: Wal): void {
    const append = wal.append.bind(wal);
    const saveSnapshot = wal.saveSnapshot.bind(wal);
    const releaseTo = wal.releaseTo.bind(wal);
    wal.append = async (hardState, entries, mustSync) => {
      // A write that shortens the log is atomic. Otherwise a commit index that covers its entries follows with the next.
      const indexes = entries.map(({ index }) => index);
      // The WAL's last index can belong to a tail that a snapshot has replaced.
      const isAtomic = entries.length > 0 && Math.max(wal.lastIndex, ...indexes) > indexes.at(-1)!;
      const commitMax = isAtomic ? Infinity : Math.min(...indexes) - 1;
      if (isAtomic) this.#commitBeforeAtomic = this.#given.commit;
      this.#onAppending(hardState, entries);
      await append(hardState, entries, mustSync);
      if (mustSync) this.#onSynced(entries, commitMax);
    };
    wal.saveSnapshot = async (snapshot) => {
      await saveSnapshot(snapshot);
      this.#uncommitted = snapshot;
      if (!this.has(snapshot)) this.#changeIndex = 0;
      this.#onSynced([], Infinity);
    };
    wal.releaseTo = (index) => {
      this.#expect(index <= this.#start.index, () => `is released to ${index}, but starts at ${this.#start.index}`);
      return releaseTo(index);
    };
  }

  #onAppending(hardState = this.#given, entries: readonly Entry[]): void {
    const { checker, coverage } = this.#context;
    const given = this.#given;
    const { term, vote, commit } = hardState;
    const keepsVote = term > given.term || (term === given.term && (given.vote === 0n || vote === given.vote));
    this.#expect(keepsVote && commit >= given.commit, () => `goes back to the hard state ${term}/${vote}/${commit}`);
    this.#given = hardState;
    if (entries.length === 0) return;
    this.#checkChanges(entries, given.commit);
    // The write can be torn between any two records, and from now on it may have replaced earlier entries.
    const first = entries.reduce((first, entry) => entry.index < first.index ? entry : first);
    const { index } = first;
    this.#expect(this.#termAt(index - 1) === checker.termBefore(first), () => `is not continued by entry ${index}`);
    if (index <= this.lastIndex) coverage.count("tails replaced in a WAL");
    this.#terms.length = index - 1 - this.#start.index;
  }

  /** `commit` is that of the last hard state before the entries. A torn write may lose the one behind them. */
  #checkChanges(entries: readonly Entry[], commit: number): void {
    for (const { type, index } of entries) {
      if (index <= this.#changeIndex) this.#changeIndex = 0;
      if (type === EntryType.NORMAL) continue;
      const earlier = this.#changeIndex;
      this.#expect(
        !this.ordersChanges || earlier <= commit,
        () => `gets the change ${index} before it commits ${earlier}`,
      );
      this.#changeIndex = index;
    }
  }

  #onSynced(entries: readonly Entry[], commitMax: number): void {
    const commit = Math.min(this.#given.commit, commitMax);
    this.hardState = { ...this.#given, commit };
    for (const { index, term } of entries) {
      this.#terms.length = index - 1 - this.#start.index;
      this.#terms.push(term);
    }
    if (this.#uncommitted !== undefined && this.#uncommitted.index <= commit) this.#startAt(this.#uncommitted);
    const committed = this.#context.checker.committedAt(commit);
    this.#expect(committed === undefined || this.has(committed), () => `commits entry ${commit}, which it lacks`);
  }

  #startAt(record: Position): void {
    const { index, term } = record;
    this.#expect(index >= this.#start.index, () => `goes back from snapshot ${this.#start.index} to ${index}`);
    this.#expect(this.#hasState(index), () => `commits snapshot ${index}, for which there is no database`);
    this.#terms = this.#termAt(index) === term ? this.#terms.slice(index - this.#start.index) : [];
    this.#start = record;
    this.#uncommitted = undefined;
  }

  #termAt(index: number): number | undefined {
    return index === this.#start.index ? this.#start.term : this.#terms[index - this.#start.index - 1];
  }

  #expect(holds: boolean, otherwise: () => string): void {
    expectThat(holds, () => `the WAL of ${this.#name} ${otherwise()}`);
  }
}

export interface Opened extends OpenedWal {
  readonly start: WalSnapshot;
  /** All entries after `start`. */
  readonly entries: readonly Entry[];
}
