/**
 * Tells a signal to the process group, as from Ctrl-C, from one to `lock` alone. The command has got the first kind
 * too, and many programs take a second signal as the order to end at once. The runtime does not report a signal's
 * sender, so an idle process in the same group shows it by dying.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { attempt } from "../../../base/errors/attempt.ts";
import { ignoredAmong, ownCommand } from "../../../io/system/mod.ts";

const SHELL = "/bin/sh";

interface Witness {
  readonly child: ChildProcess;
  /** Resolves once a signal would end the process. A program that is still starting can lose one. */
  readonly ready: Promise<unknown>;
  /** Resolves to the signal that has ended the process, if one has. */
  readonly ended: Promise<NodeJS.Signals | null>;
}

export class GroupWitness {
  #witness = startWitness();

  get ready(): Promise<unknown> {
    return this.#witness.ready;
  }

  /** Whether the group has got `signal` since the last call. A pending signal ends a process before it reads again. */
  async hasSeen(signal: NodeJS.Signals): Promise<boolean> {
    const { child, ended } = this.#witness;
    this.#witness = startWitness();
    child.stdin?.destroy();
    return await ended === signal;
  }

  [Symbol.dispose](): void {
    this.#witness.child.stdin?.destroy();
  }
}

/**
 * Keelson is its own witness only where there is no shell, as in its images. `cat` is far smaller, outlasts an upgrade,
 * and is spared by a signal to all processes of Keelson's executable, which would be taken for one to the group.
 */
function witnessCommand(): string[] {
  // `lock` would not notice that a hangup which it ignores has ended the witness.
  const ignored = ignoredAmong("self", ["SIGHUP"]) ?? [];
  const hasShell = attempt(() => (accessSync(SHELL, constants.X_OK), true));
  if (!hasShell) return [...ownCommand(), "__witness-lock", ...ignored];
  return [SHELL, "-c", `${ignored.length > 0 ? "trap '' HUP; " : ""}ulimit -c 0; exec cat`];
}

function startWitness(): Witness {
  const [program, ...args] = witnessCommand();
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"] });
  const ended = new Promise<NodeJS.Signals | null>((resolve) => {
    child.once("exit", (_, signal) => resolve(signal));
    child.once("error", () => resolve(null));
  });
  child.stdin?.on("error", () => {}).write("\n");
  const echoed = new Promise((resolve) => child.stdout?.on("data", resolve));
  return { child, ready: Promise.race([echoed, ended]), ended };
}
