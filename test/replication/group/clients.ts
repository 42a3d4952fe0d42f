import { Sender } from "../../../src/replication/mod.ts";
import { expectThat } from "./checker.ts";
import { type Context, ELECTION_TICKS, TICK_MS } from "./setup.ts";
import { type Content, encode, Kind, type Write } from "./writes.ts";

const TIMEOUT_MS = 7000;

/** The callers of one process. They take the place of a member's `PendingProposals`. */
export class Clients extends Sender<Write> {
  /** The applied state's version. */
  version = 0;
  acknowledgedCount = 0;
  readonly statistics: { repeatedProposalCount: number };
  readonly #context: Context;
  readonly #member: number;
  readonly #read: (onSuccess: () => void) => void;
  /** For each kind, the highest number of an acknowledged write. */
  readonly #newest = [0, 0, 0];
  #isAtBarrier = false;
  #readMs = -Infinity;

  constructor(context: Context, member: number, read: (onSuccess: () => void) => void) {
    const { random, writes } = context;
    const statistics = { repeatedProposalCount: 0 };
    const newBarrier = () => {
      const id = writes.nextNumber();
      context.coverage.count("barriers");
      return { id, data: encode({ kind: Kind.BARRIER, number: id, member, id, version: 0 }) };
    };
    super({ options: { entropy: random, tickMs: TICK_MS, electionTicks: ELECTION_TICKS }, statistics, newBarrier });
    this.statistics = statistics;
    this.#context = context;
    this.#member = member;
    this.#read = read;
  }

  write(kind: number): void {
    const { setup, random, writes, scheduler, story } = this.#context;
    const { version } = this;
    const id = writes.nextNumber();
    // Some entries are longer than a sector, so that a power failure can tear a write between two of them.
    const data = encode({ kind, number: id, member: this.#member, id, version }, random.chance(0.1) ? 600 : 0);
    const attempt = { stage: "queued", term: 0, attempt: 0, attemptMs: 0 } as const;
    // A leader with this limit, which production does not set, drops proposals silently.
    if (setup.raft.uncommittedSizeMax !== Infinity) writes.allowOvertaking(id);
    story.tell(() => `member ${this.#member} accepts write ${id} of kind ${kind}`);
    this.accept({ id, order: id, number: id, kind, version, data, sinceMs: scheduler.nowMs, ...attempt });
  }

  onEntry(content: Content, index: number): void {
    if (content.member !== this.#member) return;
    const { writes, coverage, story } = this.#context;
    const write = this.pending.get(content.id);
    story.tell(() => `member ${this.#member} applies ${index}: ${JSON.stringify(content)}`);
    if (write?.stage === "unfenced") writes.allowOvertaking(write.number);
    this.#isAtBarrier = true;
    this.onApplied(content.id);
    this.#isAtBarrier = false;
    if (write === undefined) return;
    if (writes.isRefused(content, index)) return this.repeat(write);
    writes.onAcknowledged(write.number, this.#newest[write.kind]);
    this.#newest[write.kind] = Math.max(this.#newest[write.kind], write.number);
    this.acknowledgedCount++;
    coverage.count("acknowledged writes");
    this.remove(write);
  }

  expire(): void {
    const { writes, scheduler } = this.#context;
    for (const write of this.pending.values()) {
      if (scheduler.nowMs - write.sinceMs < TIMEOUT_MS) break;
      if (write.stage === "queued") writes.onReportedAsNotApplied(write.number);
      this.remove(write);
    }
    this.pruneQueue();
  }

  /** Call it when a full leader may hold back any attempt in flight. */
  allowOvertaking(): void {
    for (const write of this.#inFlight()) this.#context.writes.allowOvertaking(write.number);
  }

  /** Checks that no fenced attempt of an earlier term is left, since it would hold back all newer writes. */
  checkDecidedBefore(term: number): void {
    const left = this.pending.values().find((write) => write.stage === "fenced" && write.term < term);
    expectThat(left === undefined, () => `write ${left!.number} is undecided although term ${term} is applied`);
  }

  protected override repeat(write: Write): void {
    const { coverage, story } = this.#context;
    const proof = write.stage === "applied" ? "a refusal" : this.#isAtBarrier ? "a barrier" : "a later term";
    coverage.count(`writes repeated after ${proof}`);
    story.tell(() => `member ${this.#member} repeats write ${write.number} after ${proof}`);
    super.repeat(write);
  }

  protected prepareAttempt(write: Write): "wait" | "done" {
    const { random, writes } = this.#context;
    const { version } = this;
    if (random.chance(write.kind === Kind.CHANGE ? 0.5 : 0.02)) return "wait";
    if (random.chance(0.005) && write.attempt > 0) {
      writes.onReportedAsNotApplied(write.number);
      this.remove(write);
    } else if (this.isOutdated(write)) {
      const id = writes.nextNumber();
      this.replace(write, id, encode({ ...write, member: this.#member, id, version }));
      write.version = version;
    }
    return "done";
  }

  protected mayBePassed({ kind }: Write): boolean {
    return kind === Kind.CHANGE;
  }

  protected isOutdated({ kind, version }: Write): boolean {
    return kind === Kind.CHECKED && version < this.version;
  }

  protected giveUp(write: Write): void {
    if (write.stage === "fenced") this.remove(write);
  }

  protected read(onSuccess: () => void): void {
    const { nowMs } = this.#context.scheduler;
    if (nowMs - this.#readMs < TICK_MS) return;
    this.#readMs = nowMs;
    this.#read(onSuccess);
  }

  #inFlight(): Write[] {
    return this.pending.values().filter(({ stage }) => stage !== "queued");
  }
}
