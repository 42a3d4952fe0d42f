/**
 * For each rule of docs/internals/raft-extensions.md, the changes of the sources that remove it. `before` occurs
 * exactly once in its file.
 */

type Change = readonly [file: string, before: string, after: string];

const RAFT = "src/cluster/raft";
const MODULE = "src/replication";
const ATTEMPTS = `${MODULE}/attempts.ts`;
const BARRIER = `${MODULE}/barrier.ts`;
const SENDER = `${MODULE}/sender.ts`;
const WRITER = `${MODULE}/log_writer.ts`;
const PROPOSAL = `${RAFT}/proposal.ts`;
const STORAGE = `${RAFT}/storage_messages.ts`;
const DRIVER = `${MODULE}/driver.ts`;
const READS = `${RAFT}/read_index.ts`;

/** The rules that lie in the peer transport or in the member, where this test does not reach. */
export const OUTSIDE = [
  "FENCED_ROUTE",
  "UNKNOWN_OUTCOME",
  "ORDERED_CHECKS",
  "INSTALL_WAIT",
  "STOP_DURING_INSTALL",
  "CATCH_UP",
  "CATCH_UP_WAIT",
  "PASSING_WAIT",
  "PASSING_BLOCK",
];

export const REMOVALS: Readonly<Record<string, readonly Change[]>> = {
  FENCE: [[`${RAFT}/terms.ts`, "if (term === 0 ||", "if (message.type === MessageType.PROPOSAL || term === 0 ||"]],
  FENCED_ONLY: [[ATTEMPTS, 'return stage === "fenced" &&', "return"]],
  LATER_TERM_APPLIED: [[DRIVER, "applied(index);", "applied(index); term = this.#parts.raft.term;"]],
  SKIP_CHECK: [[ATTEMPTS, " && attempt > this.#skipped", ""]],
  EPOCH: [[PROPOSAL, "return epoch >= highest;", "return true;"]],
  CHECK_AT_APPEND: [[PROPOSAL, "!takeEpoch(state, fence.run, fence.epoch)", "false"]],
  RUN: [[PROPOSAL, "const highest =", "run = 0; const highest ="]],
  OWN_BARRIER: [[BARRIER, "if (!this.#ids.includes(id)) return [];", ""]],
  SUSPECTS: [[BARRIER, " && proposal.attempt === attempt", ""]],
  ARRIVAL_ORDER: [[SENDER, "if (!this.#isQueueSorted)", "if (false)"]],
  WAIT_FOR_OLD_TERM: [[ATTEMPTS, "proposal.term < term || ", ""]],
  HOLD: [[SENDER, "if (this.barrier.holdsWrites) return;", ""]],
  SECOND_RAISE: [[BARRIER, ' || (this.#state === "probing" && wasInterrupted)', ""]],
  WAIT_FOR_FENCED: [[ATTEMPTS, " || !isFenced);", ");"]],
  ROUTE_REPORT: [[`${MODULE}/raft_messages.ts`, " || raft.leader === NO_MEMBER", ""]],
  FENCED_SUSPECTS: [
    [BARRIER, 'stage === "fenced" && term', 'stage.endsWith("fenced") && term'],
    [BARRIER, 'proposal.stage === "fenced"', 'proposal.stage.endsWith("fenced")'],
    [SENDER, "if (this.#attempts.isLost(unseen))", 'if (unseen.stage === "unfenced" || this.#attempts.isLost(unseen))'],
  ],

  DURABLE_ACKNOWLEDGEMENT: [[`${RAFT}/following.ts`, "= index;\n  state.sendWhenDurable(", "= index;\n  state.send("]],
  MESSAGES_LAST: [[`${MODULE}/append_queue.ts`, "{ messages } = this.last", "{ messages } = this.first"]],
  UNCOUNTED_RECEIPT: [[
    `${RAFT}/receipts.ts`,
    "progress.received = index;",
    "progress.received = progress.match = index;",
  ]],
  HEARTBEAT_LIMIT: [[`${RAFT}/sending.ts`, "min(progress.match,", "min(Math.max(progress.match, progress.received),"]],
  DURABLE_TRUNCATION: [[`${RAFT}/storage_progress.ts`, "if (index < this.durable) this.durable = index;", ""]],
  STORED_TERM_CHECK: [[STORAGE, " && term === state.term", ""]],
  STORED_ENTRY_CHECK: [[STORAGE, " && state.log.matches(index, logTerm)", ""]],
  SNAPSHOT_NOT_DURABLE: [[`${RAFT}/raft.ts`, "storage.hasSnapshot ? 0 : ", ""]],
  CHECKPOINT_WAIT: [[WRITER, "index <= raft.durableIndex || this.#isComplete", "true"]],
  RECORD_COMMIT: [[WRITER, "await wal.append(hardState, [], false);", ""]],
  RECORD_COMMIT_LIMIT: [[WRITER, "Math.min(replica.appliedIndex, raft.durableIndex)", "replica.appliedIndex"]],
  RECORD_TERM: [[WRITER, "{ ...this.#logged, commit }", "{ ...raft.hardState, commit }"]],
  COMMIT_FLOOR: [[WRITER, "if (append.hardState.commit < commit)", "if (false)"]],
  RECORD_DROP: [[WRITER, "if (ready.snapshot !== undefined) this.#dropRecord(new StateReplaced());", ""]],
  RECORD_REFUSAL: [[WRITER, "this.#queue.first.snapshot !== undefined || this.#parts.replica.isInstalling", "false"]],
  SNAPSHOT_COMMIT: [[WRITER, "if (append.entries.length > 0) await", "if (false) await"]],
  INSTALL_AFTER_WAL: [[
    WRITER,
    "await wal.saveSnapshot(snapshot);\n      // Commit",
    "await wal.saveSnapshot(snapshot); if (!this.#isStopped) machine.onReplaced(snapshot); //",
  ]],
  STOP_WAIT: [[WRITER, "while (this.#queue.size > 0)", "while (false)"]],
  STOP_REFUSAL: [[WRITER, "!== undefined) return undefined;", "!== undefined) return certify;"]],
  RECORD_SUPERSEDING: [[`${MODULE}/restart.ts`, "await wal.saveSnapshot(start);", ";"]],
  RESTART_COMMIT: [[`${MODULE}/restart.ts`, "Math.max(commit, savedIndex)", "commit"]],
};

/** The same changes for Raft's own rules, and for the steps that have no name in that document. */
export const OTHER_REMOVALS: Readonly<Record<string, readonly Change[]>> = {
  CAMPAIGN_AFTER_CHANGE: [[`${RAFT}/election.ts`, "if (hasUnappliedConfChange(state)) return;", ""]],
  LAST_VOTER: [[`${RAFT}/election.ts`, " || isLastVoter(state, from)", ""]],
  LAST_VOTER_ALONE: [[`${RAFT}/election.ts`, " && tracker.isSingleton", ""]],
  ONE_CHANGE: [[PROPOSAL, "if (state.pendingConfIndex > state.apply.applied) return true;", ""]],
  INHERITED_CHANGE: [[`${RAFT}/roles.ts`, "state.pendingConfIndex = state.log.lastIndex;", ""]],
  READ_AFTER_COMMIT: [[
    READS,
    "if (!state.hasCommittedInTerm) state.reads.addEarly",
    "if (false) state.reads.addEarly",
  ]],
  READ_QUORUM: [[READS, 'state.isOnlyVoter || state.settings.readMode === "lease"', "true"]],
  START_SYNC: [[
    "src/storage/wal/wal.ts",
    "return readAndSync(disk, options, visitor, async (segments, synced)",
    "return; readAndSync(disk, options, visitor, async (segments, synced)",
  ]],
  SNAP_FILE: [[WRITER, "await saveSnapshot(snapshot);", ""]],
  INSTALLED_TERM: [[DRIVER, "Snapshot): void {", "Snapshot): void { term = 0;"]],
  INSTALLED_OFFER: [[DRIVER, "onTermApplied(term);\n    this.#memory.offerSnapshot();", "onTermApplied(term);"]],
  CHANGE_OFFER: [[DRIVER, "if (type !== EntryType.NORMAL) this.#memory.offerSnapshot();", ""]],
  CHANGE_WAIT: [[`${MODULE}/committed_entries.ts`, "index > this.#wal.durableCommit", "false"]],
  DURABLE_COMMIT: [["src/storage/wal/wal.ts", "= this.#recordedCommit;", "= this.#hardState.commit;"]],
  EARLIER_CHANGES: [[`${RAFT}/state.ts`, "if (hasLaterChange) return this.commitTo(index);", ""]],
  CHANGE_BEGINS_WRITE: [[`${MODULE}/append_queue.ts`, "last.hasChange = true;", ";"]],
};
