/**
 * The guard is a second process that kills the command of `lock` if `lock` dies, as by SIGKILL, or no longer renews its
 * lease, as after SIGSTOP. The lease would otherwise expire, and the next holder would start beside that command.
 * `PR_SET_PDEATHSIG` would reach only the command's first process, and only on Linux.
 *
 * The guard's standard input is a pipe from `lock`, so the kernel closes it however `lock` ends. `lock` writes one
 * `Order` per line to it, as JSON.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { attempt } from "../../../base/errors/attempt.ts";
import { ownCommand } from "../../../io/system/mod.ts";
import { failed } from "../../../terminal/command_line/mod.ts";
import { CommandProcesses } from "./command_processes.ts";
import { Alarm } from "./lock_deadline.ts";

/** The guard does not have the name of `lock`, so that `pkill keelson` does not end both at once. */
const PROCESS_NAME = "lock-guard";

interface Order {
  /** The lock's key in hexadecimal. */
  readonly key?: string;
  /** The command's first process. */
  readonly pid?: number;
  /** When to kill the command, by the wall clock, which is the only one that both processes share. */
  readonly killMs?: number;
}

export class LockGuard {
  readonly #process: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#process = child;
  }

  /** Call it before waiting for the lock, since an upgrade may replace the executable. Throws a CommandError. */
  static async start(): Promise<LockGuard> {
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
    return new LockGuard(child);
  }

  /** Await it before the command starts. The guard then finds the command, however soon this process dies. */
  watch(key: Uint8Array): Promise<unknown> {
    return new Promise((resolve) => this.#send({ key: key.toHex() }, resolve));
  }

  onStarted(pid: number): void {
    this.#send({ pid });
  }

  /** Sets the `performance.now()` time at which the guard kills the command. */
  killAt(atMs: number): void {
    this.#send({ killMs: Date.now() + atMs - performance.now() });
  }

  #send(order: Order, onWritten?: (error: unknown) => void): void {
    this.#process.stdin!.write(`${JSON.stringify(order)}\n`, onWritten);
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
  let known: Order = {};
  const kill = (): void => {
    const { key, pid } = known;
    if (key !== undefined) new CommandProcesses(Uint8Array.fromHex(key), pid === undefined ? [] : [pid]).kill();
  };
  using alarm = new Alarm(kill);
  for await (const line of createInterface({ input: process.stdin })) {
    const order: Order = JSON.parse(line);
    known = { ...known, ...order };
    if (order.killMs !== undefined) alarm.set(performance.now() + order.killMs - Date.now());
  }
  kill();
}
