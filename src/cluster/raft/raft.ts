import { applyConfChange } from "./configuration.ts";
import { dispatch } from "./dispatch.ts";
import { campaignByTimeout } from "./election.ts";
import type { RaftLog } from "./log.ts";
import type { OlderLog } from "./older_log.ts";
import { completeOptions, type RaftOptions } from "./options.ts";
import type { StepOutcome } from "./outcome.ts";
import { appendOwnProposal, forwardOwnProposal } from "./proposal.ts";
import { Outbox } from "./ready.ts";
import { onOlderLogRead, onSnapshotStatus, onUnreachable } from "./replication.ts";
import { becomeFollower } from "./roles.ts";
import { replicate } from "./sending.ts";
import { State } from "./state.ts";
import { advanceApplied } from "./storage_messages.ts";
import { tick } from "./ticks.ts";
import type { ProgressTracker } from "./tracker/mod.ts";
import {
  type ConfChange,
  ConfChangeTransition,
  type ConfChangeV2,
  type ConfState,
  EntryType,
  type Fence,
  type HardState,
  type Message,
  MessageType,
  newMessage,
  NO_MEMBER,
  type Ready,
  type Role,
  type Snapshot,
} from "./types.ts";

/**
 * The consensus state machine of one member. See mod.ts for its contract.
 *
 * Consecutive proposals are sent to the other members together: with the next Ready, or before any other input is
 * handled.
 */
export class Raft {
  readonly id: bigint;
  readonly log: RaftLog;
  readonly #state: State;
  readonly #outbox: Outbox;

  constructor(options: RaftOptions) {
    this.id = options.id;
    this.log = options.log;
    this.#state = new State(completeOptions(options));
    becomeFollower(this.#state, this.#state.term, NO_MEMBER);
    this.#outbox = new Outbox(this.#state);
    // This follows the outbox, so that the first Ready reports a raised commit index.
    this.#state.commitEarlierChanges();
  }

  get term(): number {
    return this.#state.term;
  }
  get commitIndex(): number {
    return this.#state.commit;
  }
  get appliedIndex(): number {
    return this.#state.apply.applied;
  }
  /**
   * The entries up to here are durable on this member, in the form in which they are in the log now. It is 0 while a
   * received snapshot is being saved, because the stored log is then about to be replaced.
   */
  get durableIndex(): number {
    const { storage } = this.#state;
    return storage.hasSnapshot ? 0 : storage.durable;
  }
  /** The leader of this term as far as this member knows, or NO_MEMBER. */
  get leader(): bigint {
    return this.#state.leader;
  }
  get role(): Role {
    return this.#state.role;
  }
  get confState(): ConfState {
    return this.#state.tracker.configuration;
  }
  get hardState(): HardState {
    return this.#state.hardState;
  }
  /** The member that leadership is being handed to, or NO_MEMBER. */
  get transferee(): bigint {
    return this.#state.transferee;
  }
  /** Whether this leader would refuse a membership change because an earlier one is not applied yet. */
  get isChangePending(): boolean {
    const { role, pendingConfIndex, apply } = this.#state;
    return role === "leader" && pendingConfIndex > apply.applied;
  }
  /** The progress of every member, up to date only on the leader. Callers must not change it. */
  get progress(): ProgressTracker {
    return this.#state.tracker;
  }

  /**
   * Whether a local read is linearizable without ReadIndex: this member is the leader and the only voter, and has
   * committed an entry in its term.
   */
  get canReadAlone(): boolean {
    const state = this.#state;
    return state.role === "leader" && state.isOnlyVoter && state.hasCommittedInTerm;
  }

  /**
   * A reluctant member votes as usual, but avoids becoming leader: it ignores leadership transfers, and stands for
   * election only once there has been no leader for several election timeouts. It may then be the only one that can
   * win, since a committed entry may be in no other log that is within reach.
   */
  get isReluctant(): boolean {
    return this.#state.isReluctant;
  }
  set isReluctant(isReluctant: boolean) {
    this.#state.isReluctant = isReluctant;
  }

  /**
   * Reports that this member has applied its own removal. Absence from the configuration does not prove a removal,
   * because a new member is also absent from the early configurations that it replays.
   */
  reportRemoved(): void {
    this.#state.isRemoved = true;
  }

  /** Advances logical time by one tick. */
  tick(): void {
    replicate(this.#state);
    tick(this.#state);
  }

  /** Starts an election now, if this member may win one. */
  campaign(): void {
    replicate(this.#state);
    campaignByTimeout(this.#state);
  }

  /**
   * Appends a proposal to the log, or passes it on to the leader. Returns false if it was dropped because there is no
   * leader, leadership is being handed over, or too much is uncommitted; the caller responds to its client. True does
   * not mean that it will be committed.
   *
   * A `fence` travels with the proposal, so give one only if the leader honors it.
   */
  propose(data: Uint8Array, type: EntryType = EntryType.NORMAL, fence?: Fence): boolean {
    if (fence !== undefined && fence.term !== this.#state.term) return false;
    if (this.#state.role === "leader") return appendOwnProposal(this.#state, data, type, fence) === "accepted";
    return forwardOwnProposal(this.#state, { term: 0, index: 0, type, data }, fence) === "accepted";
  }

  /**
   * Takes in a message from another member, or from this member's own storage. `from` must be the true sender. A
   * message from another member must never claim to come from this one or its storage.
   */
  step(message: Message): StepOutcome {
    if (message.type !== MessageType.PROPOSAL) replicate(this.#state);
    return dispatch(this.#state, message);
  }

  /**
   * Asks for the index at which a read is linearizable. A later Ready has it in `readStates`, with `context`. The
   * request may get lost; then no Ready has it.
   */
  readIndex(context: Uint8Array): void {
    const message = newMessage(MessageType.READ_INDEX, NO_MEMBER);
    message.entries = [{ term: 0, index: 0, type: EntryType.NORMAL, data: context }];
    this.step(message);
  }

  /**
   * Asks the leader to hand over to `transferee`. Proposals are dropped until it has, or an election timeout has
   * passed.
   */
  transferLeader(transferee: bigint): void {
    const message = newMessage(MessageType.TRANSFER_LEADER, NO_MEMBER);
    message.from = transferee;
    this.step(message);
  }

  /**
   * Makes this follower forget its leader, so that it may vote for another member at once. Call it when the leader is
   * known to be gone. It has no effect with lease-based reads.
   */
  forgetLeader(): void {
    this.step(newMessage(MessageType.FORGET_LEADER, NO_MEMBER));
  }

  /** Reports that the last messages to member `id` could not be delivered. */
  reportUnreachable(id: bigint): void {
    replicate(this.#state);
    onUnreachable(this.#state, id);
  }

  /**
   * Reports that the process of member `id` has most likely ended. If that member is the leader, this follower may vote
   * for another at once, and waits only for the random part of its election timeout (etcd waits for all of it). If the
   * leader is alive after all, the members that hear from it refuse their votes, as always.
   *
   * The report is ignored if `readMode` is "lease", because such reads rely on followers waiting the whole timeout.
   */
  reportGone(id: bigint): void {
    const state = this.#state;
    if (state.role !== "follower" || state.leader !== id || state.settings.readMode === "lease") return;
    state.electionElapsed = Math.max(state.electionElapsed, state.settings.electionTicks);
  }

  /**
   * Reports that the snapshot for member `id` has arrived, or could not be delivered. The member gets no entries until
   * one of the two is reported.
   */
  reportSnapshot(id: bigint, hasArrived: boolean): void {
    replicate(this.#state);
    onSnapshotStatus(this.#state, id, hasArrived);
  }

  /**
   * Sets the snapshot for members whose log ends before this log begins, or undefined if there is none. A snapshot is
   * sent only if the log continues right after it and its configuration contains the member. So offer a new one after a
   * membership change, and before compacting the log.
   */
  offerSnapshot(snapshot: Snapshot | undefined): void {
    this.#state.snapshot = snapshot;
  }

  /**
   * Members whose log ends before ours begins get their entries from `olderLog` if they can, and a snapshot otherwise.
   */
  offerOlderLog(olderLog: OlderLog): void {
    this.#state.olderLog = olderLog;
  }

  /** Reports that a read which `OlderLog.take` began for member `id` has ended. */
  resumeAppends(id: bigint): void {
    replicate(this.#state);
    onOlderLogRead(this.#state, id);
  }

  /** Brings a committed membership change into force and returns the new configuration. */
  applyConfChange(change: ConfChange | ConfChangeV2): ConfState {
    replicate(this.#state);
    applyConfChange(
      this.#state,
      "changes" in change ? change : { transition: ConfChangeTransition.AUTO, changes: [change] },
    );
    return this.confState;
  }

  /** Reports that the entries up to `index` have been executed. */
  applied(index: number): void {
    advanceApplied(this.#state, index);
  }

  /** Sends the entries proposed since the last call. `ready` and the other inputs do this implicitly. */
  replicate(): void {
    replicate(this.#state);
  }

  /** True when `ready` would return something to do. */
  get hasReady(): boolean {
    return this.#outbox.hasReady;
  }

  /** Hands out all work. The same work is not handed out again. */
  ready(): Ready {
    replicate(this.#state);
    return this.#outbox.take();
  }
}
