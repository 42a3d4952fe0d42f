/**
 * The threads that take work on bytes off the core thread (`io/stages`). The *log* thread encrypts and decrypts the
 * peers' streams of entries, and encodes and writes large appends to the WAL. The *database* thread computes the
 * checksums of large checkpoints and writes their pages, and sums the rows for HashKV of a large store. They are two
 * threads, so that no WAL write waits for a checkpoint.
 *
 * Invariants
 * 1. A thread starts when it first has work. With `--front-threads 0`, or without memory to spare, none does.
 * 2. The core thread listens, holds the TLS files, and judges every certificate. A stage only runs the handshake.
 * 3. Heartbeats, votes and the peers' requests do not pass through a stage, so it cannot hide a stuck core thread.
 *    If the stage itself stalls, the core thread ends its streams, and serves the new ones.
 * 4. A thread that fails or exits takes the process with it, since a write to the WAL may be half done. One that cannot
 *    start has done nothing, and the core thread does its work.
 * 5. The threads end with their member.
 *
 * Read: messages, errors; on the core thread: stage_worker, stall_watch, peer_sockets, stages; on a stage's thread:
 * stage_thread, jobs, sockets.
 */
export { stageMetric, Stages } from "./stages.ts";
