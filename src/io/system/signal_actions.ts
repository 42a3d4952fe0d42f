/** The signals that a process ignores. It inherits them from its parent, and neither runtime can change them. */

import { constants } from "node:os";
import { loadLibc } from "./libc.ts";
import { readOrEmpty } from "./process_limits.ts";

/** Returns those of `signals` that the process ignores. Only Linux tells, so this is undefined elsewhere. */
export function ignoredAmong(pid: number | "self", signals: readonly NodeJS.Signals[]): NodeJS.Signals[] | undefined {
  const mask = /^SigIgn:\s*(\w+)/m.exec(readOrEmpty(`/proc/${pid}/status`))?.[1];
  if (mask === undefined) return undefined;
  return signals.filter((signal) => (BigInt(`0x${mask}`) >> BigInt(constants.signals[signal] - 1) & 1n) === 1n);
}

/** Like `ignoredAmong`, for one signal. */
export function ignoresSignal(pid: number | "self", signal: NodeJS.Signals): boolean | undefined {
  return ignoredAmong(pid, [signal])?.includes(signal);
}

export async function setSignalAction(signals: readonly NodeJS.Signals[], action: "default" | "ignore"): Promise<void> {
  const libc = await loadLibc();
  for (const signal of signals) libc?.setSignalAction?.(constants.signals[signal], action);
}

/** While SIGCHLD is ignored, the kernel discards the exit status of every child. Call this before starting one. */
export async function keepExitStatuses(): Promise<void> {
  if (ignoresSignal("self", "SIGCHLD")) await setSignalAction(["SIGCHLD"], "default");
}
