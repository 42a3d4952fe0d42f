import { assert, AssertionError } from "../../base/assert.ts";
import { ApplyProgress } from "./apply_progress.ts";
import { restoreConfiguration } from "./conf_change/mod.ts";
import type { RaftLog } from "./log.ts";
import type { OlderLog } from "./older_log.ts";
import type { Settings } from "./options.ts";
import { ReadQueue } from "./read_queue.ts";
import { StorageProgress } from "./storage_progress.ts";
import { ProgressTracker } from "./tracker/mod.ts";
import {
  type ConfState,
  type Draft,
  type Entry,
  EntryType,
  type Fence,
  type HardState,
  type Message,
  NO_MEMBER,
  type ReadState,
  type Role,
  type Snapshot,
} from "./types.ts";

/** The state of one member. The handlers work on it; fields that belong together are changed by one method. */
export class State {
  readonly settings: Settings;
  readonly id: bigint;
  readonly log: RaftLog;

  term: number;
  vote: bigint;
  commit: number;
  role: Role = "follower";
  /** The leader of `term`, or NO_MEMBER. */
  leader = NO_MEMBER;
  /** The log is known to match that of the leader of `term` up to here, although it may not be durable yet. */
  received = 0;

  readonly storage: StorageProgress;
  readonly apply: ApplyProgress;
  readonly tracker: ProgressTracker;
  /** The snapshot for members whose logs end before ours begins. Undefined: there is none at present. */
  snapshot: Snapshot | undefined;
  /** The stored entries that are no longer in memory. A leader sends them to lagging members instead of a snapshot. */
  olderLog: OlderLog | undefined;

  /** Ticks since this member heard of the leader, or, as leader, since it last checked its quorum. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** Ticks without a leader after which this member campaigns; 0: not drawn yet in this term and role. */
  electionTimeout = 0;
  /** Whether this member avoids becoming leader: it ignores leadership transfers, and waits longer to campaign. */
  isReluctant = false;
  /** Whether this member has applied its own removal from the cluster. */
  isRemoved = false;

  // The following fields are used only by a leader.
  /** The target of a leadership transfer in progress. Proposals are dropped meanwhile. */
  transferee = NO_MEMBER;
  /** The highest log index that may hold a membership change that is not applied yet. */
  pendingConfIndex = 0;
  /** Bytes of data proposed and not yet applied. */
  uncommittedSize = 0;
  /** There are new entries that have not been sent to any member yet. */
  isReplicationDue = false;
  reads: ReadQueue;
  /** The highest epoch of each run whose proposals were appended in this term. No run is forgotten within the term. */
  readonly epochs = new Map<number, number>();

  // Messages for the next Ready.
  messages: Message[] = [];
  /** Messages that must wait until everything before them is durable here, such as votes and acknowledgements. */
  appendResponses: Message[] = [];
  readStates: ReadState[] = [];
  /** The last PROPOSAL message for the leader. Further proposals may join it while it is the last of `messages`. */
  openProposal:
    | { readonly message: Message; readonly entries: Entry[]; readonly fence: Fence | undefined }
    | undefined = undefined;

  constructor(settings: Settings) {
    const { log, hardState, applied } = settings;
    assert(hardState.commit >= log.offset && hardState.commit <= log.lastIndex, "the commit index lies within the log");
    assert(applied >= log.offset && applied <= hardState.commit, "only committed entries are applied");
    this.settings = settings;
    this.id = settings.id;
    this.log = log;
    this.term = hardState.term;
    this.vote = hardState.vote;
    this.commit = hardState.commit;
    this.storage = new StorageProgress(log.lastIndex);
    this.apply = new ApplyProgress(applied, settings.committedSizeMax);
    this.tracker = new ProgressTracker({
      inflightsMax: settings.inflightMessagesMax,
      inflightBytesMax: settings.inflightBytesMax,
    });
    this.reads = new ReadQueue();
    this.installConfiguration(settings.confState);
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.commit };
  }

  /**
   * Whether an entry of this term is committed. Only then does a new leader know everything that earlier leaders
   * committed.
   */
  get hasCommittedInTerm(): boolean {
    return this.log.matches(this.commit, this.term);
  }

  /** Whether this member is the only voter. A leader that was just removed is not, even if a single voter is left. */
  get isOnlyVoter(): boolean {
    return this.tracker.isSingleton && this.tracker.configuration.voters[0] === this.id;
  }

  /** Whether this member may become leader. */
  get isPromotable(): boolean {
    const progress = this.tracker.progressOf(this.id);
    return progress !== undefined && !progress.isLearner && !this.storage.hasSnapshot;
  }

  /** The last entry that may be executed now. */
  get applicableIndex(): number {
    if (this.storage.hasSnapshot) return 0;
    return this.settings.appliesBeforeDurable ? this.commit : Math.min(this.commit, this.storage.durable);
  }

  /** Installs the initial configuration, or one that came with a snapshot. */
  installConfiguration(confState: ConfState): void {
    const change = restoreConfiguration(confState);
    assert(change.error === undefined, `the configuration is valid: ${change.error}`);
    this.tracker.install(change, this.log.lastIndex);
  }

  /** Raises the commit index to one that is known to be committed. */
  commitTo(index: number): void {
    if (index <= this.commit) return;
    const { lastIndex } = this.log;
    if (index > lastIndex) {
      throw new AssertionError(
        `tocommit(${index}) is out of range [lastIndex(${lastIndex})]. Was the raft log corrupted, truncated, or lost?`,
      );
    }
    this.commit = index;
  }

  /**
   * Takes a leader's commit index, which this log must match. A log that has only founders' entries may lack some of
   * them, and a part of them is not a configuration. It takes none until the first leader's empty entry has arrived.
   */
  followCommit(index: number): void {
    const { log } = this;
    if (this.commit > 0 || index === 0 || !this.settings.checksConfChanges) return this.commitTo(index);
    if (log.lastIndex > log.foundingIndex) this.commitTo(Math.max(index, log.foundingIndex));
  }

  /**
   * Raises the commit index to the second-last membership change in the log. A leader appends a change only after it
   * has applied all earlier ones, so a change proves that those before it are committed. That holds even if a later
   * leader overwrites it, and for the entries that enter and leave a joint configuration.
   *
   * A member campaigns in the configuration of its commit index, and only the quorums of consecutive configurations are
   * sure to overlap. A member that is two changes behind its log could be elected beside the real leader, because its
   * log is recent enough to get the votes. A stored commit index can be that far behind, and so can that of a leader
   * that runs etcd and has restarted.
   *
   * The founders' entries count as one change. No leader appended them one by one, so a part of them is not a
   * configuration: the first alone would let its member elect itself.
   */
  commitEarlierChanges(): void {
    if (!this.settings.checksConfChanges) return;
    const { foundingIndex } = this.log;
    if (this.commit > 0) this.commitTo(foundingIndex);
    let hasLaterChange = false;
    for (let index = this.log.lastIndex; index > this.commit && index >= foundingIndex; index--) {
      if (this.log.entry(index).type === EntryType.NORMAL) continue;
      if (hasLaterChange) return this.commitTo(index);
      hasLaterChange = true;
    }
  }

  /** Sends a message with this member's ID and term, without waiting for the disk. */
  send(message: Draft): void {
    assert(message.to !== this.id, "a member does not send to itself");
    message.from = this.id;
    message.term = this.term;
    this.messages.push(message);
  }

  /** Forwards a message to the member `to`. It keeps its original sender, and is not stamped with the current term. */
  forward(message: Message, to: bigint): void {
    assert(to !== this.id, "a member does not send to itself");
    this.messages.push({ ...message, to, from: message.from === NO_MEMBER ? this.id : message.from });
  }

  /** Sends a message, perhaps to this member itself, once everything before it is durable here. */
  sendWhenDurable(message: Draft, term: number = this.term): void {
    message.from = this.id;
    message.term = term;
    this.appendResponses.push(message);
  }
}
