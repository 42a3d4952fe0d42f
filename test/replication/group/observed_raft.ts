import { type Entry, EntryType, Raft, type RaftOptions } from "../../../src/cluster/raft/mod.ts";
import { expectThat } from "./checker.ts";
import type { Context } from "./setup.ts";
import type { StoredLog } from "./stored_log.ts";

export interface Observers {
  readonly storedOf: (id: bigint) => StoredLog | undefined;
  readonly onElected: (id: bigint) => void;
}

/** The real Raft, which is checked after each input that can elect it or commit an entry. */
export class ObservedRaft extends Raft {
  readonly #context: Context;
  readonly #observers: Observers;
  #ledTerm = 0;
  #campaignTerm = 0;
  #commit: number;
  #applied: number;

  constructor(options: RaftOptions, context: Context, observers: Observers) {
    super(options);
    this.#context = context;
    this.#observers = observers;
    this.#commit = this.#applied = options.applied;
    this.observe();
  }

  override step(...input: Parameters<Raft["step"]>) {
    const outcome = super.step(...input);
    this.observe();
    return outcome;
  }

  override applyConfChange(...input: Parameters<Raft["applyConfChange"]>) {
    const confState = super.applyConfChange(...input);
    this.observe();
    return confState;
  }

  override applied(index: number): void {
    this.#applied = index;
    super.applied(index);
  }

  /**
   * Checks that a leader appends a membership change only once it has applied all earlier ones. The quorums of two
   * configurations are sure to overlap only if one change lies between them.
   */
  checkAppended(entries: readonly Entry[]): void {
    for (const { type, term, index } of entries) {
      if (type === EntryType.NORMAL || term !== this.#ledTerm) continue;
      expectThat(!this.#hasUnappliedChange(index - 1), () => `leader ${this.id} appends a second change at ${index}`);
    }
  }

  observe(): void {
    const { checker, writes, coverage, story } = this.#context;
    const { id, term, log, commitIndex, durableIndex } = this;
    if (this.role === "leader" && this.#ledTerm !== term) {
      this.#ledTerm = term;
      story.tell(() => `member ${id} leads term ${term}, with ${log.lastIndex} entries`);
      coverage.count("elections");
      checker.onLeader(this);
      this.#observers.onElected(id);
    }
    if (this.role === "candidate" && this.#campaignTerm !== term) {
      this.#campaignTerm = term;
      expectThat(!this.#hasUnappliedChange(commitIndex), () => `member ${id} campaigns in an outdated configuration`);
    }
    expectThat(commitIndex >= this.#commit, () => `member ${id} takes back its commit index`);
    for (let index = Math.max(this.#commit, log.offset) + 1; index <= commitIndex; index++) {
      if (!checker.onCommit(this, log.entry(index))) continue;
      this.#checkQuorumHas(log.entry(index));
      writes.onCommitted(log.entry(index));
    }
    this.#commit = commitIndex;
    expectThat(durableIndex === 0 || durableIndex >= log.offset, () => `member ${id} forgets entries before its WAL`);
    const isStored = durableIndex === 0 ||
      this.#observers.storedOf(id)!.has({ index: durableIndex, term: log.term(durableIndex) });
    expectThat(isStored, () => `member ${id} takes entry ${durableIndex} for durable, which its WAL lacks`);
  }

  #hasUnappliedChange(lastIndex: number): boolean {
    for (let index = Math.max(this.#applied, this.log.offset) + 1; index <= lastIndex; index++) {
      if (this.log.entry(index).type !== EntryType.NORMAL) return true;
    }
    return false;
  }

  #checkQuorumHas(entry: Entry): void {
    for (const voters of [this.confState.voters, this.confState.votersOutgoing]) {
      const count = voters.filter((id) => this.#observers.storedOf(id)?.has(entry)).length;
      const isDurable = voters.length === 0 || count > voters.length / 2;
      expectThat(isDurable, () => `entry ${entry.index} is committed with ${count} of ${voters.length} WALs`);
    }
  }
}
