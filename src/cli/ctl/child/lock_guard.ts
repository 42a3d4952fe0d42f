/**
 * The guard is a second process that kills the command of `lock` if `lock` dies, as by SIGKILL, or no longer renews its
 * lease, as after SIGSTOP. The lease would otherwise expire, and the next holder would start beside that command.
 * `PR_SET_PDEATHSIG` would reach only the command's first process, and only on Linux.
 *
 * On Linux the guard also starts the command, as a subreaper. A process whose parent ends then becomes the guard's child,
 * so it is found whatever it has done to its session, its environment or its title.
 */

import { type ChildProcess, type IOType, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import {
  descriptorLimit,
  inheritedDescriptors,
  keepExitStatuses,
  loadLibc,
  ownCommand,
} from "../../../io/system/mod.ts";
import { failed } from "../../../terminal/command_line/mod.ts";
import { GUARD_NAME, lineOf, type Order, type Report } from "./guard_protocol.ts";
import { type Environment, ownInheritance, type Problem, runCommand } from "./run_command.ts";

/** The command's exit status is lost with its parent. As after a signal, its processes are then asked to end. */
const GUARD_LOST: Problem = {
  message: `the command was stopped, because its parent process ${GUARD_NAME} was killed`,
  exitCode: 1,
  isSignal: true,
};

/** The descriptors of a guard that starts the command: see guard_protocol.ts. */
function streamsOfParent(inherited: readonly number[]): (IOType | number)[] {
  const streams: (IOType | number)[] = ["pipe", "inherit", "inherit"];
  while (inherited.includes(streams.length)) streams.push(streams.length);
  streams.push("pipe");
  for (let fd = streams.length; fd <= Math.max(...inherited); fd++) {
    streams.push(inherited.includes(fd) ? fd : "ignore");
  }
  return streams;
}

/** Bun first copies the descriptors that it passes to numbers above the highest one, which must be within the limit. */
function canPass(streams: readonly (IOType | number)[]): boolean {
  return streams.length + streams.filter((stream) => stream !== "ignore").length <= descriptorLimit();
}

export class LockGuard {
  readonly #process: ChildProcess;
  /** The guard's reports, if it is the command's parent. */
  readonly #reports: AsyncIterator<string> | undefined;
  #ready: Promise<unknown> | undefined;

  private constructor(child: ChildProcess, reports: Readable | undefined) {
    this.#process = child;
    if (reports === undefined) return;
    this.#reports = createInterface({ input: reports })[Symbol.asyncIterator]();
    this.#send({ kind: "adopt" });
    this.#ready = this.#receive();
  }

  /** Call it before waiting for the lock, since an upgrade may replace the executable. Throws a CommandError. */
  static async start(): Promise<LockGuard> {
    await keepExitStatuses();
    const [program, ...args] = ownCommand();
    const streams = streamsOfParent(inheritedDescriptors());
    // Deno cannot write to an inherited descriptor.
    const isParent = "Bun" in globalThis && (await loadLibc())?.becomeSubreaper !== undefined && canPass(streams);
    const reportDescriptor = streams.lastIndexOf("pipe");
    // In a session of its own, the guard gets none of the signals that are sent to the process group of `lock`. As a
    // parent, it moves there only once it has started the command.
    const child = spawn(program, [...args, "__guard-lock", String(reportDescriptor)], {
      argv0: GUARD_NAME,
      detached: !isParent,
      stdio: isParent ? streams : ["pipe", "ignore", "ignore"],
      windowsHide: true,
    });
    await once(child, "spawn").catch((error: Error) => {
      throw failed(`cannot start the process that stops the command if this one dies: ${error.message}`);
    });
    // A guard that was killed must not end `lock` too, which still has to stop the command.
    child.stdin!.on("error", () => {});
    return new LockGuard(child, isParent ? child.stdio[reportDescriptor] as Readable : undefined);
  }

  /** The process that adopts the command's orphans, if there is one. */
  get reaperPid(): number | undefined {
    return this.#reports && this.#process.pid;
  }

  /** Await it before the command starts. The guard then finds the command, however soon this process dies. */
  async watch(key: Uint8Array): Promise<void> {
    await new Promise((resolve) => this.#send({ kind: "watch", key: key.toHex() }, resolve));
    await this.#ready;
  }

  /** Runs the command as `runCommand` does. */
  async run(
    command: readonly string[],
    environment: Environment,
    onStarted: (pid: number) => void,
  ): Promise<Problem | undefined> {
    if (this.#reports === undefined) {
      return await runCommand(command, environment, (pid) => {
        this.#send({ kind: "started", pid });
        onStarted(pid);
      });
    }
    this.#send({ kind: "run", command, environment, inheritance: ownInheritance() });
    for (let report = await this.#receive(); report !== undefined; report = await this.#receive()) {
      if (report.kind === "started") onStarted(report.pid);
      if (report.kind === "ended") return report.problem;
    }
    return GUARD_LOST;
  }

  /** Sets the `performance.now()` time at which the guard kills the command. */
  killAt(atMs: number): void {
    this.#send({ kind: "deadline", killMs: Date.now() + atMs - performance.now() });
  }

  #send(order: Order, onWritten?: (error: unknown) => void): void {
    this.#process.stdin!.write(lineOf(order), onWritten);
  }

  /** Resolves to undefined if the guard has ended. */
  async #receive(): Promise<Report | undefined> {
    const next = await this.#reports!.next().catch(() => undefined);
    return next === undefined || next.done ? undefined : JSON.parse(next.value);
  }

  /** Ends the guard without letting it act. */
  [Symbol.dispose](): void {
    this.#process.kill("SIGKILL");
  }
}
