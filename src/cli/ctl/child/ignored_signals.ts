/**
 * Lets a command inherit the signals that this process ignores, as under `nohup`. The runtime resets them in every
 * child, and an image may have no shell. So this program is started again, ignores them, and replaces itself.
 */

import { ignoresSignal, ownCommand, setSignalAction } from "../../../io/system/mod.ts";
import type { Console } from "../../../terminal/command_line/mod.ts";

type Environment = Console["environment"];

/** The signals that the command of etcdctl inherits. */
const INHERITED: readonly NodeJS.Signals[] = ["SIGHUP", "SIGTSTP", "SIGTTIN", "SIGTTOU"];
/** The runtime ignores these for its own sake. */
const IGNORED_BY_RUNTIME: readonly NodeJS.Signals[] = ["SIGPIPE", "SIGXFSZ"];

export function ignoredSignals(): NodeJS.Signals[] {
  return INHERITED.filter((signal) => ignoresSignal("self", signal));
}

/** Returns a command that runs `command` with `signals` ignored. A program that is not found is left to fail by itself. */
export function ignoring(
  signals: readonly NodeJS.Signals[],
  command: readonly string[],
  environment: Environment,
): readonly string[] {
  const path = signals.length > 0 ? globalThis.Bun?.which(command[0], { PATH: environment["PATH"] }) : undefined;
  return path ? [...ownCommand(), "__exec", "--", signals.join(), path, ...command] : command;
}

/** Carries out the command that `ignoring` has returned. */
export async function execIgnoring(words: readonly string[], environment: Environment): Promise<void> {
  const [signals, path, ...command] = words;
  await setSignalAction(signals.split(",") as NodeJS.Signals[], "ignore");
  await setSignalAction(IGNORED_BY_RUNTIME, "default");
  process.execve!(path, command, { ...environment });
}
