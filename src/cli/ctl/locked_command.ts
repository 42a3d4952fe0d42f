/** Runs the command of `lock`, so that none of its processes works on after the lock. */

import { readFileSync } from "node:fs";
import { attempt } from "../../base/errors/attempt.ts";
import type { Console } from "../../terminal/command_line/mod.ts";
import { CommandProcesses } from "./command_processes.ts";
import { LockGuard } from "./lock_guard.ts";
import { type Environment, type Problem, runCommand } from "./run_command.ts";

/** Milliseconds between SIGTERM and SIGKILL. Short, since the next holder of a lock may already be at work. */
const STOP_GRACE_MS = 2000;

/** These signals ask a command to end. The other two that are passed on have no fixed meaning. */
const ENDING: readonly NodeJS.Signals[] = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"];
const OTHERS: readonly NodeJS.Signals[] = ["SIGUSR1", "SIGUSR2"];
/** A terminal sends these to the command too. Many programs take a second one as the order to end at once. */
const FROM_KEYBOARD: readonly NodeJS.Signals[] = ["SIGINT", "SIGQUIT"];

export interface HeldLock {
  readonly key: Uint8Array;
  /** Aborted when the lease may have expired, or the key is deleted. */
  readonly lost: AbortSignal;
}

/**
 * Passes this process's signals on to the command, and stops all of its processes if the lock is lost.
 *
 * A shell that ends at a signal leaves its children running. So they are stopped too before this resolves, and the lock
 * is released. A command that ends by itself may leave processes behind, such as a daemon that it has started.
 */
export async function runLocked(
  command: readonly string[],
  environment: Environment,
  { key, lost }: HeldLock,
  console: Console,
): Promise<Problem | undefined> {
  using guard = await LockGuard.start(key);
  using listeners = new DisposableStack();
  if (lost.aborted) return undefined;
  let processes: CommandProcesses | undefined;
  let stopped: Promise<void> | undefined;
  let wasAskedToEnd = false;
  const stop = (): Promise<void> | undefined => stopped ??= processes?.stop(STOP_GRACE_MS);
  const hasTerminal = console.isInputTerminal || console.isOutputTerminal || console.isTerminal;

  const problem = await runCommand(command, environment, (pid) => {
    guard.onStarted(pid);
    processes = new CommandProcesses(key, [pid]);
    lost.addEventListener("abort", stop);
    listeners.defer(() => lost.removeEventListener("abort", stop));
    for (const signal of passedSignals()) {
      const pass = (): void => {
        wasAskedToEnd ||= ENDING.includes(signal);
        processes!.update();
        if (!hasTerminal || !FROM_KEYBOARD.includes(signal)) attempt(() => process.kill(pid, signal));
      };
      process.on(signal, pass);
      listeners.defer(() => process.off(signal, pass));
    }
  });
  await (wasAskedToEnd || problem?.isSignal ? stop() : stopped);
  return problem;
}

/** Under `nohup`, SIGHUP is ignored, and must not reach the command. Windows has no signals to pass on. */
function passedSignals(): readonly NodeJS.Signals[] {
  if (process.platform === "win32") return [];
  const ignoredMask = /^SigIgn:\s*(\w+)/m.exec(attempt(() => readFileSync("/proc/self/status", "latin1")) ?? "")?.[1];
  // The lowest bit stands for SIGHUP. Where the mask is unknown, `nohup` is assumed.
  const passesHangup = ignoredMask !== undefined && (BigInt(`0x${ignoredMask}`) & 1n) === 0n;
  return [...ENDING, ...OTHERS].filter((signal) => signal !== "SIGHUP" || passesHangup);
}
