import { partitionPoint } from "../../base/binary_search.ts";
import { compareBytes, EMPTY_BYTES, isFromKey } from "../../base/bytes.ts";
import { BackwardRanges } from "./backward_ranges.ts";
import type { KeySpan } from "../../base/key_spans.ts";
import { endOf, type Permission, PermissionType } from "./permission.ts";

/** A union of key ranges that can tell whether it covers another range. Adjacent and overlapping ranges are merged. */
export class KeyRanges {
  /** The ranges [starts[i], ends[i]) are ascending, and neither overlap nor touch. An undefined end is open. */
  readonly #starts: Uint8Array[] = [];
  readonly #ends: (Uint8Array | undefined)[] = [];
  readonly #permissions: readonly Permission[];
  /** This is built on demand, because requests for a range that ends before its start are rare. */
  #backwardRanges: BackwardRanges | undefined;
  #spans: readonly KeySpan[] | undefined;

  constructor(permissions: readonly Permission[]) {
    // Old versions of etcd accepted permissions with an empty key. They permit nothing.
    this.#permissions = permissions.filter(({ key }) => key.length > 0);
    for (const permission of this.#permissions.toSorted((a, b) => compareBytes(a.key, b.key))) {
      this.#add(permission.key, endOf(permission));
    }
  }

  /** Whether all keys of the range are covered, in RangeRequest's terms. */
  covers(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    if (rangeEnd.length > 0 && !isFromKey(rangeEnd) && compareBytes(rangeEnd, key) <= 0) {
      this.#backwardRanges ??= new BackwardRanges(this.#permissions);
      return this.#backwardRanges.covers(key, rangeEnd);
    }
    const index = partitionPoint(this.#starts, (start) => compareBytes(start, key) <= 0) - 1;
    if (index < 0) return false;
    const coveredEnd = this.#ends[index];
    if (coveredEnd === undefined) return true;
    if (compareBytes(key, coveredEnd) >= 0) return false;
    if (rangeEnd.length === 0) return true;
    return !isFromKey(rangeEnd) && compareBytes(rangeEnd, coveredEnd) <= 0;
  }

  has(key: Uint8Array): boolean {
    return this.covers(key, EMPTY_BYTES);
  }

  /** The ranges as sorted spans that do not touch. Every call returns the same array. */
  get spans(): readonly KeySpan[] {
    return this.#spans ??= this.#starts.map((start, index) => ({ start, end: this.#ends[index] }));
  }

  /** Adds the range [start, end), merging it with the last one if they touch. Calls must be in order of `start`. */
  #add(start: Uint8Array, end: Uint8Array | undefined): void {
    if (end !== undefined && compareBytes(start, end) >= 0) return;
    const last = this.#ends.length - 1;
    const lastEnd = this.#ends[last];
    const isApart = last < 0 || (lastEnd !== undefined && compareBytes(lastEnd, start) < 0);
    if (isApart) {
      this.#starts.push(start);
      this.#ends.push(end);
    } else if (lastEnd !== undefined && (end === undefined || compareBytes(end, lastEnd) > 0)) {
      this.#ends[last] = end;
    }
  }
}

/** The keys that a user may read and write, combined over all its roles. */
export interface UserRanges {
  readonly read: KeyRanges;
  readonly write: KeyRanges;
}

export function userRanges(permissions: readonly Permission[]): UserRanges {
  const { READ, WRITE, READWRITE } = PermissionType;
  return {
    read: new KeyRanges(permissions.filter(({ type }) => type === READ || type === READWRITE)),
    write: new KeyRanges(permissions.filter(({ type }) => type === WRITE || type === READWRITE)),
  };
}
