import {
  type Entry,
  EntryType,
  MessageType,
  Raft,
  type RaftOptions,
  type Ready,
  type Snapshot,
} from "../../../src/cluster/raft/mod.ts";
import { expectThat } from "./checker.ts";
import type { Context, Program } from "./setup.ts";
import type { StoredLog } from "./stored_log.ts";

export interface Observers {
  readonly storedOf: (id: bigint) => StoredLog | undefined;
  readonly onElected: (id: bigint) => void;
  /** Called when a leader has committed its own removal, before it tells its followers. */
  readonly onRemovingItself: (id: bigint) => void;
}

/** The real Raft, which is checked after each input that can elect it or commit an entry. */
export class ObservedRaft extends Raft {
  readonly #context: Context;
  readonly #observers: Observers;
  readonly #program: Program;
  #ledTerm = 0;
  /** The role and term of the campaign in progress, or "". */
  #campaign = "";
  #offered: Snapshot | undefined;
  #commit: number;
  #applied: number;

  constructor(options: RaftOptions, program: Program, context: Context, observers: Observers) {
    super(options);
    this.#program = program;
    this.#context = context;
    this.#observers = observers;
    this.#commit = this.#applied = options.applied;
    if (this.commitIndex > options.hardState.commit) context.coverage.count("starts two changes behind the log");
    this.observe();
  }

  override step(...input: Parameters<Raft["step"]>) {
    const [{ type, from, index, logTerm }] = input;
    const { vote } = this.hardState;
    const outcome = super.step(...input);
    const hasVoted = type === MessageType.VOTE && vote !== from && this.hardState.vote === from;
    if (hasVoted && !this.log.isUpToDate(index, logTerm)) this.#context.coverage.count("votes for the last voter");
    this.observe();
    return outcome;
  }

  override applyConfChange(...input: Parameters<Raft["applyConfChange"]>) {
    const confState = super.applyConfChange(...input);
    this.observe();
    return confState;
  }

  /** main.ts makes the append queue read `skipsOrder`. */
  override ready(): Ready & { skipsOrder: boolean } {
    return { ...super.ready(), skipsOrder: this.#program !== "keelson" };
  }

  override offerSnapshot(snapshot: Snapshot | undefined): void {
    this.#offered = snapshot;
    super.offerSnapshot(snapshot);
  }

  /** An earlier snapshot would lack a new member, or would end before the log begins. Raft sends neither. */
  checkOffered(index: number): void {
    expectThat(this.#offered?.index === index, () => `member ${this.id} offers no snapshot at ${index}`);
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
      expectThat(
        this.unappliedChangeCount(index - 1) === 0,
        () => `leader ${this.id} appends a second change at ${index}`,
      );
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
    const campaign = this.role.endsWith("candidate") ? `${this.role} ${term}` : "";
    if (campaign !== "" && campaign !== this.#campaign) this.#checkCampaign();
    this.#campaign = campaign;
    expectThat(commitIndex >= this.#commit, () => `member ${id} takes back its commit index`);
    for (let index = Math.max(this.#commit, log.offset) + 1; index <= commitIndex; index++) {
      if (!checker.onCommit(this, log.entry(index))) continue;
      this.#checkQuorumHas(log.entry(index));
      writes.onCommitted(log.entry(index));
      if (checker.removalIndexOf(id) === index) this.#observers.onRemovingItself(id);
    }
    this.#commit = commitIndex;
    expectThat(durableIndex === 0 || durableIndex >= log.offset, () => `member ${id} forgets entries before its WAL`);
    const isStored = durableIndex === 0 ||
      this.#observers.storedOf(id)!.has({ index: durableIndex, term: log.term(durableIndex) });
    expectThat(isStored, () => `member ${id} takes entry ${durableIndex} for durable, which its WAL lacks`);
  }

  #checkCampaign(): void {
    const { id, commitIndex, log } = this;
    const isCurrent = this.unappliedChangeCount(commitIndex) === 0;
    expectThat(isCurrent, () => `member ${id} campaigns in an outdated configuration`);
    const count = this.unappliedChangeCount(log.lastIndex);
    expectThat(count <= 1, () => `member ${id} campaigns ${count} membership changes behind its log`);
  }

  unappliedChangeCount(lastIndex: number): number {
    let count = 0;
    for (let index = Math.max(this.#applied, this.log.offset) + 1; index <= lastIndex; index++) {
      if (this.log.entry(index).type !== EntryType.NORMAL) count++;
    }
    return count;
  }

  #checkQuorumHas(entry: Entry): void {
    for (const voters of [this.confState.voters, this.confState.votersOutgoing]) {
      const count = voters.filter((id) => this.#observers.storedOf(id)?.has(entry)).length;
      const isDurable = voters.length === 0 || count > voters.length / 2;
      expectThat(isDurable, () => `entry ${entry.index} is committed with ${count} of ${voters.length} WALs`);
    }
  }
}
