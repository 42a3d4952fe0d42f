/** The requests of the write in progress. Canceling the write ends them, so it cannot continue later. */

import { EtcdError } from "../../client/mod.ts";
import type { Cluster } from "../../client/rollback/mod.ts";
import { etcd } from "../session.ts";

/** The client retries a repeatable request without end while there is no quorum, so each gets this deadline. */
const DEADLINE_MS = 10_000;

let canceled: AbortSignal, isReading = false;

/** Begins a write that `signal` cancels. The page runs one write at a time. */
export function beginWrite(signal: AbortSignal): void {
  [canceled, isReading] = [signal, false];
}

/** Returns the signal for a request that changes the store. Throws if the write has been canceled. */
export function writeSignal(limit: AbortSignal | null = AbortSignal.timeout(DEADLINE_MS)): AbortSignal {
  canceled.throwIfAborted();
  isReading = false;
  return limit === null ? canceled : AbortSignal.any([canceled, limit]);
}

/** Like `writeSignal`, for a read that prepares the write. */
export function readSignal(): AbortSignal {
  const signal = writeSignal();
  isReading = true;
  return signal;
}

/** Sends requests with a `writeSignal`. */
export const writer: Cluster = {
  async call(method, request, options) {
    const signal = writeSignal(options?.signal ?? (method.isRepeatable ? undefined : null));
    return await etcd.call(method, request, { ...options, signal });
  },
};

/** Whether the store may have executed the request with which the write has failed, or may still do so. */
export function mayBeWritten(error: unknown): boolean {
  return !isReading && error instanceof EtcdError && error.applied === "maybe";
}
