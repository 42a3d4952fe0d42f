/** Defines a source of the state to restore, and implements one that reads the cluster's own history. */

import { successor } from "../../base/bytes.ts";
import { prefixRange } from "../mod.ts";
import { type KeyValue, KV, type RangeResponse, type ResponseHeader } from "../messages/mod.ts";
import { RollbackError } from "./error.ts";
import { callFirst, callOnce, type Cluster, hasReason, isOutOfBuffers, isTooLarge, withRetries } from "./requests.ts";

export interface Stored {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The lease ID, or 0n if the key has none. */
  readonly lease: bigint;
}

/** Yields the keys of a prefix in ascending order, in pages of a few megabytes. Every call yields the same keys. */
export type Source<Item extends Stored = Stored> = (signal?: AbortSignal) => AsyncIterable<readonly Item[]>;

export interface Versioned extends Stored {
  readonly mod_revision: bigint;
}

/** The target size of a page in bytes. Range can limit only the number of keys, so that is adapted for each page. */
const PAGE_SIZE = 4 * 1024 * 1024;
const FIRST_PAGE_KEYS = 16;
const PAGE_KEYS_MAX = 10_000;
const PAGE_GROWTH_MAX = 8;

/**
 * Returns the header of a linearizable read, which needs permission for the whole prefix. Rejects with RollbackError
 * and EtcdError.
 */
export async function currentHeader(cluster: Cluster, prefix: Uint8Array): Promise<ResponseHeader> {
  const request = { ...prefixRange(prefix), limit: 1n, keys_only: true };
  try {
    return (await callFirst(cluster, KV.range, request)).header!;
  } catch (error) {
    throw readError(error, 0);
  }
}

export async function currentRevision(cluster: Cluster, prefix: Uint8Array): Promise<number> {
  const { revision } = await currentHeader(cluster, prefix);
  if (revision <= Number.MAX_SAFE_INTEGER) return Number(revision);
  throw new RollbackError("revision_too_large", `the cluster's revision, ${revision}, is beyond 2^53`);
}

/** The keys of `prefix` at `revision`, from the cluster's history. */
export function historySource(cluster: Cluster, prefix: Uint8Array, revision: number): Source<KeyValue> {
  const { key: first, range_end } = prefixRange(prefix);
  return async function* (signal) {
    let limit = FIRST_PAGE_KEYS;
    const attempt = async (key: Uint8Array): Promise<RangeResponse> => {
      for (;;) {
        try {
          return await callOnce(cluster, KV.range, {
            key,
            range_end,
            revision: BigInt(revision),
            limit: BigInt(limit),
          });
        } catch (error) {
          // Values may be much larger than on the page before, and exceed a limit on responses or buffers.
          if (limit === 1 || !(isTooLarge(error) || isOutOfBuffers(error))) throw error;
          limit = Math.ceil(limit / PAGE_GROWTH_MAX);
          if (!isTooLarge(error)) throw error;
        }
      }
    };
    const read = (key: Uint8Array) => {
      const page = withRetries(cluster, () => attempt(key), signal).catch((error) =>
        Promise.reject(readError(error, revision))
      );
      // Avoid an unhandled rejection: the page is prefetched, and the consumer may stop without awaiting it.
      page.catch(() => {});
      return page;
    };
    for (let next: Promise<RangeResponse> | undefined = read(first); next !== undefined;) {
      const { kvs, more }: RangeResponse = await next;
      const size = kvs.reduce((sum, kv) => sum + sizeOf(kv), 1);
      limit = Math.min(Math.ceil(kvs.length * PAGE_SIZE / size), limit * PAGE_GROWTH_MAX, PAGE_KEYS_MAX);
      next = more ? read(successor(kvs.at(-1)!.key)) : undefined;
      yield kvs;
    }
  };
}

export function sizeOf(stored: Stored | undefined): number {
  return stored === undefined ? 0 : stored.key.length + stored.value.length;
}

function readError(error: unknown, revision: number): unknown {
  if (hasReason(error, "REQUIRED_REVISION_HAS_BEEN_COMPACTED")) {
    return new RollbackError("compacted", `revision ${revision} has been compacted`);
  }
  if (hasReason(error, "REQUIRED_REVISION_IS_A_FUTURE_REVISION")) {
    return new RollbackError("future", `revision ${revision} is in the future`);
  }
  if (hasReason(error, "PERMISSION_DENIED")) {
    return new RollbackError("permission", "permission denied: the user cannot read the whole prefix");
  }
  return error;
}
