/**
 * Work that the core thread leaves to another thread, a *stage*: jobs on bytes, and the TLS of byte streams. This folder
 * knows nothing of what the bytes mean or of how threads are started, so the simulation runs it as it is.
 *
 * Invariants
 * 1. A stage decides nothing, and keeps no state between two jobs. So a caller may run any job itself instead.
 * 2. Shared memory has one owner at a time. A `StageMemory` is the stage's from the start of a job to its end, and the
 *    unread bytes of a stream's ring are the reader's.
 * 3. No thread blocks. A stage that stalls looks like a stalled disk or link.
 *
 * Read: stage, checksum_batches; bell, shared_stream, splice.
 */
export { Bell, type BellEnd, bellEnds } from "./bell.ts";
export { CHECKSUM_JOB, ChecksumBatches } from "./checksum_batches.ts";
export { SharedStream, type SharedStreamEnd, sharedStreamEnds } from "./shared_stream.ts";
export { splice } from "./splice.ts";
export { type JobContext, type JobFile, NO_FILE, type Stage, type StageJob, StageMemory } from "./stage.ts";
