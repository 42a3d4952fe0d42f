/**
 * Database files in bbolt's format, in which etcd keeps its state and sends snapshots. Reads any valid one; writes
 * whole ones from sorted rows, and appends to those it wrote. It knows nothing of what buckets, keys and values mean.
 *
 * Invariants
 * 1. Whatever bytes a file holds, reading it ends, with rows or with a BoltError; it never reads beyond the file's
 *    pages.
 * 2. A page below the high-water mark of a written state never changes. So readers of a state continue through their
 *    open file while newer states are appended.
 * 3. A power loss at any operation leaves the old state or the new one.
 * 4. Bytes read from a file that only this module wrote have been compared with their checksum.
 *
 * Absent: changes in place, deletion of single rows, reuse of dead pages (the whole file is rewritten instead), locks.
 *
 * Read: limits, error, format (the file), checksums (what we add to it); to read it: node, pages, bucket, database,
 * snapshot, check, fingerprint; to write it: rows, stored_rows, branches, tree, pages_job, page_buffers, output, spine,
 * writer, seal.
 */
export { BoltBucket, type BoltScan, type RowVisitor } from "./bucket.ts";
export { areaSizeOf, CHUNK_SIZE } from "./checksums.ts";
export { BoltDatabase } from "./database.ts";
export { BoltError } from "./error.ts";
export { PAGE_SIZE_MIN } from "./format.ts";
export { descendsFrom, type Fingerprint, fingerprintOf } from "./fingerprint.ts";
export { PageBuffers } from "./page_buffers.ts";
export { BOLT_PAGES_JOB } from "./pages_job.ts";
export { ArrayCursor, type BoltRow, bucketOfRows, type BucketSource, ContinuedCursor, type RowCursor } from "./rows.ts";
export { Seal } from "./seal.ts";
export { BoltSnapshot } from "./snapshot.ts";
export { BoltWriter } from "./writer.ts";
