/**
 * What `Driver` needs from the member that runs it. The member also extends `Sender`: it implements the abstract
 * members, and passes `SenderParts`, which include `BarrierParts`.
 */
import type { Entry, Message, Raft, Ready, Snapshot } from "../cluster/raft/mod.ts";
import type { Wal } from "../storage/wal/mod.ts";
import type { Inbox } from "./inbox.ts";
import type { Sender } from "./sender.ts";
import type { StagedProposal } from "./stages.ts";

export interface DriverParts {
  readonly raft: Raft;
  readonly wal: Wal;
  readonly inbox: Inbox;
  /**
   * The member's subclass of `Sender`. Only the member can tell which proposal an entry holds, so it calls `onApplied`
   * itself.
   */
  readonly sender: Omit<Sender<StagedProposal>, "onApplied">;
  /** The state machine's last applied entry, and whether a received snapshot is about to replace its state. */
  readonly replica: { applied: Pick<Entry, "index" | "term">; appliedIndex: number; isInstalling: boolean };
  readonly machine: StateMachine;
  readonly retention: LogRetention;

  // --- peers

  /** Sends messages to other members, in order. */
  readonly send: (messages: readonly Message[]) => void;
  /** Whether a peer supports fenced proposals, which a leader may append only in the term in which they were made. */
  readonly honorsFences: (id: bigint) => boolean;

  // --- what may enter the log

  /** Whether there is a leader that accepts proposals, and whether this member has taken up its duties as leader. */
  readonly leadership: { takesProposals: boolean; isLeading: boolean };
  /** An append that is not admitted is dropped. While `isLimited`, a forwarded proposal waits unless it is admitted. */
  readonly admission: { isLimited: boolean; admitAppend(append: Message): boolean; admitProposal(one: Entry): boolean };
  /** Whether this member's own proposals must stay queued for now. */
  readonly holdsWrites: (nowMs: number) => boolean;
  /** `take` returns true for a forwarded membership change, which the member checks and then gives Raft in `propose`. */
  readonly reconfiguration: { take(proposal: Message): boolean; propose(): void };

  // --- the WAL and received snapshots

  /** Writes the `.snap` file, which must be durable before the WAL records the snapshot. */
  readonly saveSnapshot: (snapshot: Snapshot) => Promise<void>;
  /** Removes the database of a snapshot that Raft has refused. */
  readonly discardSnapshot: (snapshot: Snapshot) => void;
  /** Called when a write is durable and the messages that waited for it are sent. The next turn is then due. */
  readonly onWritten: () => void;
  readonly onFailed: (reason: Error) => void;

  // --- time and measurements

  /** Schedules a turn of the member's loop. */
  readonly wake: () => void;
  /** When the current turn of the member's loop began, and whether it has reached its time limit. */
  readonly turn: { startMs: number; isPast(): boolean };
  /** Is told the last index of each WAL write, so that the server log can show the disk's share of a slow request. */
  readonly timeline: { onWriteBegun(index: number): void; onWritten(index: number): void };
  /** Replication stores here the commit index that the leader last sent, which may be beyond this member's log. */
  readonly statistics: { announcedCommitIndex: number };
}

/** The member's steps in `Driver.takeTurn`, and in the replacement of its state by a received snapshot. */
export interface StateMachine {
  /** Gives Raft the member's other inputs, such as its reads, once Raft has the messages and proposals of this turn. */
  addInputs(): void;
  /** Shows the member a Ready, for its soft state and read states. The driver has done the rest of it. */
  onReady(ready: Ready): void;
  /** Applies as many entries of `Driver.committed` as the turn allows. It is not called while `isInstalling`. */
  apply(): void;
  /** Called before a received snapshot replaces the log. It must set `isInstalling`, and drop a half-applied entry. */
  onReplacing(): void;
  /** Called once the WAL continues after the snapshot. The member installs it, and then calls `Driver.onInstalled`. */
  onReplaced(snapshot: Snapshot): void;
}

/** How much of the applied log stays in memory. */
export interface LogRetention {
  /** The number of applied entries that are kept for followers. */
  readonly catchUpEntries: number;
  /** The most bytes that the log should take. */
  sizeMax(): number;
  /** The entries after this index must stay, such as those that follow a snapshot on its way. Infinity if none must. */
  heldIndex(): number;
  /** Called just before the entries up to `index` leave memory. */
  onCompacting(index: number): void;
}
