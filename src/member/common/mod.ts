/**
 * State and queues that every other part of a member uses: the replicated state, options, pending proposals and reads,
 * background jobs and statistics.
 *
 * It knows nothing of the parts that use it.
 *
 * Installing a snapshot cancels everything that copies the state (`Replica`). Otherwise the snapshot would wait for a
 * checkpoint, the checkpoint for the end of an entry, and that entry for the snapshot.
 *
 * Read: options, memory_limits, impairments, replica, request_ids, member_error, proposals/ (proposal,
 * pending_proposals, caller_waits, access_change_pause), pending_reads, applied_waits, jobs (shared_work), turn_clock,
 * entry_timeline, caller, call_options, lease_time, limits, replayed_state (passed_over, conf_state), statistics (measured_disk,
 * database_sizes, process_statistics), progress_log; assemble.
 */

export type { LeaseTime } from "./lease_time.ts";
export {
  accessVersion,
  ANONYMOUS,
  type Caller,
  checkPrivilege,
  clientNameOf,
  isNameless,
  isPatient,
  isRestricted,
  NO_DEADLINE,
  type Patience,
  permittedSpans,
  type Proof,
  repeatWhileOutdated,
  ReplaceableCaller,
  usersNamed,
  usersOf,
  type WaitingCall,
} from "./caller.ts";
export { type CallOptions, optionsOf, shownToken, tokenOf } from "./call_options.ts";
export { alarmRequest } from "./alarm_request.ts";
export * from "./memory_limits.ts";
export { confStateOf } from "./conf_state.ts";
export { type DatabaseSizes, databaseSizes, sizeFields } from "./database_sizes.ts";
export type { Impairments } from "./impairments.ts";
export { Jobs } from "./jobs.ts";
export { measuredDisk } from "./measured_disk.ts";
export type {
  AccessOptions,
  ClientsReport,
  ClusterOrigin,
  CompactionRetention,
  CorruptionOptions,
  ExistingCluster,
  InitialMember,
  MemberOptions,
  Protection,
  SecretUseReport,
} from "./options.ts";
export { logPassedOver } from "./passed_over.ts";
export { MEMBER_ERROR_TEXTS, type MemberError } from "./member_error.ts";
export { TRUSTED_TOKENS_MS } from "./proposals/caller_waits.ts";
export { PendingProposals } from "./proposals/pending_proposals.ts";
export { KEY_WRITES, OWN_SOURCE, type Settle, type Source } from "./proposals/proposal.ts";
export { PendingReads, type Read } from "./pending_reads.ts";
export {
  type AutopilotEvent,
  type BackupMetrics,
  NO_PROCESS_STATISTICS,
  type ProcessStatistics,
} from "./process_statistics.ts";
export { PROGRESS_INTERVAL_MS, ProgressLog } from "./progress_log.ts";
export { ReplayedState } from "./replayed_state.ts";
export { Replica, StateBroken } from "./replica.ts";
export { RequestIds } from "./request_ids.ts";
export { type Begin, SharedWork } from "./shared_work.ts";
export { type OperationTimes, READ_ONLY_TXN, Statistics } from "./statistics.ts";
export { EntryTimeline, type Phases } from "./entry_timeline.ts";
export { TurnClock } from "./turn_clock.ts";
export * from "./limits.ts";
export { assembleCommon, type Common, newKeyspace, newMembership, type OpenedState } from "./assemble.ts";
