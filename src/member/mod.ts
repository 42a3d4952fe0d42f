/**
 * One running member, which connects the pure modules to the disk, the clock and the peers. Proposals and reads arrive
 * from `api`, and a single loop serves them. A turn is one iteration of that loop.
 *
 * It knows nothing of calls, wire formats of responses, or command-line flags.
 *
 * Invariants
 * 1. One turn of the loop at a time touches the state; nothing is handled on arrival.
 * 2. A proposal is settled only after its entry is durable (on a quorum), applied, and published to every watcher.
 * 3. One append is in flight; whatever arrives meanwhile goes into the next ones. A failed append ends the process.
 * 4. The database is never ahead of the WAL's entries, although the state in memory may be. It is never behind a
 *    snapshot that the WAL has a record of, and no segment is purged that a restart from the database needs.
 * 5. No turn lasts longer than a few milliseconds: entries stop at TURN_MS_MAX, and jobs run in the scheduler.
 * 6. A message that promises durability (an acknowledgement, a vote, a vote request) is sent after its WAL append. All
 *    other messages are sent at once, so that heartbeats and reads do not wait for the disk.
 * 7. A received database is durable before Raft is given its snapshot. While the database is loading, nothing is
 *    applied, and the old state serves the reads that need no newer one. The new state then takes over in one turn.
 * 8. A leader's lease proposals depend on its own clock, so they are never forwarded to another leader.
 * 9. Data that is known to differ from the majority's is never disclosed: to no client, no backup, no member that asks
 *    for a hash or a database. It counts as right again only once it was compared with a majority of the others, and is
 *    durable.
 * 10. A write is proposed again only if its earlier attempt is known to have had no effect, so none is applied twice.
 *
 * Absent: how messages travel (peer).
 *
 * Begin with assemble.ts, which connects the folders, and lifecycle.ts, which starts and stops them. Each folder has a
 * mod.ts.
 */
export {
  type AccessOptions,
  type BackupMetrics,
  type ClientsReport,
  type ClusterOrigin,
  type CompactionRetention,
  type CorruptionOptions,
  type InitialMember,
  MEMBER_ERROR_TEXTS,
  type MemberError,
  type MemberOptions,
  type OperationTimes,
  type ProcessStatistics,
  ProgressLog,
  type Protection,
  READ_ONLY_TXN,
  type SecretUseReport,
  type Settle,
} from "./common/mod.ts";
export {
  askForVersion,
  type AskingParts,
  beginNewCluster,
  encodeAddMember,
  FailoverFile,
  IncarnationFile,
  joinExistingCluster,
  JoiningError,
  type JoiningParts,
  PeerUrlComparison,
  type PeerUrlParts,
} from "./startup/mod.ts";
export {
  type DowngradeError,
  LEASE_KEYS_PER_STEP,
  MemberRemovedError,
  type ReconfigurationError,
  type ReconfigurationSettle,
  shortVersion,
  type WatchChangeOutcome,
} from "./cluster/mod.ts";
export { CorruptionError, readQuarantine } from "./integrity/mod.ts";
export type { TransferError } from "./leadership/mod.ts";
export {
  Bucket,
  type DatabaseSnapshot,
  encodeV2Store,
  type MemberDatabase,
  MetaKey,
  OfflineState,
  openNameless,
  readMeta,
  type StateDigest,
} from "./database/mod.ts";
export { type AutopilotEvent, neededMemory, spareSize, unevictableSizeMax } from "./common/mod.ts";
export { neededCapacity, needsOf } from "./database/mod.ts";
export { Level } from "./space/mod.ts";
export { Member } from "./member.ts";
export {
  byId,
  type ChangeAudit,
  ChangeError,
  type Copy,
  COPY_PATH,
  type CopyStore,
  type Declarations,
  type DeclaredPermission,
  type DeclaredRole,
  EMPTY_LEDGER,
  isRevocation,
  type Item,
  type Ledger,
  LEDGER_PATH,
  type LocalLedger,
  type Plan,
  Provisioner,
  type ProvisioningReport,
  type Review,
  REVOCATIONS_ROLE,
  type Standing,
  USERS_RECORD_ROLE,
} from "./provisioning/mod.ts";
export {
  ANONYMOUS,
  type Caller,
  type CallOptions,
  clientNameOf,
  isNameless,
  optionsOf,
  ReplaceableCaller,
  shownToken,
  tokenOf,
  usersOf,
} from "./common/mod.ts";
export {
  type CredentialEnd,
  type CredentialUse,
  LEASES_PER_STEP,
  type LoginError,
  type QueueAccess,
  type ReadError,
  type StateFacade,
} from "./facade/mod.ts";
export {
  newestRevisionTime,
  offsetsOf,
  possibleTimes,
  revisionsAt,
  type RevisionTime,
  type TimedStretch,
} from "./times/mod.ts";
export { InspectionError, type KeyHead, type SpaceUse } from "./inspection/mod.ts";
export {
  type AdmittedWrite,
  type Changed,
  type Measures,
  type Namespace,
  NamespaceError,
  type NamespaceProblem,
  NamespaceRefusal,
  type NamespaceReport,
  NO_LOAD,
  type Tenant,
  type TenantReport,
  TenantWatchers,
  type TxnPlan,
} from "./namespaces/mod.ts";
// Types and values of lower modules that appear in requests and responses.
export { NAME_SIZE_MAX, type Permission, PermissionType } from "../state/auth/mod.ts";
export { OldRequestError } from "../state/apply/mod.ts";
export { LEASE_COST } from "../state/keyspace/mod.ts";
export type { LeaseListing, LeaseStatus, Renewer } from "../state/lease/mod.ts";
export {
  LentMessage,
  type WatchBody,
  type WatchCreateRequest,
  watcherCost,
  type WatchOwner,
  type WatchStream,
} from "../state/watch/mod.ts";
export { NoSpace } from "../storage/free_space.ts";
export {
  addFigures,
  ALL_KEYS,
  busiestOf,
  type Figures,
  figuresOf,
  folderOf,
  instanceSubject,
  LOAD_COLUMNS,
  type LoadMeter,
  loadOf,
  type LoadWindow,
  type MeteredStream,
  noFigures,
  type Subject,
  SubjectKind,
  subjectOf,
  subjectOfKeys,
} from "./stats/mod.ts";
