import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import {
  decodeConfChange,
  type Entry,
  EntryType,
  type Message,
  MessageType,
  NO_MEMBER,
  RaftLog,
  type Ready,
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

const EXTENSIONS = { "keelson": RAFT_EXTENSIONS, "etcd": {} };

export interface Surroundings extends Observers {
  readonly send: (from: Process, message: Message) => void;
  readonly honorsFences: (from: bigint, to: bigint) => boolean;
  /** Called when a full leader decides about a forwarded proposal. */
  readonly onHoldingBack: () => void;
  readonly onReplacing: (id: bigint) => void;
  /** Called when a WAL write is durable, before the next one begins. */
  readonly onWritten: (process: Process) => void;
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
  readonly #operate: () => Promise<void>;
  readonly #turn = { startMs: 0, isPast: () => this.#context.random.chance(0.5) };
  readonly #reads = new Map<number, { readonly committed: number; readonly onSuccess?: () => void }>();
  #isScheduled = false;
  #checkpoint: Promise<void> | undefined;
  #installation: Promise<void> | undefined;

  constructor(context: Context, machine: Machine, opened: Opened, program: Program, around: Surroundings) {
    const { setup, random, fail } = context;
    const { id, database } = machine;
    [this.#context, this.#machine, this.#opened, this.id, this.program] = [context, machine, opened, id, program];
    this.#operate = machine.fileOperation();
    machine.stored!.ordersChanges = program === "keelson";
    const log = new RaftLog(opened.start.index, opened.start.term);
    const commit = restartCommit(opened.hardState, database.index);
    for (const entry of opened.entries) log.append(entry);
    expectThat(commit >= machine.changeIndex, () => `member ${id} forgets the change at ${machine.changeIndex}`);
    const { confState, index: applied } = database;
    const hardState = { ...opened.hardState, commit };
    const options = { ...setup.raft, ...EXTENSIONS[program], id, log, hardState, confState, applied };
    this.raft = new ObservedRaft({ ...options, random: (limit) => random.below(limit) }, program, context, around);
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
      saveSnapshot: ({ index }) => this.#operate().then(() => void machine.snapFiles.add(index)),
      discardSnapshot: (snapshot) => machine.discard(snapshot),
      machine: {
        addInputs() {},
        onReady: (ready) => this.#onReady(ready),
        apply: () => this.#applySome(),
        onReplacing: () => {
          replica.isInstalling = true;
          around.onReplacing(id);
        },
        onReplaced: (snapshot) => this.#installation = this.#install(snapshot).catch(fail),
      },
      onWritten: () => {
        around.onWritten(this);
        this.#takeTurn();
      },
      onFailed: fail,
      wake: () => this.wake(),
      retention: {
        catchUpEntries: random.pick([0, 10, 1000]),
        sizeMax: () => logSizeMax,
        heldIndex: () => Infinity,
        onCompacting() {},
      },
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

  /** Whether this process has applied the removal of a member that never returns. */
  knowsRemovalOf(id: bigint): boolean {
    const { setup, checker } = this.#context;
    return setup.membership === "shrinking" && checker.removalIndexOf(id) <= this.replica.appliedIndex;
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
      const durable = await this.driver.whenDurable(this.replica.applied);
      await this.#writeDatabase(durable);
      if (isRefresh) return;
      await this.#operate();
      await this.driver.recordCheckpoint(durable.value);
      this.#context.coverage.count("checkpoints");
      await this.#machine.purge(this.#opened.wal);
    };
    this.#checkpoint = save().catch((error) => error instanceof WriteGivenUp || this.#context.fail(error))
      .then(() => this.#checkpoint = undefined);
  }

  /** Stops in the order of a member's `Lifecycle`. */
  async stop(): Promise<void> {
    const { driver } = this;
    this.isStopped = true;
    const stopped = driver.stop();
    await this.#checkpoint;
    await this.#installation;
    await stopped;
    const certify = await driver.writeApplied();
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
    const { raft, driver, replica } = this;
    this.#turn.startMs = this.#context.scheduler.nowMs;
    driver.takeTurn();
    raft.observe();
    if (driver.hasWork || (!replica.isInstalling && driver.committed.next !== undefined)) this.wake();
  }

  #onReady({ entries, readStates }: Ready): void {
    this.#context.checker.onEntries(this.raft, entries);
    this.raft.checkAppended(entries);
    for (const { index, context } of readStates) this.#confirmRead(context[0] << 8 | context[1], index);
  }

  #applySome(): void {
    const { committed } = this.driver;
    const countMax = this.#context.random.pick([1, 3, 100]);
    for (let count = 0; count < countMax && committed.next !== undefined; count++) this.#apply(committed.take());
  }

  #apply(entry: Entry): void {
    const { checker, coverage } = this.#context;
    const { index, term } = entry;
    const content = contentOf(entry);
    checker.onApply(this.id, entry, this.replica.appliedIndex);
    if (!this.#machine.stored!.has(entry)) {
      expectThat(
        EXTENSIONS[this.program] === RAFT_EXTENSIONS,
        () => `member ${this.id} applies ${index} before it is durable there`,
      );
      coverage.count("entries applied ahead of the WAL");
    }
    const isChange = entry.type !== EntryType.NORMAL;
    const confState = isChange ? this.raft.applyConfChange(decodeConfChange(entry)) : this.replica.applied.confState;
    this.#setState({ index, term, confState, data: EMPTY_BYTES });
    if (content !== undefined) this.clients.onEntry(content, index);
    this.driver.onApplied(entry);
    if (!isChange) return;
    const { commit } = this.#machine.stored!;
    expectThat(
      commit >= index,
      () => `member ${this.id} applies the change at ${index}, but its WAL commits ${commit}`,
    );
    this.#machine.changeIndex = index;
    this.raft.checkOffered(index);
  }

  #setState(state: Snapshot): void {
    this.replica.applied = state;
    this.replica.appliedIndex = state.index;
    this.clients.version = this.#context.writes.versionAt(state.index);
    if (this.knowsRemovalOf(this.id)) this.raft.reportRemoved();
  }

  async #writeDatabase({ value }: Pick<Durable<Snapshot>, "value">): Promise<void> {
    this.#machine.checkBehindWal(value);
    await this.#operate();
    this.#machine.database = value;
  }

  async #install(snapshot: Snapshot): Promise<void> {
    await this.#checkpoint;
    if (this.isStopped) return;
    await this.#writeDatabase({ value: snapshot });
    this.#machine.discard(snapshot);
    await this.#operate();
    if (this.isStopped) return;
    this.#setState(snapshot);
    this.replica.isInstalling = false;
    this.#context.coverage.count("installed snapshots");
    this.driver.onInstalled(snapshot);
    this.raft.checkOffered(snapshot.index);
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
