/** Runs the command of `lock`, so that none of its processes works on after the lock. */

import { CommandProcesses } from "./command_processes.ts";
import { GroupWitness } from "./group_witness.ts";
import { Alarm, type LockDeadline } from "./lock_deadline.ts";
import type { LockGuard } from "./lock_guard.ts";
import { PassedSignals } from "./passed_signals.ts";
import type { Environment, Problem } from "./run_command.ts";

export interface HeldLock {
  readonly key: Uint8Array;
  /** Aborted when the lease may have expired, or the key is deleted. */
  readonly lost: AbortSignal;
  readonly deadline: LockDeadline;
}

export interface Outcome {
  readonly problem: Problem | undefined;
  /** Whether the command was stopped because the lock was lost, or was about to be. */
  readonly wasStopped: boolean;
}

/**
 * Passes this process's signals on to the command. Stops all of its processes if the lock is lost, and before the lease
 * can expire.
 *
 * A shell that ends at a signal leaves its children running. So they are asked to end too, and this resolves only once
 * they have. A command that ends by itself may leave processes behind, such as a daemon that it has started.
 */
export async function runLocked(
  command: readonly string[],
  environment: Environment,
  { key, lost, deadline }: HeldLock,
  guard: LockGuard,
): Promise<Outcome> {
  using resources = new DisposableStack();
  const witness = process.platform === "win32" ? undefined : resources.use(new GroupWitness());
  await Promise.all([guard.watch(key), witness?.ready]);
  if (lost.aborted) return { problem: undefined, wasStopped: true };
  const processes = new CommandProcesses(key, guard.reaperPid);
  // The guard reports the first process only after it has started, so signals and a stop wait for that report.
  const first = Promise.withResolvers<number | undefined>();
  const signals = resources.use(new PassedSignals(processes, first.promise, witness));
  let stopped: Promise<void> | undefined;
  const stop = (): void => {
    stopped ??= first.promise.then(() => processes.stop(deadline.graceLeftMs));
  };
  const alarm = resources.use(new Alarm(stop));
  resources.use(deadline.follow(() => {
    alarm.set(deadline.stopMs);
    guard.killAt(deadline.killMs);
  }));
  lost.addEventListener("abort", stop);
  resources.defer(() => lost.removeEventListener("abort", stop));

  const problem = await guard.run(command, environment, (pid) => {
    processes.onStarted(pid);
    first.resolve(pid);
  });
  // This has an effect only if the command could not be started.
  first.resolve(undefined);
  const wasAskedToEnd = await signals.onFirstEnded();
  if (stopped === undefined && (wasAskedToEnd || problem?.isSignal)) {
    signals.askRestToEnd();
    await processes.untilEnded();
  }
  await stopped;
  return { problem, wasStopped: stopped !== undefined };
}
