/**
 * Continuous backup: archives a member's WAL and database in an object store, for point-in-time restore. An archive
 * consists of timelines. Each has bases (copies of the database) and chunks (runs of WAL entries). It reads only what
 * every etcd since 3.5 provides, so it serves etcd as well. It knows nothing of processes, flags or particular stores.
 *
 * Invariants
 * 1. A timeline holds one log: only committed entries, each tied by a link to those before it. It records its
 *    incarnation and its failover log as the data directory does (`cluster/membership`).
 * 2. An object is checked when it is stored and whenever it is read. A damaged one is named, and never used.
 * 3. A restore returns a state that the cluster had at the requested moment, or says what is available.
 * 4. An archiver may exit at any moment, and start anywhere: what it needs to continue is in the archive.
 * 5. The member's disk comes first: the backup accepts a gap rather than use the disk's reserved space.
 * 6. The end of a timeline, and the newest timeline, are known from pointers, and never from a listing alone.
 * 7. A replay that reads the WAL to its end says whether the backup is whole, ends early or has a hole (`Ending`).
 * 8. One history owns an archive, and its head records which. Only the owner writes, and a cluster that was restored
 *    from the owner's end while that does not grow. A restore of the newest state returns the data of that one writer,
 *    and only timelines that the head lists as replaced expire.
 * 9. The key that opens archive.json is the one that encrypts, and it alone suffices to read the whole archive.
 *
 * The archive: names, link, format, pointers, heads, keyring, log_search, timeline, archive, format1, error. `LogFollower` treats an
 * entry as committed when a later hard state says so, or when the member has applied it in the entry's own term.
 * Entries carry no time, so `Observer` polls the member with a linearizable read, and vouches only for the times that
 * it saw. Objects are linked by a digest of the last client request, whose ID is unique. The archiver continues a
 * timeline only if the WAL has the same link; any other case starts a new one with a base.
 *
 * Reading: walk, recording, ending, ownership, summary, target, choice, jumps, database_file, replay, verify,
 * inventory, key_usage, later_revocations, log_cursor, survivor. Writing: `archiver/`, beginning with archiver.ts.
 */
export { Archive } from "./archive.ts";
export { Archiver, type ArchiverOptions } from "./archiver/archiver.ts";
export type { ArchiverMetrics } from "./archiver/metrics.ts";
export { chooseRecording } from "./choice.ts";
export type { LoadParts } from "./database_file.ts";
export { endingAt, shortfallText } from "./ending.ts";
export { BackupError, DamagedObjectError, NoBackupError } from "./error.ts";
export type { Origin } from "./format.ts";
export { verifyKeys } from "./key_usage.ts";
export { type LaterRevocations, laterRevocations } from "./later_revocations.ts";
export { type End, readRecordings, type Recording, type Span } from "./recording.ts";
export { caveatsOf, type Replayed, stateAt } from "./replay.ts";
export type { BackupSource, MemberStatus } from "./archiver/source.ts";
export { ADOPTION_NAME } from "./archiver/tenure.ts";
export { incarnationOf, ownershipOf } from "./ownership.ts";
export { backupEndOf, summarizeTimelines, type TimelineSummary } from "./summary.ts";
export { completeLog, hasForked, type StoppedLog } from "./survivor.ts";
export { exactTimeText, isLastReadable, parseMoment, type Target } from "./target.ts";
export { type Finding, verifyRecording } from "./verify.ts";
