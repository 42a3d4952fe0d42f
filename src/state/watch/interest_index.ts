import { EMPTY_BYTES } from "../../base/bytes.ts";
import { IntervalTree } from "../../base/interval_tree.ts";
import { KeySet } from "../../base/key_set.ts";
import { WATCH_FOUND_MAX } from "./limits.ts";
import type { RecordView } from "../mvcc/mod.ts";
import { Interest } from "./watcher.ts";

const NO_END = new Uint8Array(1);

/** All interests, found by key. */
export class InterestIndex {
  readonly #keys: KeySet;
  readonly #ofKeys: (Interest | undefined)[] = [];
  readonly #ranges = new IntervalTree<Interest>();
  /** Used again for every search. */
  readonly #found: Interest[] = [];

  constructor(hashSeed: number) {
    this.#keys = new KeySet(hashSeed);
  }

  get size(): number {
    return this.#keys.size + this.#ranges.size;
  }

  /** The interest in one key, for one more watcher. */
  takeKey(key: Uint8Array): Interest {
    const entry = this.#keys.insert(key, 0, key.length);
    let interest = this.#ofKeys[entry];
    if (interest === undefined) {
      interest = new Interest(undefined, undefined);
      interest.entry = entry;
      this.#ofKeys[entry] = interest;
    }
    interest.watcherCount++;
    return interest;
  }

  /** The interest in [start, end), for one more watcher. No end: to the end of all keys. The limits are copied. */
  takeRange(start: Uint8Array, end: Uint8Array | undefined): Interest {
    let interest = this.#ranges.get(start, end);
    if (interest === undefined) {
      interest = new Interest(start.slice(), end?.slice());
      this.#ranges.set(interest.start!, interest.end, interest);
    }
    interest.watcherCount++;
    return interest;
  }

  /** What is watched, in WatchCreateRequest's terms. */
  rangeOf({ entry, start, end }: Interest): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
    if (entry >= 0) return { key: this.#keys.key(entry), rangeEnd: EMPTY_BYTES };
    return { key: start!, rangeEnd: end ?? NO_END };
  }

  /** One watcher less. The last one takes the interest with it. */
  release(interest: Interest): void {
    interest.watcherCount--;
    if (interest.watcherCount > 0) return;
    if (interest.entry < 0) {
      this.#ranges.delete(interest.start!, interest.end);
      return;
    }
    this.#keys.remove(interest.entry);
    this.#ofKeys[interest.entry] = undefined;
    if (this.#keys.size === 0) this.#ofKeys.length = 0;
  }

  /**
   * Finds interests that hold the key of a record, at most WATCH_FOUND_MAX at once: all of them, or those that follow `after`,
   * the last one found before.
   */
  find({ bytes, keyStart, keyEnd }: RecordView, after: Interest | undefined): readonly Interest[] {
    const found = this.#found;
    found.length = 0;
    if (after === undefined) {
      const entry = this.#keys.find(bytes, keyStart, keyEnd);
      if (entry >= 0) found.push(this.#ofKeys[entry]!);
    }
    const afterRange = after?.start === undefined ? undefined : { start: after.start, end: after.end };
    this.#ranges.stab(bytes, keyStart, keyEnd, found, WATCH_FOUND_MAX, afterRange);
    return found;
  }
}
