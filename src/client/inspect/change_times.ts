import { Inspect, type KeyValue } from "../messages/mod.ts";
import type { Reader } from "./leases.ts";

/**
 * Returns the time of each change in milliseconds, or 0n where the member has no record. `changes` must be sorted by
 * revision. Times have a resolution of one second and grow with the revision, so all changes between two with equal
 * times share that time, and a bisection needs few reads. Rejects with an EtcdError.
 */
export async function timesOf(
  read: Reader,
  changes: readonly Pick<KeyValue, "key" | "mod_revision">[],
): Promise<bigint[]> {
  const times: bigint[] = [];
  const timeAt = async (index: number): Promise<bigint> => {
    const { key, mod_revision } = changes[index];
    const request = { key, before_revision: mod_revision + 1n, limit: 1n };
    return times[index] ??= (await read(Inspect.history, request)).changes[0]?.time_ms ?? 0n;
  };
  const fill = async (first: number, last: number): Promise<void> => {
    if (await timeAt(first) === await timeAt(last)) {
      for (let index = first; index < last; index++) times[index] = times[last];
    } else if (last - first > 1) {
      await fill(first, (first + last) >> 1);
      await fill((first + last) >> 1, last);
    }
  };
  if (changes.length > 0) await fill(0, changes.length - 1);
  return times;
}
