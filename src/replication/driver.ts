import { type Entry, EntryType, type Message, type Snapshot } from "../cluster/raft/mod.ts";
import type { WalSnapshot } from "../storage/wal/mod.ts";
import { type ApplicableEntries, CommittedEntries } from "./committed_entries.ts";
import { LogMemory } from "./log_memory.ts";
import { type Certify, type Durable, type Indexed, LogWriter, type WriteStatus } from "./log_writer.ts";
import type { DriverParts } from "./parts.ts";
import { Proposer } from "./proposer.ts";
import { RaftMessages } from "./raft_messages.ts";

/** Connects Raft to the WAL, the peers, this member's proposals and its state machine. */
export class Driver {
  /** A scripted test holds back the writes, as a stalled disk does. */
  protected readonly log: LogWriter;
  readonly #committed: CommittedEntries;
  readonly #memory: LogMemory;
  readonly #proposer: Proposer;
  readonly #messages: RaftMessages;
  readonly #parts: DriverParts;

  constructor(parts: DriverParts) {
    this.#parts = parts;
    this.#committed = new CommittedEntries(parts.wal);
    this.#memory = new LogMemory(parts);
    this.log = new LogWriter({
      ...parts,
      onReplacing: () => this.#onReplacing(),
      onWritten: (messages) => this.#onWritten(messages),
    });
    this.#proposer = new Proposer(parts, this.log);
    this.#messages = new RaftMessages(parts, this.log, this.#proposer);
  }

  /** The state machine takes its entries from here, and reports each one with `onApplied`. */
  get committed(): ApplicableEntries {
    return this.#committed;
  }

  get writes(): WriteStatus {
    return this.log;
  }

  /** Whether Raft or the inbox has work for another turn. */
  get hasWork(): boolean {
    return this.#parts.raft.hasReady || !this.#parts.inbox.isEmpty;
  }

  /** Gives Raft all that has arrived, begins the next WAL write, and lets the state machine apply committed entries. */
  takeTurn(): void {
    const { raft, replica, sender, machine, turn, wake } = this.#parts;
    this.#messages.receive();
    this.#proposer.propose(turn.startMs);
    machine.addInputs();
    while (raft.hasReady) this.#takeReady();
    // The disk works on the next append while the entries of the last one are applied.
    this.log.start();
    if (replica.isInstalling) return;
    const { appliedIndex } = replica;
    machine.apply();
    // Applying entries may have unblocked queued proposals, or queued them for another attempt.
    if (replica.appliedIndex > appliedIndex && sender.hasQueued) wake();
    if (this.#committed.isCommitAwaited) this.log.syncCommit();
    this.#memory.compact();
  }

  /** Advances Raft's logical clock by one tick. */
  tick(): void {
    this.#parts.raft.tick();
    this.log.tick();
    this.#messages.tick();
  }

  /** Call it for each committed entry, once the replica has it and the sender has been told of the proposal in it. */
  onApplied({ type, index, term }: Entry): void {
    this.#parts.raft.applied(index);
    this.#parts.sender.onTermApplied(term);
    // A member that was just added needs a snapshot that lists it.
    if (type !== EntryType.NORMAL) this.#memory.offerSnapshot();
  }

  /**
   * Call it once a received snapshot has replaced the state. The snapshot offered so far ends before the new log
   * begins, so this member could not help a lagging follower with it as leader.
   */
  onInstalled({ term }: Snapshot): void {
    this.#parts.sender.onTermApplied(term);
    this.#memory.offerSnapshot();
  }

  /** See `Proposer.addAsLeader`. */
  proposeAsLeader(data: Uint8Array): void {
    this.#proposer.addAsLeader(data);
  }

  /** See `LogWriter.whenDurable`. */
  whenDurable<State extends Indexed>(state: State): Promise<Durable<State>> {
    return this.log.whenDurable(state);
  }

  /** See `LogWriter.record`. */
  recordCheckpoint(snapshot: WalSnapshot): Promise<void> {
    return this.log.record(snapshot);
  }

  /** The first step of a stop: rejects the callers of `whenDurable`, so that no checkpoint waits for a stalled WAL. */
  dropWaits(): void {
    this.log.dropWaits();
  }

  /** Begins no more WAL writes, and resolves when the one in progress has ended. Take no turn afterwards. */
  stop(reason?: Error): Promise<void> {
    return this.log.stop(reason);
  }

  /** The last step of a stop. See `LogWriter.writeApplied`. */
  writeApplied(): Promise<Certify | undefined> {
    return this.log.writeApplied();
  }

  /** Sends the messages of a Ready that need not wait, and queues the rest for the WAL and the state machine. */
  #takeReady(): void {
    const ready = this.#parts.raft.ready();
    this.#messages.send(ready.messages);
    this.log.add(ready);
    this.#messages.sendWhenDurable(ready.appendResponses);
    this.#committed.add(ready.committedEntries);
    this.#parts.machine.onReady(ready);
  }

  /** The leader's snapshot contains all entries that wait to be applied. */
  #onReplacing(): void {
    this.#committed.clear();
    this.#parts.machine.onReplacing();
  }

  #onWritten(messages: readonly Message[]): void {
    try {
      this.#messages.sendWritten(messages);
    } catch (error) {
      return this.#parts.onFailed(error as Error);
    }
    this.#parts.onWritten();
  }
}
