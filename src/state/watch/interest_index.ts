import { EMPTY_BYTES } from "../../base/bytes.ts";
import { IntervalTree } from "../../base/interval_tree.ts";
import { KeySet } from "../../base/key_set.ts";
import { WATCH_FOUND_MAX } from "./limits.ts";
import type { RecordView } from "../mvcc/mod.ts";
import { Interest } from "./watcher.ts";

const NO_END = new Uint8Array(1);

/** Indexes the interests (the watched keys and ranges), to find those that contain a key. */
export class InterestIndex {
  readonly #keys: KeySet;
  readonly #ofKeys: (Interest | undefined)[] = [];
  readonly #ranges = new IntervalTree<Interest>();
  /** The result array, which every search reuses. */
  readonly #found: Interest[] = [];

  constructor(hashSeed: number) {
    this.#keys = new KeySet(hashSeed);
  }

  get size(): number {
    return this.#keys.size + this.#ranges.size;
  }

  /** Finds or creates the interest in one key, and counts one more watcher for it. */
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

  /** Like `takeKey`, for the range [start, end), whose bounds are copied. An undefined `end` is open. */
  takeRange(start: Uint8Array, end: Uint8Array | undefined): Interest {
    let interest = this.#ranges.get(start, end);
    if (interest === undefined) {
      interest = new Interest(start.slice(), end?.slice());
      this.#ranges.set(interest.start!, interest.end, interest);
    }
    interest.watcherCount++;
    return interest;
  }

  /** Returns the interest's key and range end as in a WatchCreateRequest. */
  rangeOf({ entry, start, end }: Interest): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
    if (entry >= 0) return { key: this.#keys.key(entry), rangeEnd: EMPTY_BYTES };
    return { key: start!, rangeEnd: end ?? NO_END };
  }

  /** Counts one watcher less, and removes the interest if none is left. */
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

  /** Returns up to WATCH_FOUND_MAX interests that contain a record's key. To get more, pass the last one as `after`. */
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
