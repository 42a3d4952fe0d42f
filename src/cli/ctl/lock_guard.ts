/**
 * The guard is a second process that kills the command of `lock` if `lock` dies, as by SIGKILL. The lease would
 * otherwise expire, and the next holder would start beside that command. `PR_SET_PDEATHSIG` would reach only the
 * command's first process, and only on Linux.
 *
 * The guard's standard input is a pipe from `lock`, so the kernel closes it however `lock` ends. `lock` writes two
 * lines to it: the lock's key in hexadecimal, and then the command's process ID.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { attempt } from "../../base/errors/attempt.ts";
import { ownCommand } from "../../io/system/mod.ts";
import { failed } from "../../terminal/command_line/mod.ts";
import { CommandProcesses } from "./command_processes.ts";

/** The guard does not have the name of `lock`, so that `pkill keelson` does not end both at once. */
const PROCESS_NAME = "lock-guard";

export class LockGuard {
  readonly #process: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#process = child;
  }

  /** Call it before the command starts. Throws a CommandError. */
  static async start(key: Uint8Array): Promise<LockGuard> {
    const [program, ...args] = ownCommand();
    // In a session of its own, the guard gets none of the signals that are sent to the process group of `lock`.
    const child = spawn(program, [...args, "__guard-lock"], {
      argv0: PROCESS_NAME,
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
      windowsHide: true,
    });
    await once(child, "spawn").catch((error: Error) => {
      throw failed(`cannot start the process that stops the command if this one dies: ${error.message}`);
    });
    // A guard that was killed must not end `lock` too, which still stops the command if the lock is lost.
    child.stdin!.on("error", () => {});
    child.stdin!.write(`${key.toHex()}\n`);
    return new LockGuard(child);
  }

  onStarted(pid: number): void {
    this.#process.stdin!.write(`${pid}\n`);
  }

  /** Ends the guard without letting it act. */
  [Symbol.dispose](): void {
    this.#process.kill("SIGKILL");
  }
}

/** The guard's own side. A grace period could outlast the lease, so the processes get only SIGKILL. */
export async function guardLock(): Promise<void> {
  attempt(() => writeFileSync("/proc/self/comm", PROCESS_NAME));
  // A service manager sends SIGTERM to all processes, and `lock` may then still die before its command.
  process.on("SIGTERM", () => {});
  const [key, ...pids] = (await text(process.stdin)).split("\n").slice(0, -1);
  if (key !== undefined) new CommandProcesses(Uint8Array.fromHex(key), pids.map(Number)).kill();
}
