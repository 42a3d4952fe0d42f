/**
 * The write-ahead log, in etcd's format byte for byte, so that etcd and its tools read ours and we read theirs. It
 * knows nothing of what entries mean, of members or of networks; the file system is the `Disk` it is given.
 *
 * Invariants
 * 1. An append with `mustSync` resolves only once its entries, term and vote are durable.
 * 2. After a failed write or sync the contents of the disk are unknown, so nothing is written again.
 * 3. Reading hands out an entry once, in order, and only when a later hard state commits it.
 * 4. Only a torn tail is repaired, and its bytes are kept. Any other damage stops the start, with file and offset,
 *    and so does a last segment that was certainly cut short.
 * 5. Every file name and file size that a later step relies on is durable before that step.
 *
 * 6. A segment is removed only when it was released: a snapshot whose record is durable covers what it holds.
 *
 * Absent: a second copy of the log in memory (followers that lag get their entries through a cursor).
 *
 * Read: limits, record (the format), scanner, segment, directory, wal (append, cut, open), append_job, reader, tail
 * (what counts as torn), preallocation_mark, truncation, read_only, scan, follower (a log that another process writes),
 * cursor (committed entries of a running member), entries, purge, error.
 *
 * An existing WAL directory is used in place, with its owner and mode; etcd replaces it.
 */
export { WAL_APPEND_JOB } from "./append_job.ts";
export { WalError } from "./error.ts";
export { WalCursor } from "./cursor.ts";
export { PREALLOCATION_MARK_NAME } from "./preallocation_mark.ts";
export { purgeSegments, type SegmentRetention } from "./purge.ts";
export { readWal } from "./read_only.ts";
export { findSnapshot } from "./scan.ts";
export { decodeEntries, encodeEntries } from "./entries.ts";
export { LogFollower, LogGoneError } from "./follower.ts";
export type { WalPosition, WalVisitor } from "./reader.ts";
export type { WalMetadata, WalSnapshot } from "./record.ts";
export { parseSegmentName, SEGMENT_SIZE, segmentName } from "./segment.ts";
export { type Truncation, truncationError } from "./truncation.ts";
export { type OpenedWal, syncWal, Wal, type WalObserver } from "./wal.ts";
