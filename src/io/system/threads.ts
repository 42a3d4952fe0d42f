import { setImmediate } from "node:timers";
import type { Waker } from "../threads.ts";
import { IS_AOT, IS_EXECUTABLE } from "./own_command.ts";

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
