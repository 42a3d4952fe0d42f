import { assert } from "../../base/assert.ts";
import type { Entry, HardState, Message, Raft, Ready, Snapshot } from "../../cluster/raft/mod.ts";
import { WriteGivenUp } from "../../storage/database.ts";
import type { Wal, WalSnapshot } from "../../storage/wal/mod.ts";
import { type EntryTimeline, type Replica, StateReplaced } from "../core/mod.ts";

export interface LogWriterParts {
  readonly raft: Raft;
  readonly wal: Wal;
  readonly replica: Replica;
  readonly timeline: EntryTimeline;
  /** Writes the `.snap` file, which must be durable before the WAL records the snapshot. */
  readonly saveSnapshot: (snapshot: Snapshot) => Promise<void>;
  /** Called before a received snapshot replaces the log. */
  readonly onReplacing: () => void;
  /** Called once the WAL continues after the snapshot, so that the snapshot's state gets installed. */
  readonly onReplaced: (snapshot: Snapshot) => void;
  /** Called when a write is durable, with the messages that waited for it. Some are for this member itself. */
  readonly onWritten: (messages: readonly Message[]) => void;
  readonly onFailed: (reason: Error) => void;
}

/** The content of the next write. Several Readys may have been merged into it. */
interface Append {
  /** A snapshot that replaces the log. It is written before the entries. */
  snapshot: Snapshot | undefined;
  entries: Entry[];
  hardState: HardState | undefined;
  mustSync: boolean;
  messages: Message[];
}

/** A database checkpoint whose snapshot record has yet to be written to the WAL. */
interface PendingRecord {
  readonly snapshot: WalSnapshot;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * Writes this member's log, one write at a time. While the disk works on one, everything that raft hands out is merged
 * into the next.
 */
export class LogWriter {
  readonly #parts: LogWriterParts;
  #next: Append = newAppend();
  #record: PendingRecord | undefined;
  #isWriting = false;
  #writeCount = 0;
  /** The newest commit index given to the WAL, and the newest that is durable there. */
  #loggedCommit: number;
  #durableCommit: number;
  /** The commit index at the last tick. */
  #commitAtTick = 0;
  #hasBegun: boolean;
  #isStopped = false;
  #idle: (() => void) | undefined;

  constructor(parts: LogWriterParts) {
    this.#parts = parts;
    this.#loggedCommit = this.#durableCommit = parts.raft.commitIndex;
    this.#hasBegun = parts.raft.term > 0;
  }

  get isWriting(): boolean {
    return this.#isWriting;
  }

  /** The number of writes begun so far. */
  get writeCount(): number {
    return this.#writeCount;
  }

  /** Whether the WAL has a durable hard state, so that a restart would not be treated as a first start. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Whether a restart would find this entry committed. */
  isCommitDurable(index: number): boolean {
    return this.#durableCommit >= index;
  }

  /** Merges the snapshot, entries and hard state of a Ready into the next write. */
  add({ snapshot, entries, hardState, mustSync }: Ready): void {
    const next = this.#next;
    if (snapshot !== undefined) {
      // The snapshot supersedes the entries that were waiting to be written. Waiting messages are still sent.
      next.entries = [];
      next.snapshot = snapshot;
      this.#dropRecord(new StateReplaced());
    }
    for (const entry of entries) next.entries.push(entry);
    if (hardState !== undefined) next.hardState = hardState;
    if (mustSync) next.mustSync = true;
  }

  /** Holds a message back until everything that raft has handed out is durable. */
  sendWhenDurable(message: Message): void {
    this.#next.messages.push(message);
  }

  /** Begins the next write, if there is something to write and the last one has ended. */
  start(): void {
    if (this.#isWriting || this.#isStopped) return;
    const next = this.#next;
    if (this.#record !== undefined) this.#saveRecord(this.#record);
    else if (next.snapshot !== undefined) this.#replaceLog(next, next.snapshot);
    // A commit index alone is a hint and not worth a write at once: it goes with the next append.
    else if (next.mustSync || next.messages.length > 0) this.#append(next);
  }

  /** Writes the commit index at once, for an entry that may be applied only once its commit index is durable. */
  syncCommit(): void {
    this.#next.hardState = this.#parts.raft.hardState;
    this.#next.mustSync = true;
    this.start();
  }

  /**
   * Syncs a commit index that has not become durable for a whole tick. A restart does not need it, but
   * `--force-new-cluster` keeps only entries that are known to be committed. etcd saves its applied index as quickly.
   */
  tick(): void {
    const { raft } = this.#parts;
    if (this.#durableCommit < this.#commitAtTick && !this.#isWriting) {
      this.#next.hardState ??= raft.hardState;
      this.#next.mustSync = true;
    }
    this.#commitAtTick = raft.commitIndex;
  }

  /**
   * Records a checkpoint in the WAL, between two appends, and releases the segments that are no longer needed. Only one
   * call may be pending. Rejects if a snapshot replaces the log, or if the WAL fails.
   */
  record(snapshot: WalSnapshot): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isStopped) return reject(stopped());
      if (this.#next.snapshot !== undefined || this.#parts.replica.phase === "installing") {
        return reject(new StateReplaced());
      }
      this.#record = { snapshot, resolve, reject };
    });
  }

  /** Begins no more writes; resolves when the one under way has ended. */
  stop(reason: Error = stopped()): Promise<void> {
    this.#isStopped = true;
    this.#dropRecord(reason);
    if (!this.#isWriting) return Promise.resolve();
    return new Promise((resolve) => this.#idle = resolve);
  }

  #append(append: Append): void {
    const { hardState, entries, mustSync } = append;
    this.#next = newAppend();
    this.#write(this.#parts.wal.append(hardState, entries, mustSync), append);
  }

  /**
   * Continues the WAL after a snapshot whose database has arrived. The old state is not touched until a hard state
   * commits the snapshot's record. A crash before that leaves the old state and log, and a later crash the new ones.
   */
  #replaceLog(append: Append, snapshot: Snapshot): void {
    const { replica, wal, saveSnapshot, onReplacing, onReplaced } = this.#parts;
    // The previous snapshot has to be installed first.
    if (replica.phase === "installing") return;
    this.#next = newAppend();
    onReplacing();
    const save = async (): Promise<void> => {
      await saveSnapshot(snapshot);
      await wal.saveSnapshot(snapshot);
      // Commit the snapshot in a write of its own. A write has its entries before its hard state, so if it were torn
      // between them, the entries would appear to continue the old log.
      if (append.entries.length > 0) await wal.append({ ...append.hardState!, commit: snapshot.index }, [], true);
      // Forces a sync: an append without entries would leave the commit index in memory.
      await wal.append(append.hardState, append.entries, true);
      await wal.releaseTo(snapshot.index);
      if (!this.#isStopped) onReplaced(snapshot);
    };
    this.#write(save(), { ...append, mustSync: true });
  }

  /** Writes the commit index and then the snapshot's record, since readers of the WAL ignore an uncommitted record. */
  #saveRecord({ snapshot, resolve, reject }: PendingRecord): void {
    const { raft, replica, wal } = this.#parts;
    this.#record = undefined;
    assert(snapshot.index <= replica.appliedIndex, "the WAL records no snapshot ahead of the state");
    // Applied entries are durable exactly as they were committed. Later entries may still be replaced.
    const hardState = { ...raft.hardState, commit: Math.max(this.#loggedCommit, replica.appliedIndex) };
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
    assert(!this.#isWriting, "one write to the WAL is in flight");
    this.#isWriting = true;
    this.#writeCount++;
    if (append.hardState !== undefined) this.#loggedCommit = append.hardState.commit;
    const { timeline } = this.#parts;
    const lastIndex = append.entries.at(-1)?.index;
    if (lastIndex !== undefined) timeline.onWriteBegun(lastIndex);
    written.then(() => {
      if (lastIndex !== undefined) timeline.onWritten(lastIndex);
      this.#noteDurable(append);
      this.#end();
      if (!this.#isStopped) this.#parts.onWritten(append.messages);
    }, (error) => {
      this.#end();
      this.#parts.onFailed(error as Error);
    });
  }

  #noteDurable({ hardState, entries, mustSync }: Append): void {
    if (hardState === undefined || !mustSync) return;
    this.#hasBegun = true;
    // On replay, a commit index does not cover the entries of the same WAL write, so cap it below the first of them.
    this.#durableCommit = Math.min(hardState.commit, entries.length > 0 ? entries[0].index - 1 : Infinity);
  }

  #end(): void {
    this.#isWriting = false;
    this.#idle?.();
  }

  #dropRecord(reason: Error): void {
    this.#record?.reject(reason);
    this.#record = undefined;
  }
}

function newAppend(): Append {
  return { snapshot: undefined, entries: [], hardState: undefined, mustSync: false, messages: [] };
}

function stopped(): Error {
  return new WriteGivenUp("the member is being stopped");
}
