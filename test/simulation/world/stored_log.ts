/**
 * Follows what each member's WAL durably holds, without asking its Raft, and checks:
 * 1. a leader commits an entry only once it is durable on a quorum, so whatever any member applies is;
 * 2. a member writes no database, index file or snapshot record that is ahead of its WAL;
 * 3. a member accepts no request into its log while the entries that wait for its WAL exceed their limit,
 *    except the lease revocations and checkpoints that it proposes itself as the leader.
 */

import { type Entry, EntryType, type Raft, type Ready } from "../../../src/cluster/raft/mod.ts";
import { CheckpointFile } from "../../../src/member/database/checkpoint/file.ts";
import { IndexWriter } from "../../../src/member/database/index_writer.ts";
import { Proposer } from "../../../src/replication/proposer.ts";
import { Wal } from "../../../src/storage/wal/mod.ts";
import type { World } from "./world.ts";

interface Position {
  readonly index: number;
  readonly term: number;
}

/** The WAL of one process. It describes the member's disk until the next process has read that disk. */
export class StoredLog {
  readonly #world: World;
  readonly #name: string;
  /** A snapshot covers the entries up to here. */
  #offset: number;
  /** The terms of the durable entries after the offset. */
  #terms: number[] = [];
  /** The entries that Raft has handed out and that are not durable yet. */
  readonly #backlog = new Set<Entry>();
  /** The indexes of the leaders' snapshots that Raft has accepted. */
  readonly #receivedIndexes = new Set<number>();
  /** The data of the proposals that this member has made as the leader, which do not wait for its WAL. */
  readonly #ofLeader = new WeakSet<Uint8Array>();

  /** A process syncs what it has read, so the log with which it starts is durable. */
  constructor(world: World, { id, log, durableIndex }: Raft) {
    this.#world = world;
    this.#name = world.entered!.machine.name;
    this.#offset = log.offset;
    for (let index = log.offset + 1; index <= durableIndex; index++) this.#terms.push(log.term(index));
    world.storedLogs.set(id, this);
  }

  has({ index, term }: Position): boolean {
    return index <= this.#offset || this.#terms[index - this.#offset - 1] === term;
  }

  /** This member leads, and has committed an entry of its own term. */
  checkCommit({ confState: { voters }, commitIndex: index, term }: Raft): void {
    const world = this.#world;
    const count = voters.filter((id) => world.storedLogs.get(id)?.has({ index, term })).length;
    if (2 * count > voters.length) return;
    world.violation(`${this.#name} commits entry ${index}, which is durable on ${count} of ${voters.length} voters`);
  }

  checkStored(what: string, position: Position): void {
    this.#world.coverage.count("judged: stored states");
    if (this.has(position)) return;
    this.#world.violation(`${this.#name} writes ${what} at entry ${position.index}, which its WAL lacks`);
  }

  onProposedAsLeader(data: Uint8Array): void {
    this.#ofLeader.add(data);
  }

  onReady({ snapshot, entries, committedEntries }: Ready): void {
    const world = this.#world;
    if (snapshot !== undefined) {
      this.#receivedIndexes.add(snapshot.index);
      this.#backlog.clear();
    }
    if (entries.some(({ type, data }) => type === EntryType.NORMAL && data.length > 0 && !this.#ofLeader.has(data))) {
      const size = this.#backlog.values().reduce((sum, { data }) => sum + data.length, 0);
      if (size > world.setup.backlogSizeMax / 2) {
        world.violation(`${this.#name} accepts entry ${entries[0].index} while ${size} bytes wait for its WAL`);
      }
    }
    for (const entry of entries) this.#backlog.add(entry);
    world.coverage.count("entries applied ahead of the WAL", committedEntries.filter((one) => !this.has(one)).length);
  }

  /** From the start of a write on, a crash may lose the entries that it replaces. */
  onAppending(entries: readonly Entry[]): void {
    const keptCount = Math.min(...entries.map(({ index }) => index)) - this.#offset - 1;
    if (keptCount >= this.#terms.length) return;
    this.#terms.length = keptCount;
    this.#world.coverage.count("tails replaced in a WAL");
  }

  onAppended(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#terms.length = entry.index - this.#offset - 1;
      this.#terms.push(entry.term);
      this.#backlog.delete(entry);
    }
  }

  onRecording(snapshot: Position): void {
    if (!this.#receivedIndexes.has(snapshot.index)) this.checkStored("a snapshot record", snapshot);
  }

  onRecorded({ index }: Position): void {
    if (!this.#receivedIndexes.delete(index)) return;
    this.#offset = index;
    this.#terms = [];
  }
}

/** Call it once. `current` gives the log of the process that runs, once that process has started its Raft. */
export function wrapStorage(current: () => StoredLog | undefined): void {
  const { addAsLeader } = Proposer.prototype;
  Proposer.prototype.addAsLeader = function (this: Proposer, data) {
    current()?.onProposedAsLeader(data);
    addAsLeader.call(this, data);
  };
  const { append, saveSnapshot } = Wal.prototype;
  Wal.prototype.append = function (this: Wal, hardState, entries, mustSync) {
    const log = current();
    const appended = append.call(this, hardState, entries, mustSync);
    log?.onAppending(entries);
    appended.then(() => log?.onAppended(entries), () => {});
    return appended;
  };
  Wal.prototype.saveSnapshot = function (this: Wal, snapshot) {
    const log = current();
    const saved = saveSnapshot.call(this, snapshot);
    log?.onRecording(snapshot);
    saved.then(() => log?.onRecorded(snapshot), () => {});
    return saved;
  };
  const { append: appendState, rewrite } = CheckpointFile.prototype;
  CheckpointFile.prototype.append = function (this: CheckpointFile, capture, pace) {
    current()?.checkStored("its database", capture.value.state);
    return appendState.call(this, capture, pace);
  };
  CheckpointFile.prototype.rewrite = function (this: CheckpointFile, first, pace, catchUp, onRound) {
    const log = current();
    log?.checkStored("a new database", first.value.state);
    const checkedCatchUp: typeof catchUp = async () => {
      const capture = await catchUp();
      log?.checkStored("the end of a new database", capture.value.state);
      return capture;
    };
    return rewrite.call(this, first, pace, checkedCatchUp, onRound);
  };
  const { update } = IndexWriter.prototype;
  IndexWriter.prototype.update = function (this: IndexWriter, store, file, pace) {
    current()?.checkStored("its index file", file.state);
    return update.call(this, store, file, pace);
  };
}
