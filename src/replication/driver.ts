import type { Entry, Message, Ready, Snapshot } from "../cluster/raft/mod.ts";
import { LogMemory } from "./log_memory.ts";
import { LogWriter } from "./log_writer.ts";
import type { DriverParts } from "./parts.ts";
import { Proposer } from "./proposer.ts";
import { RaftMessages } from "./raft_messages.ts";

/**
 * Connects Raft to the WAL, the peers and this member's proposals. In each turn, the member calls `messages.receive`,
 * `proposer.propose`, `take` for each Ready, and `log.start`. It then applies committed entries, reports each one with
 * `onApplied`, and calls `memory.compact`.
 *
 * The member applies a membership change only if `log.isCommitDurable`. Otherwise it calls `log.syncCommit`, and
 * applies nothing more in that turn. After a change it calls `memory.offerSnapshot`, since a new member needs a
 * snapshot that lists it.
 */
export class Driver {
  readonly log: LogWriter;
  readonly memory: LogMemory;
  readonly proposer: Proposer;
  readonly messages: RaftMessages;
  readonly #parts: DriverParts;

  constructor(parts: DriverParts) {
    this.#parts = parts;
    this.memory = new LogMemory(parts);
    this.log = new LogWriter({ ...parts, onWritten: (messages) => this.#onWritten(messages) });
    this.proposer = new Proposer(parts, this.log);
    this.messages = new RaftMessages(parts, this.log, this.proposer);
  }

  /** Advances Raft's logical clock by one tick. */
  tick(): void {
    this.#parts.raft.tick();
    this.log.tick();
    this.messages.tick();
  }

  /** Sends the messages of a Ready that need not wait, and queues the rest of it for the WAL. */
  take(ready: Ready): void {
    this.messages.send(ready.messages);
    this.log.add(ready);
    this.messages.sendWhenDurable(ready.appendResponses);
  }

  /** Call it for each committed entry, after the sender has been told of the proposal in it. */
  onApplied({ index, term }: Entry): void {
    this.#parts.raft.applied(index);
    this.#parts.sender.onTermApplied(term);
  }

  /** Call it once a received snapshot has replaced the state. */
  onInstalled({ term }: Snapshot): void {
    this.#parts.sender.onTermApplied(term);
    this.memory.offerSnapshot();
  }

  #onWritten(messages: readonly Message[]): void {
    try {
      this.messages.sendWritten(messages);
    } catch (error) {
      return this.#parts.onFailed(error as Error);
    }
    this.#parts.onWritten();
  }
}
