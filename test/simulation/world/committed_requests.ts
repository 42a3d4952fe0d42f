/** Checks that no request is in the committed log twice. */

import { type Entry, EntryType } from "../../../src/cluster/raft/mod.ts";
import { readEntry } from "../../../src/state/apply/mod.ts";
import type { World } from "./world.ts";

export class CommittedRequests {
  readonly #world: World;
  /** Log indexes by request ID and content. A wall clock that jumps back can give two requests the same ID. */
  readonly #indexes = new Map<string, number>();
  #lastIndex = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** A member has found this entry committed. */
  add({ index, type, data }: Entry, digest: number): void {
    // Members that start from different states have several logs.
    if (index <= this.#lastIndex || this.#world.setup.startsDiverged) return;
    this.#lastIndex = index;
    if (type !== EntryType.NORMAL || data.length === 0) return;
    const { member, sequence } = readEntry(data);
    const key = `${member}/${sequence}/${digest}`;
    const earlier = this.#indexes.get(key);
    if (earlier !== undefined) this.#world.violation(`request ${key} is committed twice, at ${earlier} and ${index}`);
    this.#indexes.set(key, index);
    this.#world.coverage.count("judged: committed requests");
  }
}
