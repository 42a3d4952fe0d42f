/**
 * The child command that `lock` or `watch` runs.
 *
 * Invariants
 * 1. The processes of `lock`'s command are killed before its lease can expire, also if `lock` dies or is suspended.
 * 2. A signal for `lock` reaches its command once.
 *
 * Read: batch_file, run_command; command_processes, group_witness, passed_signals, lock_deadline, guard_protocol,
 * lock_guard, guard_process, witness_process, locked_command.
 */

export { guardLock } from "./guard_process.ts";
export { LockDeadline } from "./lock_deadline.ts";
export { LockGuard } from "./lock_guard.ts";
export { type HeldLock, runLocked } from "./locked_command.ts";
export { runCommand } from "./run_command.ts";
export { witnessGroup } from "./witness_process.ts";
