import { assert } from "../base/assert.ts";
import type { Entry, HardState, Message, Ready, Snapshot } from "../cluster/raft/mod.ts";
import { WriteGivenUp } from "../io/disk.ts";
import type { WalSnapshot } from "../storage/wal/mod.ts";
import { type Append, AppendQueue, newAppend } from "./append_queue.ts";
import type { DriverParts } from "./parts.ts";
import { piecesOf } from "./pieces.ts";

/** A copy of the applied state, or of anything that follows from it. `index` is the last entry that it contains. */
export type Indexed = Pick<Entry, "index">;

/**
 * A state whose entries are all durable in the WAL. Only such a state may be saved, because no program can start on a
 * database that is ahead of its WAL. Other files get the type without the constructor, so only `LogWriter` issues one.
 */
class Durable<State extends Indexed> {
  /** TypeScript compares a class with a private member by name, so no object literal passes for this type. */
  declare private readonly isIssued: true;
  readonly value: State;

  constructor(value: State) {
    this.value = value;
  }
}
export type { Durable };

/** Certifies any applied state. A stopped writer hands it out once the WAL has all applied entries. */
export type Certify = <State extends Indexed>(state: State) => Durable<State>;

/** What the member may read to judge its disk. */
export type WriteStatus = Readonly<Pick<LogWriter, "isWriting" | "writeCount" | "unwrittenSize">>;

interface WriterParts extends Omit<DriverParts, "onWritten"> {
  /** Called before a received snapshot replaces the log. */
  readonly onReplacing: () => void;
  /** Called with the messages that waited for a write, once it is durable. */
  readonly onWritten: (messages: readonly Message[]) => void;
}

/** A caller that waits for the WAL. */
interface Wait {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * Writes this member's log, one write at a time. While the disk works on one, everything that raft hands out is merged
 * into the next ones.
 */
export class LogWriter {
  /** The number of writes begun so far. */
  writeCount = 0;
  /** Whether the WAL has a durable hard state, so that a restart would not be treated as a first start. */
  hasBegun: boolean;
  readonly #parts: WriterParts;
  readonly #queue = new AppendQueue();
  /** The callers that wait until the WAL has the entries up to `index`. */
  #waits: (Wait & Indexed)[] = [];
  /** A database checkpoint whose snapshot record has yet to be written to the WAL. */
  #record: (Wait & { readonly snapshot: WalSnapshot }) | undefined;
  /** The write in progress. */
  #writing: Append | undefined;
  /** The newest hard state given to the WAL. */
  #logged: HardState;
  /** The commit index at the last tick. */
  #commitAtTick = 0;
  #isStopped = false;
  /** Whether `writeApplied` has written the last entries, of which Raft is not told any more. */
  #isComplete = false;
  #idle: (() => void) | undefined;

  constructor(parts: WriterParts) {
    this.#parts = parts;
    this.#logged = parts.raft.hardState;
    this.hasBegun = parts.raft.term > 0;
  }

  get isWriting(): boolean {
    return this.#writing !== undefined;
  }

  /** The memory that the entries take which are not durable yet, in bytes. */
  get unwrittenSize(): number {
    return this.#queue.size + (this.#writing?.size ?? 0);
  }

  /** Queues the snapshot, entries and hard state of a Ready. */
  add(ready: Ready): void {
    if (ready.snapshot !== undefined) this.#dropRecord(new StateReplaced());
    this.#queue.add(ready);
  }

  /** Holds a message back until everything that raft has handed out is durable. */
  sendWhenDurable(message: Message): void {
    this.#queue.addMessage(message);
  }

  /** Begins the next write, if there is something to write and the last one has ended. */
  start(): void {
    if (this.isWriting || this.#isStopped) return;
    const next = this.#queue.first;
    if (this.#record !== undefined) this.#saveRecord(this.#record, this.#record.snapshot);
    else if (next.snapshot !== undefined) this.#replaceLog(next.snapshot);
    // A commit index alone is a hint and not worth a write at once: it goes with the next append.
    else if (next.mustSync || next.messages.length > 0) {
      const append = this.#takeAppend();
      this.#write(this.#append(append, append.mustSync), append);
    }
  }

  /**
   * Makes the commit index durable without waiting for the next append. A membership change and all later entries wait
   * for this write.
   */
  syncCommit(): void {
    this.#queue.last.hardState = this.#parts.raft.hardState;
    this.#queue.last.mustSync = true;
    this.start();
  }

  /**
   * Syncs a commit index that has not become durable for a whole tick. A restart does not need it, but
   * `--force-new-cluster` keeps only entries that are known to be committed. etcd saves its applied index as quickly.
   */
  tick(): void {
    const { raft, wal } = this.#parts;
    if (wal.durableCommit < this.#commitAtTick && !this.isWriting) {
      this.#queue.last.hardState ??= raft.hardState;
      this.#queue.last.mustSync = true;
    }
    this.#commitAtTick = raft.commitIndex;
  }

  /**
   * Resolves once the WAL durably has the entries of an applied state. Rejects if a snapshot replaces the log, or on a
   * stop.
   */
  whenDurable<State extends Indexed>(state: State): Promise<Durable<State>> {
    const { raft, replica } = this.#parts;
    const { index } = state;
    const durable = new Durable(state);
    assert(index <= replica.appliedIndex, "only applied entries are awaited, since others may be replaced");
    if (index <= raft.durableIndex || this.#isComplete) return Promise.resolve(durable);
    if (this.#isStopped) return Promise.reject(stopped());
    return new Promise((resolve, reject) => this.#waits.push({ index, resolve: () => resolve(durable), reject }));
  }

  /** Rejects the callers of `whenDurable` that still wait. */
  dropWaits(reason: Error = stopped()): void {
    for (const { reject } of this.#waits.splice(0)) reject(reason);
  }

  /**
   * Records a checkpoint in the WAL, between two appends, and releases the segments that are no longer needed. Only one
   * call may be pending. Rejects if a snapshot replaces the log, or if the WAL fails.
   */
  record(snapshot: WalSnapshot): Promise<void> {
    this.#parts.wake();
    return new Promise((resolve, reject) => {
      if (this.#isStopped) return reject(stopped());
      if (this.#queue.first.snapshot !== undefined || this.#parts.replica.isInstalling) {
        return reject(new StateReplaced());
      }
      this.#record = { snapshot, resolve, reject };
    });
  }

  /** Begins no more writes; resolves when the one under way has ended. */
  stop(reason: Error = stopped()): Promise<void> {
    this.#isStopped = true;
    this.#dropRecord(reason);
    this.dropWaits(reason);
    if (!this.isWriting) return Promise.resolve();
    return new Promise((resolve) => this.#idle = resolve);
  }

  /**
   * Writes the queued entries after `stop`, until the WAL has all that were applied. There is no deadline, since
   * callers may have been told of them. Returns undefined if a received snapshot has superseded them. Rejects if the
   * WAL fails.
   */
  async writeApplied(): Promise<Certify | undefined> {
    const { raft, replica } = this.#parts;
    assert(this.#isStopped && !this.isWriting, "the last entries are written after all other writes");
    const certify: Certify = (state) => new Durable(state);
    if (replica.appliedIndex <= raft.durableIndex) return certify;
    if (this.#queue.first.snapshot !== undefined) return undefined;
    while (this.#queue.size > 0) await this.#append(this.#takeAppend(), true);
    this.#isComplete = true;
    return certify;
  }

  /**
   * Takes the first write from the queue. A checkpoint's record may have overtaken it with a higher commit index. That
   * index must stay, because a restart would otherwise ignore the record, whose segments may already be purged.
   */
  #takeAppend(): Append {
    const append = this.#queue.shift();
    const { term, commit } = this.#logged;
    assert(append.entries.length === 0 || append.entries[0].index > commit, "no write replaces a committed entry");
    if (append.hardState === undefined) return append;
    assert(append.hardState.term >= term, "the term in the WAL never decreases");
    if (append.hardState.commit < commit) append.hardState = { ...append.hardState, commit };
    this.#logged = append.hardState;
    return append;
  }

  /** Gives the WAL the entries and the hard state of the write that was taken last. */
  #append({ hardState, entries, hasChange }: Append, mustSync: boolean): Promise<void> {
    return hasChange ? this.#appendInPieces(entries) : this.#parts.wal.append(hardState, entries, mustSync);
  }

  async #appendInPieces(all: readonly Entry[]): Promise<void> {
    const { raft, wal } = this.#parts;
    for (const { hardState, entries } of piecesOf({ hardState: this.#logged, entries: all }, raft.log.foundingIndex)) {
      if (entries.length > 0 || hardState.commit > wal.durableCommit) await wal.append(hardState, entries, true);
    }
  }

  /**
   * Continues the WAL after a snapshot whose database has arrived. The old state is not touched until a hard state
   * commits the snapshot's record. A crash before that leaves the old state and log, and a later crash the new ones.
   */
  #replaceLog(snapshot: Snapshot): void {
    const { replica, wal, sender, machine, saveSnapshot, onReplacing } = this.#parts;
    // The previous snapshot has to be installed first.
    if (replica.isInstalling) return;
    const append = this.#takeAppend();
    // The snapshot may contain any proposal that is in flight.
    sender.onSkipped();
    onReplacing();
    this.dropWaits(new StateReplaced());
    const save = async (): Promise<void> => {
      await saveSnapshot(snapshot);
      await wal.saveSnapshot(snapshot);
      // Commit the snapshot in a write of its own. A write has its entries before its hard state, so if it were torn
      // between them, the entries would appear to continue the old log.
      if (append.entries.length > 0) await wal.append({ ...append.hardState!, commit: snapshot.index }, [], true);
      // Forces a sync: an append without entries would leave the commit index in memory.
      await this.#append(append, true);
      await wal.releaseTo(snapshot.index);
      if (!this.#isStopped) machine.onReplaced(snapshot);
    };
    this.#write(save(), { ...append, mustSync: true });
  }

  /** Writes the commit index and then the snapshot's record, since readers of the WAL ignore an uncommitted record. */
  #saveRecord({ resolve, reject }: Wait, snapshot: WalSnapshot): void {
    const { raft, replica, wal } = this.#parts;
    this.#record = undefined;
    // Only entries that are both applied and durable are known to be in the WAL as they were committed.
    const commit = Math.max(this.#logged.commit, Math.min(replica.appliedIndex, raft.durableIndex));
    assert(snapshot.index <= commit, "the WAL records no snapshot ahead of its entries or of the state");
    // Raft's current term and vote may belong to a queued write, and the writes before that one would take them back.
    const hardState = this.#logged = { ...this.#logged, commit };
    const save = async (): Promise<void> => {
      // A member that has just joined, and heard of nothing yet, has no hard state and nothing to release.
      if (snapshot.index === 0) return;
      await wal.append(hardState, [], false);
      await wal.saveSnapshot(snapshot);
      await wal.releaseTo(snapshot.index);
    };
    const saved = save();
    saved.then(resolve, reject);
    this.#write(saved, { ...newAppend(), hardState });
  }

  #write(written: Promise<void>, append: Append): void {
    assert(!this.isWriting, "one write to the WAL is in flight");
    this.#writing = append;
    this.writeCount++;
    const { timeline } = this.#parts;
    const lastIndex = append.entries.at(-1)?.index;
    if (lastIndex !== undefined) timeline.onWriteBegun(lastIndex);
    written.then(() => {
      if (lastIndex !== undefined) timeline.onWritten(lastIndex);
      if (append.hardState !== undefined && append.mustSync) this.hasBegun = true;
      this.#end();
      if (!this.#isStopped) this.#parts.onWritten(append.messages);
      if (this.#waits.length > 0) this.#releaseWaits();
    }, (error) => {
      this.#end();
      this.#parts.onFailed(error as Error);
    });
  }

  #releaseWaits(): void {
    const { durableIndex } = this.#parts.raft;
    for (const wait of this.#waits.splice(0)) {
      if (wait.index <= durableIndex) wait.resolve();
      else this.#waits.push(wait);
    }
  }

  #end(): void {
    this.#writing = undefined;
    this.#idle?.();
  }

  #dropRecord(reason: Error): void {
    this.#record?.reject(reason);
    this.#record = undefined;
  }
}

function stopped(): Error {
  return new WriteGivenUp("the member is being stopped");
}

/** A snapshot from the leader replaces the state, so work on the old state is given up. */
export class StateReplaced extends WriteGivenUp {
  constructor() {
    super("a snapshot from the leader is replacing the state");
  }
}
