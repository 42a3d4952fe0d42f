import { setImmediate } from "node:timers";
import type { Waker } from "../threads.ts";
import { IS_AOT, IS_EXECUTABLE } from "./own_command.ts";
import { readOrEmpty } from "./process_limits.ts";

export const systemWaker: Waker = {
  wait(cell, value, onWake) {
    const waiting = Atomics.waitAsync(cell, 0, value);
    if (waiting.async) waiting.value.then(onWake);
    else setImmediate(onWake);
  },
  wake: (cell) => void Atomics.notify(cell, 0),
};

/**
 * Returns the URL of a worker's entry file, given its path below `src` without an extension. `npm run build` puts each
 * such file into the executable as an entry point of its own. The JIT build bundles the modules at its root, while
 * the other keeps the paths of the sources.
 */
export function threadUrl(path: string): URL {
  return new URL(IS_EXECUTABLE && !IS_AOT ? `./${path}.js` : `../../${path}.ts`, import.meta.url);
}

/** The kernel's ID of the calling thread, or 0 without Linux's /proc. */
export function ownThreadId(): number {
  return Number(readOrEmpty("/proc/thread-self/stat").split(" ", 1)[0]);
}

/** The CPU time of a thread of this process, or 0 if the system does not tell. The thread need not wake up for it. */
export function threadCpuSeconds(threadId: number): number {
  const stat = readOrEmpty(`/proc/self/task/${threadId}/stat`);
  // The thread's name, in parentheses, may hold spaces. The user and system times are in hundredths of a second.
  const [user = 0, system = 0] = stat.slice(stat.lastIndexOf(")") + 2).split(" ").slice(11, 13).map(Number);
  return (user + system) / 100;
}
