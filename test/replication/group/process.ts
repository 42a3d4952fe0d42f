import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import {
  decodeConfChange,
  type Entry,
  EntryType,
  type Message,
  MessageType,
  NO_MEMBER,
  RaftLog,
  type Snapshot,
} from "../../../src/cluster/raft/mod.ts";
import { WriteGivenUp } from "../../../src/io/disk.ts";
import {
  Driver,
  type DriverParts,
  type Durable,
  Inbox,
  RAFT_EXTENSIONS,
  restartCommit,
} from "../../../src/replication/mod.ts";
import { expectThat } from "./checker.ts";
import { Clients } from "./clients.ts";
import type { Machine } from "./machine.ts";
import { ObservedRaft, type Observers } from "./observed_raft.ts";
import { type Context, type Program, TICK_MS } from "./setup.ts";
import type { Opened } from "./stored_log.ts";
import { contentOf } from "./writes.ts";

const EXTENSIONS = { "keelson": RAFT_EXTENSIONS, "0.7.0": {}, "etcd": {} };

export interface Surroundings extends Observers {
  readonly send: (from: Process, message: Message) => void;
  readonly honorsFences: (from: bigint, to: bigint) => boolean;
  /** Called when a full leader decides about a forwarded proposal. */
  readonly onHoldingBack: () => void;
  readonly onReplacing: (id: bigint) => void;
}

/** The least that can stand in for a member around the production `Driver`: a loop, a state and its checkpoints. */
export class Process {
  readonly id: bigint;
  readonly program: Program;
  readonly raft: ObservedRaft;
  readonly driver: Driver;
  readonly clients: Clients;
  readonly inbox = new Inbox();
  readonly replica: { applied: Snapshot; appliedIndex: number; isInstalling: boolean };
  /** While this is set, the process drops appends, and holds back proposals, at random. */
  isFull = false;
  isPaused = false;
  isStopped = false;
  readonly #context: Context;
  readonly #machine: Machine;
  readonly #opened: Opened;
  readonly #turn = { startMs: 0, isPast: () => this.#context.random.chance(0.5) };
  #unapplied: Entry[] = [];
  readonly #reads = new Map<number, { readonly committed: number; readonly onSuccess?: () => void }>();
  #isScheduled = false;
  #checkpoint: Promise<void> | undefined;
  #installation: Promise<void> | undefined;

  constructor(context: Context, machine: Machine, opened: Opened, program: Program, around: Surroundings) {
    const { setup, random, fail } = context;
    const { id, database } = machine;
    [this.#context, this.#machine, this.#opened, this.id, this.program] = [context, machine, opened, id, program];
    const log = new RaftLog(opened.start.index, opened.start.term);
    const commit = restartCommit(opened.hardState, database.index);
    for (const entry of opened.entries) log.append(entry);
    expectThat(commit >= machine.changeIndex, () => `member ${id} forgets the change at ${machine.changeIndex}`);
    const { confState, index: applied } = database;
    const hardState = { ...opened.hardState, commit };
    const options = { ...setup.raft, ...EXTENSIONS[program], id, log, hardState, confState, applied };
    this.raft = new ObservedRaft({ ...options, random: (limit) => random.below(limit) }, context, around);
    this.replica = { applied: database, appliedIndex: applied, isInstalling: false };
    this.clients = new Clients(context, Number(id), (onSuccess) => this.read(onSuccess));
    this.#setState(database);
    const { raft, inbox, replica } = this;
    const isFull = () => this.isFull;
    const logSizeMax = random.pick([2000, Infinity]);
    const leadership: DriverParts["leadership"] = {
      get takesProposals() {
        return raft.leader !== NO_MEMBER && raft.transferee === NO_MEMBER;
      },
      get isLeading() {
        return raft.role === "leader";
      },
    };
    const admission: DriverParts["admission"] = {
      get isLimited() {
        return isFull();
      },
      admitAppend: () => !isFull() || random.chance(0.5),
      admitProposal: () => (around.onHoldingBack(), random.chance(0.5)),
    };
    this.driver = new Driver({
      ...{ raft, wal: opened.wal, inbox, sender: this.clients, replica, leadership, admission, turn: this.#turn },
      send: (messages) => messages.forEach((message) => around.send(this, this.#checked(message))),
      honorsFences: (peer) => program !== "etcd" && around.honorsFences(id, peer),
      holdsWrites: () => isFull() && random.chance(0.5),
      reconfiguration: { take: () => false, propose() {} },
      saveSnapshot: ({ index }) => machine.operate("files").then(() => void machine.snapFiles.add(index)),
      discardSnapshot: (snapshot) => machine.discard(snapshot),
      onReplacing: () => {
        this.#unapplied = [];
        replica.isInstalling = true;
        around.onReplacing(id);
      },
      onReplaced: (snapshot) => this.#installation = this.#install(snapshot).catch(fail),
      onWritten: () => this.#takeTurn(),
      onFailed: fail,
      wake: () => this.wake(),
      snapshotCatchUpEntries: random.pick([0, 10, 1000]),
      logSizeMax: () => logSizeMax,
      logHold: () => undefined,
      heldSizeMax: () => 0,
      onCompacting() {},
      timeline: { onWriteBegun() {}, onWritten() {} },
      statistics: { announcedCommitIndex: 0 },
    });
    this.#tick();
  }

  /** Schedules a turn. */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#context.scheduler.after(this.#context.random.between(0, 2), () => {
      this.#isScheduled = false;
      this.#takeTurn();
    });
  }

  receive(message: Message): void {
    if (message.snapshot !== undefined) this.#machine.received.push(message.snapshot);
    this.inbox.add(message);
    this.wake();
  }

  read(onSuccess?: () => void): void {
    const number = this.#context.writes.nextNumber();
    this.#reads.set(number, { committed: this.#context.checker.lastCommitted, onSuccess });
    this.raft.readIndex(Uint8Array.of(number >> 8, number & 255));
    this.wake();
  }

  /** Saves the state. A refresh writes no snapshot record, so the database gets ahead of the WAL's commit index. */
  checkpoint(isRefresh: boolean): void {
    if (this.isStopped || this.replica.isInstalling || this.#checkpoint !== undefined) return;
    const save = async (): Promise<void> => {
      const durable = await this.driver.log.whenDurable(this.replica.applied);
      await this.#writeDatabase(durable);
      if (isRefresh) return;
      await this.#machine.operate("files");
      await this.driver.log.record(durable.value);
      this.#context.coverage.count("checkpoints");
      await this.#machine.purge(this.#opened.wal);
    };
    this.#checkpoint = save().catch((error) => error instanceof WriteGivenUp || this.#context.fail(error))
      .then(() => this.#checkpoint = undefined);
  }

  /** Stops in the order of a member's `Lifecycle`. */
  async stop(): Promise<void> {
    const { log } = this.driver;
    this.isStopped = true;
    const stopped = log.stop();
    await this.#checkpoint;
    await this.#installation;
    await stopped;
    const certify = await log.writeApplied();
    if (certify !== undefined && !this.replica.isInstalling) await this.#writeDatabase(certify(this.replica.applied));
    await this.#opened.wal.close();
  }

  #tick(): void {
    if (this.isStopped) return;
    this.#context.scheduler.after(TICK_MS * this.#context.random.between(0.9, 1.1), () => this.#tick());
    if (this.isPaused) return;
    this.driver.tick();
    this.clients.expire();
    this.wake();
  }

  #takeTurn(): void {
    try {
      if (!this.isStopped) this.#work();
    } catch (error) {
      this.#context.fail(error);
    }
  }

  #work(): void {
    const { raft, driver, clients } = this;
    const { checker, scheduler } = this.#context;
    this.#turn.startMs = scheduler.nowMs;
    driver.messages.receive();
    driver.proposer.propose(scheduler.nowMs);
    while (raft.hasReady) {
      const ready = raft.ready();
      checker.onEntries(raft, ready.entries);
      raft.checkAppended(ready.entries);
      driver.take(ready);
      this.#unapplied.push(...ready.committedEntries);
      for (const { index, context } of ready.readStates) this.#confirmRead(context[0] << 8 | context[1], index);
    }
    driver.log.start();
    const hasApplied = !this.replica.isInstalling && this.#applySome();
    if (!this.replica.isInstalling) driver.memory.compact();
    raft.observe();
    if (raft.hasReady || !this.inbox.isEmpty || (hasApplied && (clients.hasQueued || this.#unapplied.length > 0))) {
      this.wake();
    }
  }

  /** Returns whether it has applied an entry. */
  #applySome(): boolean {
    const { log } = this.driver;
    const countMax = this.#context.random.pick([1, 3, 100]);
    let count = 0;
    for (; count < countMax && this.#unapplied.length > 0; count++) {
      const { type, index } = this.#unapplied[0];
      if (type === EntryType.NORMAL || log.isCommitDurable(index)) this.#apply(this.#unapplied.shift()!);
      else {
        log.syncCommit();
        break;
      }
    }
    return count > 0;
  }

  #apply(entry: Entry): void {
    const { checker, coverage } = this.#context;
    const { index, term } = entry;
    const content = contentOf(entry);
    checker.onApply(this.id, entry, this.replica.appliedIndex);
    if (!this.#machine.stored!.has(entry)) {
      expectThat(this.program === "keelson", () => `member ${this.id} applies ${index} before it is durable there`);
      coverage.count("entries applied ahead of the WAL");
    }
    const isChange = entry.type !== EntryType.NORMAL;
    const confState = isChange ? this.raft.applyConfChange(decodeConfChange(entry)) : this.replica.applied.confState;
    this.#setState({ index, term, confState, data: EMPTY_BYTES });
    if (content !== undefined) this.clients.onEntry(content, index);
    this.driver.onApplied(entry);
    if (!isChange) return;
    this.#machine.changeIndex = index;
    // A member that was just added needs a snapshot that knows it.
    this.driver.memory.offerSnapshot();
  }

  #setState(state: Snapshot): void {
    this.replica.applied = state;
    this.replica.appliedIndex = state.index;
    this.clients.version = this.#context.writes.versionAt(state.index);
  }

  async #writeDatabase({ value }: Pick<Durable<Snapshot>, "value">): Promise<void> {
    this.#machine.checkBehindWal(value);
    await this.#machine.operate("files");
    this.#machine.database = value;
  }

  async #install(snapshot: Snapshot): Promise<void> {
    await this.#checkpoint;
    if (this.isStopped) return;
    await this.#writeDatabase({ value: snapshot });
    this.#machine.discard(snapshot);
    await this.#machine.operate("files");
    if (this.isStopped) return;
    this.#setState(snapshot);
    this.replica.isInstalling = false;
    this.#context.coverage.count("installed snapshots");
    this.driver.onInstalled(snapshot);
    this.clients.checkDecidedBefore(snapshot.term);
    this.wake();
  }

  #confirmRead(number: number, index: number): void {
    const read = this.#reads.get(number);
    // Messages are doubled now and then, and with them responses.
    if (read === undefined) return;
    this.#reads.delete(number);
    this.#context.coverage.count("reads");
    this.#context.checker.onRead(this.id, index, read.committed);
    read.onSuccess?.();
  }

  /** Checks that the term and the vote on which a message relies are durable. */
  #checked(message: Message): Message {
    const { type, term, reject, to } = message;
    const stored = this.#machine.stored!.hardState;
    const vote = type === MessageType.VOTE ? this.id : type === MessageType.VOTE_RESPONSE ? to : undefined;
    if (reject || (vote === undefined && type !== MessageType.APPEND_RESPONSE)) return message;
    const isDurable = stored.term > term || (stored.term === term && stored.vote === (vote ?? stored.vote));
    expectThat(isDurable, () => `member ${this.id} sends a message of type ${type} before its WAL has term ${term}`);
    return message;
  }
}
