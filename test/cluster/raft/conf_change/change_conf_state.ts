import { assert } from "../../../../src/base/assert.ts";
import { changeSimple } from "../../../../src/cluster/raft/conf_change/mod.ts";
import type { ConfChange, ConfState } from "../../../../src/cluster/raft/mod.ts";

/** Makes a simple change that is known to be possible, as when committed entries are read again. */
export function changeConfState(current: ConfState, change: ConfChange): ConfState {
  const result = changeSimple(current, [change]);
  assert(result.error === undefined, `a committed membership change is possible: ${result.error}`);
  return result.configuration;
}
