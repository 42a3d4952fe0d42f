/** What the loader makes the sources call. */

import type { Raft } from "../../../src/cluster/raft/mod.ts";
import type { Store } from "../../../src/state/mvcc/mod.ts";
import { current, switchTo } from "./current.ts";

export { builtin } from "./builtins.ts";

/** In place of `import()`, which would wait for the real event loop. A module is loaded once, so in no process. */
export function importNow<Module>(load: () => Module): Promise<Module> {
  const process = current;
  switchTo(undefined);
  try {
    return Promise.resolve(load());
  } finally {
    switchTo(process);
  }
}

/** In place of `new Store`, which holds what grows in a process's memory. */
export function newStore<Values extends unknown[]>(type: new (...values: Values) => Store, ...values: Values): Store {
  return current!.store = new type(...values);
}

/** In place of `new Raft`. A member takes part in Raft while it ticks. */
export function newRaft<Values extends unknown[]>(type: new (...values: Values) => Raft, ...values: Values): Raft {
  const process = current!;
  const raft = new type(...values);
  const tick = raft.tick.bind(raft);
  raft.tick = (): void => {
    process.lastTick = { memberId: raft.id, ms: process.computer.cloud.scheduler.nowMs };
    tick();
  };
  return raft;
}
