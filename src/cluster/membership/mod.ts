/**
 * Who belongs to the cluster: voters, learners, the ids that were removed for ever, and the version the cluster agreed
 * on. It knows nothing of how changes are agreed (raft), applied (apply) or written.
 *
 * Invariants
 * 1. Every member applies the same changes in the same order, and their outcome depends only on this state and on
 *    `--max-learners`.
 * 2. A removed id never comes back.
 * 3. Ids, and the form in which members are saved and proposed, are etcd's to the byte: they are on disk and between
 *    members. Ids are exact over 64 bits, in JSON too.
 * 4. No two members have a peer URL in common.
 *
 * Evidence of a disk that has gone back in time
 * - The `Incarnation` says which founding, restore or `recover` a log began with, and what that was made from. It is
 *   recorded in the data directory's `member/history`, and in the backup's timelines.
 * - The `FailoverLog` summarizes a log by term, with a digest for each. Two of them prove that logs are equal up to an
 *   index, or have forked. A gap proves nothing, and leaves the case to Raft. Each member derives it from its own log,
 *   so it needs no new type of entry.
 * - The `Floor` is what a peer or the backup has shown to be committed. A member helps elect no log below it.
 * - The log itself records whether data `hasServed`, since only a leader writes after term 1.
 *
 * `member/integrity` applies this, with or without an autopilot: `ForkGuard` compares failover logs before Raft sees a
 * peer's message, and `FirstContact` keeps initial members apart that started from different states.
 *
 * Absent: measuring which members are reachable or how far a learner has caught up. `health` only interprets such
 * measurements.
 *
 * Read: error, member, member_url, json, version, change, strict_check, membership, refused_members; failover_log
 * (forced_change), floor, incarnation, standing; links, health, findings.
 */
export { type ChangeError, ChangeType, type MembershipChange, readChange } from "./change.ts";
export { MembershipError } from "./error.ts";
export { about, type Finding, findingsOf } from "./findings.ts";
export {
  clockOffsetOf,
  type ClusterHealth,
  isFailure,
  leadersOf,
  type Measurements,
  type MemberHealth,
  nameOf,
  STEP_DOWN_MS,
  type Stray,
  summaryOf,
} from "./health.ts";
export { type Connections, isNeededForQuorum, toleranceOf } from "./links.ts";
export {
  areForked,
  asSeenInTerm,
  compareLogs,
  endOf,
  endRangesAt,
  extendRanges,
  type FailoverLog,
  FIRST_TERM,
  hasServed,
  isFailoverLog,
  isRanges,
  lacksCommitted,
  lastTermOf,
  type LogPosition,
  recentRanges,
  sharedIndex,
  type TermRange,
} from "./failover_log.ts";
export { Floor, type LateWitness, type Witness } from "./floor.ts";
export { isForcedChange } from "./forced_change.ts";
export {
  type Ancestor,
  ancestorsAfter,
  areRelated,
  type BackupEnd,
  descentOf,
  haveCommonOrigin,
  type Incarnation,
  type IncarnationId,
  isIncarnation,
  isSameIncarnation,
  type KnownIncarnation,
  mergeIncarnations,
  type Parent,
} from "./incarnation.ts";
export * from "./member.ts";
export { isIpAddress, type MemberUrl, parseUrls } from "./member_url.ts";
export { hasCleartextClients, Membership, type MembershipRecords } from "./membership.ts";
export { RefusedMembers } from "./refused_members.ts";
export {
  type Hold,
  type IncarnationRecord,
  isHold,
  type ListedMember,
  type OpenedData,
  type Resolution,
  type Standing,
} from "./standing.ts";
export { canAddVoter, canPromoteLearner, canRemoveVoter, quorumOf, votersOf } from "./strict_check.ts";
export { compareVersions, parseVersion, type Version, versionText } from "./version.ts";
