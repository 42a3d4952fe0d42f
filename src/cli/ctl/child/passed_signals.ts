/** Passes the signals of `lock` on to its command, so that no process gets one twice. */

import { type CommandProcesses, mayIgnore, signalAll } from "./command_processes.ts";
import type { GroupWitness } from "./group_witness.ts";

/** These signals ask a command to end. The other two that are passed on have no fixed meaning. */
const ENDING: readonly NodeJS.Signals[] = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"];
const OTHERS: readonly NodeJS.Signals[] = ["SIGUSR1", "SIGUSR2"];

/** Returns the signals that this process must handle. Under `nohup`, SIGHUP is ignored, and must not reach the command. */
export function handledSignals(): NodeJS.Signals[] {
  return [...ENDING, ...OTHERS].filter((one) => one !== "SIGHUP" || !mayIgnore(process.pid, one));
}

export class PassedSignals {
  readonly #processes: CommandProcesses;
  readonly #resources = new DisposableStack();
  /** The command's first process, until it has ended. Signals then go to the processes that it has left. */
  #first: Promise<number | undefined> | undefined;
  #passed: Promise<unknown> = Promise.resolve();
  #wasAskedToEnd = false;
  /** The last signal that has asked the whole process group to end. */
  #groupEnding: NodeJS.Signals | undefined;

  /** Without a `witness`, as on Windows, there are no signals to pass on. */
  constructor(processes: CommandProcesses, first: Promise<number | undefined>, witness: GroupWitness | undefined) {
    this.#processes = processes;
    this.#first = first;
    if (witness === undefined) return;
    for (const signal of handledSignals()) {
      const listener = (): void => {
        this.#passed = Promise.all([this.#passed, this.#pass(signal, witness)]);
      };
      process.on(signal, listener);
      this.#resources.defer(() => process.off(signal, listener));
    }
  }

  async #pass(signal: NodeJS.Signals, witness: GroupWitness): Promise<void> {
    const first = await this.#first;
    const all = this.#processes.update();
    const isOfGroup = await witness.hasSeen(signal);
    if (ENDING.includes(signal)) {
      this.#wasAskedToEnd = true;
      if (isOfGroup) this.#groupEnding = signal;
    }
    const receivers = first === undefined ? all : [first];
    signalAll(receivers.filter((pid) => !isOfGroup || !this.#processes.sharesGroup(pid)), signal);
  }

  /** Call it when the first process has ended. Resolves to whether a signal has asked the command to end. */
  async onFirstEnded(): Promise<boolean> {
    // A signal to the group may end the command before this process has handled it.
    await new Promise((resolve) => setImmediate(resolve));
    await this.#passed;
    this.#first = undefined;
    return this.#wasAskedToEnd;
  }

  /** Sends SIGTERM to the processes that no signal has asked to end. A shell's background jobs ignore Ctrl-C. */
  askRestToEnd(): void {
    const signal = this.#groupEnding;
    const wasAsked = (pid: number): boolean =>
      signal !== undefined && this.#processes.sharesGroup(pid) && (signal === "SIGTERM" || !mayIgnore(pid, signal));
    signalAll(this.#processes.update().filter((pid) => !wasAsked(pid)), "SIGTERM");
  }

  [Symbol.dispose](): void {
    this.#resources.dispose();
  }
}
